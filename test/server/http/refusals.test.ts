/** Invalid HTTP requests with their status and code (RFC 9457). None of them changes any state. */
import assert from "node:assert/strict";
import { before, suite, test } from "node:test";
import { errorCodes } from "../../../src/base/errors.ts";
import { limits } from "../../../src/base/limits.ts";
import { enough, short } from "../../node/disk-space.ts";
import {
  type Exchange,
  del,
  get,
  http,
  jsonType,
  patch,
  patchType,
  post,
  put,
  suiteNode,
  titleOf,
} from "./exchanges.ts";
import { base64 } from "./http-world.ts";

const bad = "400 BADVALUE";
const badType = "415 BADCONTENTTYPE";
const tooLarge = "413 TOOLARGE";
const queue = "/v1/queues/q";
const record = "/v1/records/r";
const document = "/v1/documents/d";
const noSession = "/v1/sessions/%7Bt%7D00000000000000ff";
const runs = "/v1/workflows/w/runs";
const stream = "/v1/queues/default/tasks";
const range = { implementation: "range", priorityMin: 0, priorityMax: 3 };
const lease = { task: 1, lease: 1 };
const gzip = { "content-encoding": "gzip" };
const acceptJson = { accept: "application/json" };

const create = (settings: object) => put("/v1/queues/new", settings);
const push = (fields: object) => post("/v1/queue.push", { queue: "q", payload: "", ...fields });
const body = (bytes: string | Buffer, type = "application/json") =>
  post("/v1/queue.push", bytes, { "content-type": type });
const batch = (...requests: object[]) => post("/v1/batch", { requests });
const set = (key: unknown, more = {}) => ({
  verb: "record.set",
  request: { key, value: "", ...more },
});
const events = (path: string) => get(path, { accept: "text/event-stream" });
const nested = (depth: number) => "[".repeat(depth) + "]".repeat(depth);
const each = <T>(values: readonly T[], row: (value: T) => Exchange) => values.map(row);

/** Returns a row for each route that accepts a JSON Patch. They must all reject it the same way. */
const asPatch = (text: string, status: string, detail = /.{10}/): Exchange[] => [
  [patch(document, text), status, detail],
  [post("/d/d/replace", text, acceptJson), status, detail],
];
const asValue = (text: string, status: string, detail?: RegExp): Exchange[] => [
  [put(document, text, jsonType), status, detail],
  ...asPatch(`[{"op":"add","path":"/n","value":${text}}]`, status, detail),
];

const bigId = "12345678901234567890";

const refusals: Readonly<Record<string, readonly Exchange[]>> = {
  routes: [
    ...each(["/v2/queues", "/v1", "/v1/batch/", "/V1/queues", "//"], (path) => [
      get(path),
      "404 NOROUTE",
    ]),
    ...each(["POST", "DELETE", "OPTIONS", "PROPFIND"], (method) => [
      http(method, `${queue}/nothing`),
      "404 NOROUTE",
    ]),
    [post("/v1/queue.nothing"), "404 NOROUTE"],
    [get("/v1/queues/%zz"), "400 ERR"],
    [get("/v1/queues/%ff"), "400 ERR"],
    [post(queue), "405 BADMETHOD", {}, { allow: "PUT, PATCH, GET, HEAD, DELETE" }],
    [del(document), "405 BADMETHOD", {}, { allow: "GET, HEAD, PUT, PATCH" }],
    [post(`${document}/events`), "405 BADMETHOD", {}, { allow: "GET" }],
    [get("/v1/batch"), "405 BADMETHOD"],
    [http("TRACE", "/"), "405 BADMETHOD"],
  ],
  "conditions and selectors without a value": [
    ...Object.entries({
      "record.set": [{ key: "r", value: "" }, "ifVersion ifAbsent ifPresent"],
      "record.delete": [{ key: "r" }, "ifVersion"],
      "queue.revive": [{ queue: "q" }, "task key match"],
      "queue.purge": [{ queue: "q" }, "state keepDelayed"],
      "queue.cancel": [{ queue: "q", task: 1 }, "state"],
      "queue.move": [{ queue: "q", task: 1 }, "state to"],
      "session.remove": [{ session: "{t}00000000000000ff" }, "kind"],
      "workflow.retry": [{ workflow: "w", id: "r" }, "from plan"],
    } as const).flatMap(([verb, [request, names]]) =>
      each(names.split(" "), (name) => [
        post(`/v1/${verb}`, { ...request, [name]: null }),
        bad,
        new RegExp(`^${name} is null; give it a value`),
      ]),
    ),
    [batch(set("r", { ifVersion: null })), bad, /ifVersion is null/],
    [post(`${queue}/revive`, { key: null }), bad, /key is null/],
    [post(`${runs}/r/retry`, { plan: null }), bad, /plan is null/],
    ...each(["key", "match"], (name) => [post(`${queue}/revive`, { [name]: "" }), bad]),
    [post(`${queue}/revive?key=`, {}), bad, /key belongs in the JSON body/],
  ],
  bodies: [
    [body("{}", "text/plain"), badType],
    [body("{}", "text/json"), badType],
    [body("{}", "application/x-www-form-urlencoded"), badType],
    [body("{}", "multipart/form-data; boundary=x"), badType],
    [body("{}", "application/vnd.api+json"), badType],
    ...each(["nonsense", ";"], (type) => [body("{}", type), badType]),
    ...each(["\t; charset=utf-8", " garbage", "; charset=latin1", ", text/plain", "p"], (end) => [
      body("{}", `application/json${end}`),
      badType,
    ]),
    [post("/v1/queue.push", "{}"), badType],
    [post("/v1/queue.push", {}, gzip), badType],
    ...each(["{", "", "nul", "{}}", "{'a':1}", '{"a":1,}', "\0", "NaN"], (text) => [
      body(text),
      "400 BADJSON",
    ]),
    [body(Buffer.from('{"queue":"q\xff","payload":""}', "latin1")), "400 BADJSON"],
    [post("/v1/batch"), "400 BADJSON"],
    [body("[]"), bad, /body is a list of 0; it must be an object/],
    ...each(['"text"', "null", "5"], (text) => [body(text), bad, new RegExp(`body is ${text}`)]),
    [push({ payload: base64("x".repeat(6_300_000)) }), tooLarge],
    [post("/v1/batch", `{"requests":${nested(100_000)}}`, jsonType), bad],
  ],
  fields: [
    [push({ payload: undefined }), bad, /payload is missing; .* field text/],
    [push({ payload: 5 }), bad, /payload is 5; it must be text in base64/],
    [push({ payload: "a" }), bad, /payload \(1 characters\) is not base64 .* field text/],
    ...each(["aGVsbG8", "aGVs bG8=", "_-=="], (payload) => [push({ payload }), bad, /base64/]),
    [push({ text: "a" }), bad, /payload and text are both given/],
    [post(`${queue}/tasks`, { text: "\ud800" }), bad, /lone surrogate/],
    [post(`${queue}/tasks?priority=1`, { text: "" }), bad, /priority is in the query/],
    [body('{"queue":"q","payload":"","__proto__":{}}'), bad, /__proto__ is not a field/],
    [create({ lease_ms: 1 }), bad, /^lease_ms is not a field .*; did you mean leaseMs\?$/],
    [create({ type: "priority" }), bad, /; its fields are implementation, order, /],
    [push({ delayMs: -1 }), bad, /delayMs is -1; it must be a whole number from 0 to/],
    [push({ delayMs: 1.5 }), bad, /delayMs is 1\.5/],
    [push({ delayMs: "1" }), bad, /delayMs is "1"/],
    [push({ delayMs: true }), bad, /delayMs is true/],
    [push({ dedup: {} }), bad, /dedup is an object/],
    [
      push({ priority: [] }),
      bad,
      /priority is a list of 0; it must be a whole number, .* string of/,
    ],
    [push({ priority: "9223372036854775808" }), bad],
    [push({ priority: "-9223372036854775809" }), bad],
    ...each([2 ** 53, 1.5, "1e3", "", "+1", "01", true], (priority) => [push({ priority }), bad]),
    [post(`${queue}/ack`, { leases: [lease, { ...lease, lease: "2" }] }), bad, /leases\.1\.lease/],
    [post(`${queue}/ack`, { leases: [] }), bad],
    [post(`${queue}/ack`, { leases: Array.from({ length: 1_025 }, () => lease) }), bad],
  ],
  workflows: [
    [
      post("/v1/workflows/none/runs"),
      "404 NOWORKFLOW",
      /start its worker first, or add "create": true$/,
    ],
    [post("/v1/workflows/a%20b/runs"), bad, /^workflow is "a b"/],
    [post(runs, { id: "x".repeat(65) }), bad, /without a \{tag\} .* at most 64 bytes/],
    [post(runs, { sku: "pear" }), bad, /its fields are id, input, /],
    [post(runs, { id: "a", input: 2 }), "409 EXISTS", /another input/],
    [post(runs, { input: "x".repeat(limits.runValueMaxBytes) }), tooLarge, /^input is/],
    [post(runs, `{"input":${nested(100_000)}}`, jsonType), tooLarge, /^input nests deeper/],
    [post(runs, '{"input":1e999}', jsonType), "400 BADJSON", /^input contains a number/],
    [post(runs, `{"input":${bigId}}`, jsonType), bad, /^the body has the number 1234/],
    [post("/v1/workflow.start", { workflow: "w", input: bigId }), bad, /^input has the number/],
    [
      post("/v1/workflow.signal", { workflow: "w", id: "a", name: "go", data: bigId }),
      bad,
      /^data has the number/,
    ],
    [
      post("/v1/schedule.create", {
        workflow: "w",
        schedule: "s",
        cron: "@daily",
        payload: btoa(bigId),
      }),
      bad,
      /has the number/,
    ],
    [post("/v1/workflow.start", { workflow: "w", input: "{" }), "400 BADJSON"],
    [post(`${runs}/a/signal`, { name: "" }), bad, /^name is ""/],
    [post(`${runs}/a/retry`), "409 RUNSTATE"],
    [get(`${runs}?after=a`), bad, /a run's cursor/],
    ...each([get(`${runs}/b`), get(`${runs}/b/result?waitMs=1m`), del(`${runs}/b`)], (asked) => [
      asked,
      "404 NORUN",
    ]),
  ],
  queues: [
    [del("/v1/queues/none"), "404 NOQUEUE"],
    [post("/v1/queues/none/tasks"), "404 NOQUEUE"],
    [put(queue, { implementation: "priority" }), "409 QUEUEEXISTS", /its implementation is range/],
    [put(queue, { leaseMs: 1_000 }), "409 QUEUEEXISTS", /its leaseMs is 60000; use PATCH/],
    [put(`/v1/queues/${"q".repeat(256)}`), "400 BADQUEUENAME"],
    [put("/v1/queues/%C3%A4"), "400 BADQUEUENAME"],
    [create({ deadLetter: "a b" }), "400 BADQUEUENAME"],
    [create({ implementation: "lifo" }), "400 BADIMPLEMENTATION"],
    [create({ implementation: "range" }), "400 NOPRIORITYRANGE"],
    [create({ ...range, priorityMin: 4 }), "400 BADPRIORITYRANGE"],
    ...each([-1, "5"], (maxSize) => [create({ maxSize }), "400 BADMAXSIZE"]),
    [create({ maxPayloadBytes: limits.valueMaxBytes + 1 }), "400 BADMAXPAYLOAD"],
    [create({ leaseMs: 99 }), bad],
    [post(`${queue}/tasks`, "long"), "413 PAYLOADTOOLARGE"],
    [post(`${queue}/tasks?priority=4`), "400 PRIORITYOUTOFRANGE"],
    [post(`${queue}/tasks`), "429 QUEUEFULL"],
    [post(`${queue}/ack`, { leases: [lease] }), "409 LEASELOST"],
    [put(queue, {}, { "if-none-match": "*" }), bad, /does not support If-None-Match/],
    [del(queue, { "if-none-match": "*" }), bad, /does not support If-None-Match/],
  ],
  sessions: [
    [post("/v1/sessions", { kind: "none" }), "404 NOKIND"],
    [post("/v1/sessions/take", { kinds: ["none"] }), "404 NOKIND"],
    [post("/v1/sessions/take", { kinds: [] }), bad],
    [get("/v1/sessions?state=lost"), bad],
    [get("/v1/sessions/x"), "400 BADSESSION"],
    [get(noSession), "404 NOSESSION"],
    [post(`${noSession}/append`, { epoch: 1 }), bad],
    [post(`${noSession}/append`, { epoch: "1", data: "" }), bad],
    [post(`${noSession}/append`, { epoch: 1, data: "a" }), bad],
  ],
  records: [
    ...each([get, del], (ask) => [ask("/v1/records/none"), "404 NOTFOUND"]),
    ...each([get, put, del], (ask) => [ask(`/v1/records/${"x".repeat(513)}`), "400 BADKEY"]),
    ...each(["0", "1.5", "x", "-1", "1&expiryMs=2"], (ms) => [
      put(`${record}?expiryMs=${ms}`),
      bad,
      /expiryMs/,
    ]),
    [put(`${record}?other=1`), bad, /other/],
    [put(record, "x".repeat(1_048_577)), tooLarge, /1048577.*1048576/],
    [post("/v1/record.set", { key: "r", value: base64("x".repeat(1_048_577)) }), tooLarge],
    [post("/v1/record.check", { key: "r", ifVersion: 99 }), "409 VERSIONCONFLICT"],
    [get("/v1/records?cursor=9007199254740991"), bad],
  ],
  "request ids": [
    [put(record, "other", { "idempotency-key": "used" }), "409 REQUESTREUSED"],
    ...each(["a b", "x".repeat(65)], (id) => [put(record, "", { "idempotency-key": id }), bad]),
    // A retry would compare this condition with the version that the first attempt wrote.
    [put(record, "", { "idempotency-key": "new", "if-none-match": '"99"' }), bad],
  ],
  groups: [
    [batch(set("r"), set("r", { ifAbsent: true })), "409 EXECABORT", { index: 1, cause: "EXISTS" }],
    [batch(set("{a}"), set("{c}")), "400 CROSSSLOT"],
    [batch(set("r"), set(1)), "400 BADKEY", /request 1 \(record\.set\): key/],
    [batch(...Array.from({ length: 1_025 }, () => set("r"))), bad],
    [batch({ verb: "queue.pop", request: { queue: "q" } }), bad],
    [post("/v1/batch", {}), bad],
  ],
  streams: [
    [events("/v1/queues/none/tasks?credit=1"), "404 NOQUEUE"],
    [events("/v1/queues/a%20b/tasks?credit=1"), "400 BADQUEUENAME"],
    ...each(["", "?credit=10001", "?credit=1&leaseMs=1"], (query) => [events(stream + query), bad]),
    [events("/v1/sessions/due?kinds=none&credit=1"), "404 NOKIND"],
    [events("/v1/sessions/due?credit=1"), bad],
    // An image or a script that a page embeds must not start a stream.
    [get(`${stream}?credit=1`, { accept: "image/avif,image/webp,*/*;q=0.8" }), "406 BADVALUE"],
    [get(`${stream}?credit=1`, { accept: "*/*", "sec-fetch-dest": "script" }), "406 BADVALUE"],
    [get(`${stream}?credit=1`, acceptJson), "406 BADVALUE"],
    [get(`${document}/events`, { accept: "image/*" }), "406 BADVALUE"],
  ],
  "document names": [
    ...[
      "é",
      "a/b",
      "a\\b",
      "a\0",
      "a\n",
      "a:b",
      "a%b",
      "*",
      "x".repeat(129),
      "x".repeat(5_000),
    ].map((name) => put(`/v1/documents/${encodeURIComponent(name)}`, 1)),
    ...["", "/history", "/conflicts", "/status"].map((end) => get(`/v1/documents/a%20b${end}`)),
    ...["get", "vclock"].map((end) => get(`/d/a%20b/${end}`, acceptJson)),
    events("/v1/documents/a%20b/events"),
    patch("/v1/documents/a%20b", []),
    post("/v1/documents/a%20b/evict", { source: "b" }),
  ].map((request) => [request, "400 BADDOCUMENTNAME"]),
  documents: [
    ...each(["", "/history", "/conflicts", "/status"], (end) => [
      get(`/v1/documents/none${end}`),
      "404 NODOCUMENT",
    ]),
    ...each(
      ["json", "merge-patch+json", "json-patch+json; charset=latin1", "json-patch+jsonx"],
      (type) => [patch(document, "[]", { "content-type": `application/${type}` }), badType],
    ),
    [patch(document, "[]", { "content-type": "text/plain" }), badType],
    [patch(document, "[]", { "content-type": "application/x-www-form-urlencoded" }), badType],
    [http("PATCH", document, "[]"), badType, {}, { "accept-patch": patchType["content-type"] }],
    [put(document, "1", { "content-type": "text/plain" }), badType],
    [put(document, "1", patchType), badType],
    [put(document, 1, gzip), badType],
    ...each(["wait=long", "wait=", "dry-run=1", "dry-run", "nothing=1"], (query) => [
      patch(`${document}?${query}`, []),
      bad,
    ]),
    ...each(["-1", "x"], (count) => [get(`/v1/documents?count=${count}`), bad]),
    ...each(["2", "x", "", "-1", "2026-99-99"], (at) => [get(`${document}?at=${at}`), bad]),
    ...each(["from=x", "count=-1", "verdict=maybe", "verdict="], (query) => [
      get(`${document}/history?${query}`),
      bad,
    ]),
    [post(`${document}/evict`, { source: "nobody" }), "404 NOMEMBER"],
    [post("/v1/documents/none/evict", { source: "b" }), "404 NOMEMBER"],
    ...each([{ source: "test" }, {}, { source: 1 }, { source: "a", more: 1 }, [], null], (json) => [
      post(`${document}/evict`, json),
      bad,
    ]),
  ],
  // The grammar of JSON and of patches is tested in test/patch/.
  "D4, D5, D6, D14: patches and values": [
    ...["", " \n", "[{", "[] []", "[] // x"].flatMap((text) => asPatch(text, "400 BADJSON")),
    ...["null", "1", "{}", "[null]", "[{}]"].flatMap((text) => asPatch(text, "400 BADPATCH")),
    ...asPatch('[{"op":"constructor","path":"/a","value":1}]', "400 BADPATCH"),
    ...asPatch('[{"op":"remove","path":"/a"},{"op":"remove","path":"/b","~":0}]', "400 BADPATCH"),
    ...asValue("9007199254740993", bad, /9007199254740993/),
    ...asValue("-1e400", bad, /-1e400/),
    ...asValue('{"stock":5,"stock":7}', "400 BADJSON"),
    ...each(["", '{"a":', Buffer.of(0x22, 0xff, 0x22), Buffer.from("{}", "utf16le")], (bytes) => [
      put(document, bytes, jsonType),
      "400 BADJSON",
    ]),
    ...[257, 500_000].flatMap((depth) => asValue(nested(depth), tooLarge)),
    ...asPatch(" ".repeat(limits.documentPatchMaxBytes + 1), tooLarge),
    [put("/post", " ".repeat(limits.documentPatchMaxBytes + 1), acceptJson), tooLarge],
    [put(document, 1, { "content-length": String(limits.documentMaxBytes + 1) }), tooLarge],
    [patch(document, [{ op: "remove", path: "/a".repeat(100_000) }]), "400 BADPATCH"],
    [
      patch(
        document,
        Array.from({ length: 10_001 }, () => ({ op: "test", path: "/a", value: 1 })),
      ),
      tooLarge,
    ],
    [patch(document, [{ op: "replace", path: "/none", value: 1 }]), "409 PATCHFAILED"],
    [patch(`${document}?dry-run=true`, [{ op: "remove", path: "/none" }]), "409 PATCHFAILED"],
  ],
};

suite("HTTP: rejected requests", () => {
  const { world, check, play } = suiteNode();
  before(() =>
    play([
      [put(queue, { ...range, maxSize: 0, maxPayloadBytes: 3, leaseMs: "1m" }), 201],
      [put(record, "x", { "idempotency-key": "used" }), 201],
      [put(document, { a: 1 }), 201],
      [post(runs, { id: "a", input: 1, create: true }), 201],
    ]),
  );
  const state = (): string => {
    const { partitions, documents } = world().node;
    const clocks = documents.list().map((name) => documents.head(name)?.vclock);
    return JSON.stringify([partitions.map((partition) => partition.state.digest), clocks]);
  };

  for (const [topic, rows] of Object.entries(refusals))
    for (const row of rows)
      test(`${topic}: ${titleOf(row[0])} is rejected with ${row[1]}`, async () => {
        const old = state();
        await check(...row);
        assert.equal(state(), old);
        assert.equal(world().context.heldBytes, 0);
      });

  test("a problem response has type, title, status, detail and code, and says when to retry", async () => {
    const { json } = await check(get("/v1/queues/none"), "404 NOQUEUE", /"none"/);
    const { detail: _, ...problem } = json as { detail: string };
    assert.deepEqual(problem, {
      type: "/docs/errors.md#noqueue",
      title: "The queue does not exist",
      status: 404,
      code: "NOQUEUE",
    });
    world().host.setDiskSpace(short);
    await check(push({}), "507 DISKFULL", { retryAfterMs: 1_000 }, { "retry-after": "1" });
    world().host.setDiskSpace(enough);
  });

  test("the page that problem types link to is served and lists every error code", async () => {
    const page = await world().good({ method: "GET", path: "/docs/errors.md" });
    for (const code of errorCodes) assert.ok(page.bytes.includes(`\`${code}\``), code);
  });

  test("an internal error is logged, and the node keeps serving requests", async () => {
    const { requests } = world().node;
    const real = requests.call.bind(requests);
    requests.call = () => {
      throw new Error("the secret cause");
    };
    await assert.rejects(world().ask({ method: "GET", path: "/v1/queues" }), /the secret cause/);
    assert.equal(world().bugs.length, 1);
    world().bugs.length = 0;
    requests.call = real;
    await world().good({ method: "GET", path: "/v1/queues" });
  });
});
