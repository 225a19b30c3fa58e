/** A value either survives the round trip through JSON or is rejected. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { queue, records, session } from "../../src/client/definitions.ts";
import { jsonText } from "../../src/client/json-value.ts";
import { open } from "../../src/embedded/open.ts";
import { refusal } from "../support/checks.ts";

const anything = {
  "~standard": { version: 1 as const, vendor: "own", validate: (value: unknown) => ({ value }) },
};
/** Values that JSON.stringify would silently change, each with the expected error message. */
const changed: readonly (readonly [unknown, RegExp])[] = [
  [NaN, /is NaN/],
  [-Infinity, /is -Infinity/],
  [new Map([["a", 1]]), /Map/],
  [new Set([1]), /Set/],
  [new Uint8Array(2), /Uint8Array/],
  [/a/, /RegExp/],
  [new TypeError("no"), /TypeError/],
  [Promise.resolve(1), /Promise/],
  [new Date(NaN), /Date without a time/],
  [new File(["content"], "a.txt"), /File/],
  [new FormData(), /FormData/],
  [new URLSearchParams("q=1"), /URLSearchParams/],
  [new Headers({ a: "1" }), /Headers/],
  [new ReadableStream(), /ReadableStream/],
  [{ [Symbol.toStringTag]: "NotInventedYet" }, /an object/],
  [[1].values(), /an iterator/],
  [(async function* () {})(), /an iterator/],
  [{ next: () => ({ done: true }) }, /an iterator/],
  [{ at: 0, next() {}, [Symbol.iterator]() {} }, /an iterator/],
];

suite("values as JSON", () => {
  test("a value that JSON would change is rejected with its path, at any depth", () => {
    for (const [value, text] of changed) {
      assert.throws(() => jsonText(value, "it"), text);
      assert.throws(
        () => jsonText({ "a/b": [0, value] }, "it"),
        /^TrubaError: \/a~1b\/1 of it is /,
      );
    }
    for (const value of [[undefined], [() => 1], undefined, () => 1])
      assert.throws(() => jsonText(value, "it"), /which JSON does not have/);
    assert.throws(() => jsonText(1n, "it"), /it cannot be written as JSON: .*BigInt/);
  });

  test("other values, including dates and omitted members, encode as with JSON.stringify", async () => {
    const moment = new Date(0);
    const given = { moment, left: undefined, out: () => 1, kept: null, nested: [{ a: -0 }] };
    assert.equal(jsonText(given, "it"), JSON.stringify(given));
    await fc.assert(
      fc.property(fc.jsonValue(), (value) => jsonText(value, "it") === JSON.stringify(value)),
      { seed: 8, numRuns: 200 },
    );
  });

  test("instances of plain classes, and objects with toJSON, are accepted", () => {
    class Page {
      items = [1];
      next(): void {}
    }
    const given = [new Page(), Object.create(null), new URL("http://a/"), Buffer.of(1)];
    assert.equal(
      jsonText(given, "it"),
      '[{"items":[1]},{},"http://a/",{"type":"Buffer","data":[1]}]',
    );
  });

  test("every write method rejects NaN instead of storing null", async () => {
    const kind = session("steps", { record: anything });
    await using db = await open({ memory: true, sessions: [kind] });
    const jobs = db.queue(queue("jobs", { schema: anything }));
    await jobs.create();
    const steps = await db.sessions(kind).new({});
    const doc = db.document("default");
    const value = { price: 0 / 0 };
    const writes: readonly (() => Promise<unknown>)[] = [
      () => jobs.push(value),
      () => steps.append(value),
      () => steps.replace(value),
      () => db.sessions(kind).new(value),
      () => db.records(records({ schema: anything })).set(crypto.randomUUID(), value),
      () => db.atomic((group) => void group.queue(queue("jobs", { schema: anything })).push(value)),
      () => doc.put(value),
      () => db.document("other", anything).put(value),
      () => doc.patch([{ op: "add", path: "/a", value }]),
    ];
    for (const write of writes) {
      const { code, message } = await refusal(write());
      assert.equal(code, "BADVALUE");
      assert.match(message, /price.* is NaN/);
    }
    assert.deepEqual((await doc.get()).value, {});
  });
});
