/** A value either survives the round trip through JSON or is rejected. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { json, queue, records, session } from "../../src/client/definitions.ts";
import { jsonText } from "../../src/client/json-value.ts";
import { open } from "../../src/embedded/open.ts";
import { refusal } from "../support/checks.ts";
import { world } from "./ways.ts";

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
  [Buffer.of(1), /Buffer.*base64/],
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
    const given = { moment, left: undefined, kept: null, nested: [{ a: -0 }] };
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
    const given = [new Page(), Object.create(null), new URL("http://a/")];
    assert.equal(jsonText(given, "it"), '[{"items":[1]},{},"http://a/"]');
  });

  test("members that JSON would leave out are rejected, but for the methods of a result", () => {
    class Money {
      readonly #cents = 5;
      get cents() {
        return this.#cents;
      }
    }
    const price = new (class extends Money {})();
    for (const isResult of [false, true])
      assert.throws(() => jsonText({ price }, "it", isResult), /\/price\/cents of it is a getter/);
    const rows = Object.assign([1], { total: 9 });
    assert.throws(() => jsonText({ rows }, "it"), /\/rows\/total of it is a member of an array/);
    assert.throws(() => jsonText({ done() {} }, "it"), /\/done of it is function/);
    assert.equal(jsonText({ rows, done() {} }, "it", true), '{"rows":[1]}');
  });

  test("a number that JavaScript cannot hold is an error where it is read", async () => {
    await using here = await world("over HTTP");
    const { db } = here;
    const exact = [
      "9007199254740991",
      "1.10",
      "0.10000000000000001",
      "1e21",
      '"12345678901234567890"',
    ];
    for (const number of [
      ...exact,
      "9007199254740993",
      "-1e400",
      "1e-400",
      "0.1234567890123456789",
    ]) {
      const given = `{"id": ${number}}`;
      await db.records().set("key", given);
      const reads = [
        async () => (await db.records().get("key"))?.value,
        async () => (await db.records().get("key"))?.json(),
        async () => (await db.records({ schema: json() }).get("key"))?.value,
        async () => (await db.records({ schema: anything }).get("key"))?.value,
      ];
      for (const read of reads)
        if (exact.includes(number)) assert.deepEqual(await read(), JSON.parse(given));
        else assert.match((await refusal(read())).message, /has the number .* send it as a string/);
      assert.equal((await db.records().get("key"))?.text(), given);
    }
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
