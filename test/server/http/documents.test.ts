/**
 * Documents over HTTP: headers, queries and statuses. Their rules are tested in test/documents/ and
 * test/patch/.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import type { HistoryPage } from "../../../src/documents/vocabulary.ts";
import {
  type Exchange,
  get,
  http,
  jsonType,
  patch,
  patchType,
  put,
  suiteNode,
} from "./exchanges.ts";
import { type Asked } from "./http-world.ts";

let names = 0;
const fresh = (): string => `/v1/documents/fresh-${++names}`;
const add = (path: string, value: unknown) => [{ op: "add", path, value }];
const tests = (pointer: string) => [...add("/b", 2), { op: "test", path: pointer, value: [2] }];
const acceptPatch = { "accept-patch": patchType["content-type"] };
const verdict = { kind: "ok" };
const named = (...all: string[]) => all.map((name) => ({ name }));
const at = (...positions: number[]) => positions.map((position) => ({ position }));

suite("HTTP: /v1/documents", () => {
  const { world, check, play } = suiteNode();
  const race = async (request: (i: number) => Asked): Promise<string> => {
    const answers = await Promise.all([1, 2, 3, 4].map((i) => world().ask(request(i))));
    return answers
      .map(({ status }) => String(status))
      .sort()
      .join();
  };

  test("documents are listed by name, with pagination", async () => {
    for (const name of ["b", "c.~_-9", "Z"]) await check(put(`/v1/documents/${name}`, 1), 201);
    await play([
      [get("/v1/documents"), 200, { documents: named("Z", "b", "c.~_-9", "default") }],
      [get("/v1/documents?count=1"), 200, { documents: [{ vclock: { test: 1 } }], next: "Z" }],
      [get("/v1/documents?after=c.~_-9"), 200, { documents: named("default"), next: undefined }],
      [get("/v1/documents?count=0"), 200, { documents: [], next: undefined }],
      [get("/v1/documents?count=1001"), 200, { documents: named("Z", "b", "c.~_-9", "default") }],
    ]);
  });

  test("the history accepts the same positions and counts as its verb", async () => {
    const path = fresh();
    await check(put(path, 1), 201);
    for (const query of [
      "from=0",
      "count=0",
      "count=1001",
      `from=${2n ** 62n}`,
      `from=-${2n ** 62n}`,
    ])
      await check(get(`${path}/history?${query}`), 200);
  });

  test("P6: GET returns canonical JSON, its SHA-256 as the ETag, and the vector clock", async () => {
    const path = fresh();
    const text = '{"10":{},"a":[1,"é"],"b":1}';
    const hash = createHash("sha256").update(text).digest("hex");
    const etag = `"${hash}"`;
    const accepted = { source: "test", id: 1, verdict, final: true };
    const counts = { "truba-transactions": "1", "truba-final": "1", "truba-rejected": "0" };
    const status = { source: "test", agreement: "converged", members: [{ kind: "self" }] };
    await play([
      [put(path, { b: 1, a: [1, "é"], "10": {} }), 201, accepted, { etag }],
      [get(path), 200, text, { ...jsonType, ...acceptPatch, ...counts, etag }],
      [http("HEAD", path), 200, "", { etag, "truba-vclock": '{"test":1}' }],
      [get(`${path}?whole=true`), 200, { text, hash, vclock: { test: 1 } }],
      [http("OPTIONS", path), 204, "", { ...acceptPatch, allow: "GET, HEAD, PUT, PATCH" }],
      [get(`${path}/status`), 200, status],
      [get(`${path}/conflicts`), 200, { conflicts: [] }],
      [get("/v1/document-links"), 200, { links: [] }],
    ]);
  });

  test("D5, D6: PUT accepts any JSON, and returns 201 for a new document and 200 otherwise", async () => {
    const simple = ["null", "true", "0", "-1.5", '""', '"text"', "[]", "{}", '{"":{"":null}}'];
    const numbers = '[9007199254740992,5e-324,100000000000000000000,"12345678901234567890"]';
    const inherited = '{"__proto__":{"polluted":1},"constructor":{"prototype":{"x":1}}}';
    const deep = "[".repeat(253) + "]".repeat(253);
    for (const text of [...simple, numbers, inherited, deep, '"\\ud800"']) {
      const path = fresh();
      for (const [i, value] of [text, `[${text}]`, text].entries()) {
        await check(put(path, value, jsonType), i === 0 ? 201 : 200);
        await check(get(path), 200, value);
      }
      await check(get(`${path}/history`), 200);
    }
    assert.ok(!("polluted" in {}));
  });

  test("D5: __proto__, constructor and other unusual names are ordinary document names", async () => {
    for (const name of ["x".repeat(128), "__proto__", "constructor", "...", "~", "-", "0"]) {
      await check(put(`/v1/documents/${name}`, { name }), 201);
      await check(get(`/v1/documents/${name}`), 200, { name });
      assert.ok((await check(get("/v1/documents"), 200)).bytes.includes(`"name":"${name}"`));
    }
  });

  test("among concurrent writers, only one creates a document and only one passes If-Match", async () => {
    const path = fresh();
    assert.equal(await race((i) => put(path, { i })), "200,200,200,201");
    const ifMatch = { "if-match": String((await check(get(path), 200)).headers["etag"]) };
    assert.equal(await race((i) => patch(path, add("/n", i), ifMatch)), "200,412,412,412");
    const transactions = [1, 2, 3, 4, 5].map((id) => ({ id }));
    await check(get(`${path}/history`), 200, { transactions });
  });

  test("PATCH returns its transaction id; an empty patch or a dry run creates no transaction", async () => {
    const path = fresh();
    const dry = `${path}?dry-run=true`;
    const unknownMembers = { from: "x", comment: { why: [] }, "~~": 1 };
    const most = Array.from({ length: limits.documentPatchMaxOperations }, () => ({
      op: "test",
      path: "/a",
      value: 1,
    }));
    await play([
      [put(dry, [1]), 200, { text: "[1]" }],
      [get(path), "404 NODOCUMENT"],
      [patch(path, add("/a", 1)), 200, { source: "test", id: 1, vclock: { test: 1 } }],
      [patch(dry, add("/a", 2)), 200, { text: '{"a":2}', source: undefined, verdict }],
      [patch(dry, most), 200],
      [put(dry, [1]), 200, { text: "[1]" }],
      [patch(path, []), 200, { source: undefined, id: undefined, vclock: { test: 1 } }],
      [patch(path, [], { "content-type": "Application/JSON-Patch+json; charset=utf-8" }), 200],
      [patch(path, [], { "content-type": 'application/json-patch+json;charset="UTF-8"' }), 200],
      [patch(`${path}?wait=stable`, add("/b", 2)), 200, { final: true, verdict }],
      [patch(`${path}?wait=durable`, [{ op: "remove", path: "/a", ...unknownMembers }]), 200],
      [get(path), 200, '{"b":2}'],
    ]);
  });

  test("P8: a 409 names the failed operation, and the compared values unless they are long", async () => {
    const path = fresh();
    const failure = { operation: 1, op: "test", expected: [2] };
    const doubling = Array.from({ length: 40 }, (_, i) => ({
      op: "copy",
      from: "",
      path: `/${i}`,
    }));
    await play([
      [put(path, { a: 1, long: "x".repeat(100_000) }), 201],
      [patch(path, tests("/a")), "409 PATCHFAILED", { ...failure, path: "/a", actual: 1 }],
      [patch(path, tests("")), "409 PATCHFAILED", { ...failure, actual: undefined }],
      [patch(path, tests("/none")), "409 PATCHFAILED", { reason: "missing" }],
      [patch(path, doubling), "409 PATCHFAILED", { op: "copy" }],
      [get(path), 200, { b: undefined }, { "truba-vclock": '{"test":1}' }],
    ]);
  });

  test("query parameters select history and earlier states, also after a checkpoint", async () => {
    const path = fresh();
    for (let n = 1; n <= 4; n++) await check(patch(path, add("/n", n)), 200);
    const history = (query: string) => get(`${path}/history?${query}`);
    const timed = (ms: number) => get(`${path}?at=${new Date(Date.now() + ms).toISOString()}`);
    const known = {
      "if-none-match": String((await check(get(`${path}?at=2`), 200)).headers["etag"]),
    };
    const { transactions } = (await check(history(""), 200)).json as HistoryPage;
    const { stamp, operations } = must(transactions[0]);
    assert.deepEqual(operations, add("/n", 1));
    assert.ok(Math.abs(must(stamp).ms - Date.now()) < 60_000);
    const first = { position: 1, stamp, operations, verdict, final: true, kind: "patch" };
    const reads: readonly Exchange[] = [
      [get(`${path}?at=0`), 200, "{}"],
      [get(`${path}?at=2`), 200, '{"n":2}', { "truba-vclock": '{"test":2}' }],
      [get(`${path}?at=2`, known), 304],
      [timed(-60_000), 200, "{}"],
      [timed(60_000), 200, '{"n":4}'],
      [history(""), 200, { total: 4, final: 4, next: undefined }],
      [history("count=1"), 200, { transactions: [first], next: 2 }],
      [history("from=-2&count=1"), 200, { transactions: at(3) }],
      [history("from=5"), 200, { transactions: [] }],
      [history("source=test&from=3"), 200, { transactions: at(3, 4) }],
      [history("source=nobody"), 200, { transactions: [] }],
      [history("verdict=rejected"), 200, { transactions: [] }],
    ];
    await play(reads);
    assert.equal(await world().node.checkpoint(), true);
    await play(reads);
    await check(patch(path, add("/n", 5)), 200);
    await check(get(`${path}?at=4`), 200, '{"n":4}');
  });

  test("P8: a history page is limited in bytes and says where the next page starts", async () => {
    const path = fresh();
    const value = "x".repeat(1_000_000);
    for (let n = 0; n < 6; n++)
      await check(patch(path, [{ op: "add", path: `/${n % 2}`, value }]), 200);
    const found: number[] = [];
    for (let from: number | undefined = 1; from !== undefined;) {
      const answered = await check(get(`${path}/history?from=${from}`), 200);
      assert.ok(answered.bytes.length < 5_500_000);
      const { transactions, next } = answered.json as HistoryPage;
      found.push(...transactions.map(({ position }) => position));
      from = next;
    }
    assert.deepEqual(found, [1, 2, 3, 4, 5, 6]);
  });
});
