/**
 * Each HTTP route calls its verb and passes values unchanged. The rules of the verbs are tested in
 * test/machines/, and the error responses in refusals.test.ts.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import type { Lease, SessionHandle } from "../../../src/protocol/verbs/requests.ts";
import { until } from "../../support/checks.ts";
import { del, get, http, post, put, suiteNode } from "./exchanges.ts";
import { type Asked, base64 } from "./http-world.ts";

suite("HTTP: queues", () => {
  const { world, check, play } = suiteNode();

  test("a queue can be created, altered, listed and deleted, and a repeated PUT succeeds", async () => {
    const queue = "/v1/queues/life";
    const settings = { implementation: "priority", maxSize: 5, leaseMs: "1m" };
    await play([
      [put(queue, settings), 201, { created: true }],
      [put(queue, settings), 200, { created: false }],
      [put(queue, { implementation: "priority", ifAbsent: true }), 200, { created: false }],
      [http("PATCH", queue, { maxSize: null }), 200],
      [get(queue), 200, { implementation: "priority", maxSize: null, leaseMs: 60_000 }],
      [get("/v1/queues?after=lif&count=1"), 200, { queues: [{ queue: "life" }] }],
      [del(queue), 200, { deleted: true }],
    ]);
  });

  test("a queue name is percent-encoded in the path, and PUT needs no body", async () => {
    for (const queue of ["a/b%c?d#e{f}:g", "q".repeat(255)]) {
      const path = `/v1/queues/${encodeURIComponent(queue)}`;
      await check(put(path), 201);
      await check(get(path), 200, { queue, implementation: "fifo" });
    }
  });

  test("each task route calls its verb", async () => {
    const queue = "/v1/queues/work";
    await check(put(queue, { keepMs: "1m" }), 201);
    await check(post(`${queue}/pushmany`, { payloads: ["", "", ""] }), 200);
    const popped = (await check(post(`${queue}/pop`, { count: 2 }), 200)).json as {
      tasks: Lease[];
    };
    const [first, second] = popped.tasks.map(({ task, lease }) => ({ task, lease }));
    const { task } = must(first);
    await play([
      [post(`${queue}/extend`, { leases: [first], leaseMs: 60_000 }), 200, { settled: 1 }],
      [post(`${queue}/progress`, { ...first, progress: "half" }), 200],
      [get(`${queue}/events?after=0`), 200, { events: [{ task, type: "progress" }] }],
      [post(`${queue}/ack`, { leases: [second] }), 200, { settled: 1, lost: [] }],
      [post(`${queue}/nack`, { leases: [first], dead: true }), 200],
      [get(`${queue}/peek?count=5&state=dead`), 200, { tasks: [{ task }] }],
      [post(`${queue}/revive`), 200, { count: 1 }],
      [post(`${queue}/move`, { task, delayMs: "1h" }), 200, { moved: true }],
      [get(`${queue}/task?task=${task}`), 200, { state: "delayed" }],
      [post(`${queue}/cancel`, { task }), 200, { cancelled: true }],
      [post(`${queue}/pause`), 200, { changed: true }],
      [post(`${queue}/resume`), 200, { changed: true }],
      [post(`${queue}/purge`), 200, { count: 1 }],
    ]);
  });

  test("a payload can be base64, text or the raw body, and 64-bit priorities are exact", async () => {
    const tasks = "/v1/queues/default/tasks";
    const text = "test 'Казань' \0";
    const payload = base64(text);
    const request = { queue: "default", text };
    const raw = post(`${tasks}?priority=1&dedup=one`, Buffer.of(0, 255), { "content-type": "a/b" });
    const pushes: readonly (readonly [Asked, number, object])[] = [
      [post(tasks, { payload }), 201, { payload }],
      [post(tasks, { text }), 201, { payload }],
      [post(tasks, text), 201, { payload }],
      [post(tasks), 201, { payload: "" }],
      [raw, 201, { payload: "AP8=", priority: 1 }],
      [post("/v1/batch", { requests: [{ verb: "queue.push", request }] }), 200, { payload }],
      ...[
        "Application/JSON",
        "application/json; charset=utf-8",
        'application/json;charset="UTF-8"',
      ].map(
        (type) =>
          [post("/v1/queue.push", request, { "content-type": type }), 200, { payload }] as const,
      ),
      ...["-9223372036854775808", -9007199254740991, "9007199254740992", "9223372036854775807"].map(
        (priority) => [post(tasks, { text, priority }), 201, { priority }] as const,
      ),
    ];
    for (const [push, status, task] of pushes) {
      await check(push, status);
      await check(post("/v1/queues/default/pop"), 200, { tasks: [task] });
    }
    await check(raw, 200, { duplicate: true });
  });

  test("a long poll returns with the first task, or empty after its timeout", async () => {
    const queue = "/v1/queues/slow";
    const { takes } = world().node.requests;
    await check(put(queue), 201);
    const waiting = check(post(`${queue}/pop`, { waitMs: 5_000, count: 2 }), 200, { tasks: [{}] });
    await until(() => takes.waiting === 1, "the pop waits");
    await check(post(`${queue}/tasks`), 201);
    await waiting;
    const started = Date.now();
    await check(post(`${queue}/pop`, { waitMs: 60 }), 200, { tasks: [] });
    assert.ok(Date.now() - started >= 55);
    assert.equal(takes.waiting, 0);
  });
});

suite("HTTP: sessions, records and groups", () => {
  const { world, check, play } = suiteNode();
  const data = base64("one");
  const open = async (tag: string) =>
    (await check(post("/v1/sessions", { kind: "checkout", data, tag }), 201)).json as SessionHandle;

  test("each session route calls its verb", async () => {
    const { session, epoch } = await open("life");
    const path = `/v1/sessions/${encodeURIComponent(session)}`;
    const take = post("/v1/sessions/take", { kinds: ["checkout"], count: 5, waitMs: 2_000 });
    await play([
      [post(`${path}/append`, { epoch, data }), 200, { recordsCount: 2, bytes: 6 }],
      [post(`${path}/replace`, { epoch, data }), 200, { recordsCount: 1, bytes: 3 }],
      [post(`${path}/touch`, { epoch }), 200],
      [get("/v1/sessions?state=active&kind=checkout"), 200, { sessions: [{ session }] }],
      [get("/v1/sessions?state=dead"), 200, { sessions: [] }],
      [get("/v1/sessions/kinds"), 200, { kinds: [{ kind: "checkout" }] }],
      [post(`${path}/store`, { epoch, afterMs: "1h" }), 200, { status: "stored" }],
      [post(`${path}/append`, { epoch, data }), "409 FENCED"],
      [post(`${path}/revive`), "409 NOTDEAD"],
      [post(`${path}/signal`), 200],
      [take, 200, { sessions: [{ session, records: [data] }] }],
    ]);
    const taken = (await check(get(path), 200, { records: [data] })).json as SessionHandle;
    await check(post(`${path}/delete`, { epoch: taken.epoch }), 200, { deleted: true });
  });

  test("a record stores the raw request body, and its version is the ETag", async () => {
    const path = "/v1/records/bytes";
    const bytes = Buffer.from(Array.from({ length: 256 }, (_, i) => i));
    const png = put(path, bytes, { "content-type": "image/png" });
    const { json, headers } = await check(png, 201, { status: "created", copies: 1 });
    const etag = `"${(json as { version: number }).version}"`;
    const read = await check(get(path), 200, undefined, { etag });
    assert.deepEqual([read.bytes, headers["etag"]], [bytes, etag]);
    await play([
      [http("HEAD", path), 200, "", { etag }],
      [put(path), 200],
      [get(path), 200, ""],
      [put(path, { a: 1 }), 200],
      [get(path), 200, '{"a":1}', { "content-type": "application/octet-stream" }],
      [put(path, new Uint8Array(limits.valueMaxBytes)), 200],
      [del(path), 200, { status: "deleted" }],
      [put(`${path}?expiryMs=1`), 201],
    ]);
    await until(async () => (await world().ask(get(path))).status === 404, "it has expired");
  });

  test("record keys are percent-encoded in the path, and pagination lists each key once", async () => {
    const keys = [
      "a/b?c=%2F#d",
      "Ёж {7} 🦔",
      "..x",
      "+ &",
      "é".repeat(256),
      `{t}${crypto.randomUUID()}`,
    ];
    for (let i = 0; i < 20; i++) keys.push(`key ${i}`);
    for (const key of keys) {
      await check(put(`/v1/records/${encodeURIComponent(key)}`, key), 201);
      await check(get(`/v1/records/${encodeURIComponent(key)}`), 200, key);
    }
    const listed: string[] = [];
    let page = { cursor: 0, keys };
    do {
      page = (await check(get(`/v1/records?cursor=${page.cursor}&count=3`), 200))
        .json as typeof page;
      listed.push(...page.keys);
    } while (page.cursor !== 0);
    assert.deepEqual(listed.sort(), keys.sort());
  });

  test("record verbs report a failed condition in the status field, not as an error", async () => {
    const key = "verbs";
    const set = post("/v1/record.set", { key, text: "Ёж", ifAbsent: true });
    const { version } = (await check(set, 200)).json as { version: number };
    await play([
      [set, 200, { status: "exists", version, copies: 0 }],
      [post("/v1/record.get", { key }), 200, { version, value: base64("Ёж") }],
      [post("/v1/record.check", { key, ifVersion: version }), 200],
      [post("/v1/record.delete", { key }), 200],
      [post("/v1/record.get", { key }), 200, { version: 0, value: null }],
    ]);
  });

  test("a batch returns one response for each request", async () => {
    const requests = [
      { verb: "session.append", request: { ...(await open("default")), data } },
      { verb: "queue.push", request: { queue: "default", payload: data } },
      { verb: "record.set", request: { key: "default", value: data } },
      { verb: "record.get", request: { key: "default" } },
    ];
    const responses = [{ bytes: 6 }, { duplicate: false }, { status: "created" }, { value: data }];
    await check(post("/v1/batch", { requests }), 200, { responses });
    await check(post("/v1/batch", { requests: [] }), 200, { responses: [] });
  });

  test("P3: the routes with raw bodies honour Idempotency-Key", async () => {
    for (const request of [put("/v1/records/once"), post("/v1/queues/default/tasks")]) {
      const repeated = { ...request, headers: { "idempotency-key": request.method } };
      await check(repeated, 201, (await check(repeated, 201)).bytes.toString());
    }
  });
});
