/** Tasks and sessions as server-sent events: credit, back pressure and the end of a stream. */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Address } from "../../../src/base/network/network.ts";
import type { Problem } from "../../../src/server/http/problem.ts";
import { pluck, until } from "../../support/checks.ts";
import { EventReader } from "./event-reader.ts";
import { del, post, put } from "./exchanges.ts";
import { HttpWorld, base64 } from "./http-world.ts";

interface Task {
  readonly task: number;
  readonly lease: number;
  readonly deliveries: number;
  readonly payload: string;
}

/** Reads the next `count` tasks, however they are grouped into events. */
const tasksOf = async (reader: EventReader, count: number): Promise<Task[]> => {
  const tasks: Task[] = [];
  while (tasks.length < count) {
    const { event, data } = await reader.next();
    assert.equal(event, "tasks");
    tasks.push(...(data as Task[]));
  }
  return tasks;
};

suite("HTTP: server-sent events", () => {
  let world: HttpWorld;
  let address: Address;
  before(async () => {
    world = await HttpWorld.start();
    address = await world.listen();
  });
  after(() => world.stop());

  const push = (queue: string, payload: string) =>
    world.good(post(`/v1/queues/${queue}/tasks`, { payload: base64(payload) }), 201);
  const open = async (path: string): Promise<{ reader: EventReader; id: string }> => {
    const reader = await EventReader.open(address, path);
    const first = await reader.next();
    assert.equal(first.event, "subscription");
    return { reader, id: (first.data as { id: string }).id };
  };
  const counts = async (queue: string): Promise<Record<string, number>> =>
    (await world.good(post("/v1/queue.count", { queue }))).json as Record<string, number>;

  test("a stream delivers pushed tasks up to its credit, and more when credit is added", async () => {
    await world.good(put("/v1/queues/stream"), 201);
    await push("stream", "0");
    const { reader, id } = await open("/v1/queues/stream/tasks?credit=2");
    assert.equal(reader.headers["content-type"], "text/event-stream");
    assert.equal(reader.headers["x-accel-buffering"], "no");
    assert.equal(reader.headers["x-content-type-options"], "nosniff");
    for (const payload of ["1", "2", "3"]) await push("stream", payload);
    const tasks = await tasksOf(reader, 2);
    assert.deepEqual(pluck(tasks, "payload"), [base64("0"), base64("1")]);
    await assert.rejects(reader.next(80), /waited in vain/);
    assert.deepEqual(await counts("stream"), { waiting: 2, delayed: 0, leased: 2, dead: 0 });
    await world.good(post(`/v1/subscriptions/${id}/credit`, { count: 1 }));
    assert.deepEqual(pluck(await tasksOf(reader, 1), "payload"), [base64("2")]);
    const leases = tasks.map(({ task, lease }) => ({ task, lease }));
    await world.good(post("/v1/queues/stream/ack", { leases }));
    reader.close();
  });

  test("Q27: a stream's tasks return to their original positions when its client disconnects", async () => {
    await world.good(put("/v1/queues/gone"), 201);
    for (const payload of ["a", "b", "c"]) await push("gone", payload);
    const { reader } = await open("/v1/queues/gone/tasks?credit=2&leaseMs=60000");
    await tasksOf(reader, 2);
    reader.close();
    await until(async () => (await counts("gone"))["waiting"] === 3, "the tasks are back");
    const { json } = await world.good(post("/v1/queues/gone/pop", { count: 3 }));
    assert.deepEqual(pluck((json as { tasks: Task[] }).tasks, "payload"), [
      base64("a"),
      base64("b"),
      base64("c"),
    ]);
  });

  test("a stopped stream delivers nothing more and keeps its leases until the client disconnects", async () => {
    await world.good(put("/v1/queues/stop"), 201);
    await push("stop", "a");
    const { reader, id } = await open("/v1/queues/stop/tasks?credit=5");
    await tasksOf(reader, 1);
    await world.good(del(`/v1/subscriptions/${id}`), 204);
    await push("stop", "b");
    await assert.rejects(reader.next(80), /waited in vain/);
    assert.deepEqual(await counts("stop"), { waiting: 1, delayed: 0, leased: 1, dead: 0 });
    reader.close();
    await until(async () => (await counts("stop"))["waiting"] === 2, "the tasks are back");
    await world.problem(
      post(`/v1/subscriptions/${id}/credit`, { count: 1 }),
      "NOSUBSCRIPTION",
      404,
    );
    await world.problem(del(`/v1/subscriptions/${id}`), "NOSUBSCRIPTION", 404);
  });

  test("deleting a queue ends its streams with NOQUEUE", async () => {
    await world.good(put("/v1/queues/end"), 201);
    const { reader } = await open("/v1/queues/end/tasks?credit=5");
    await world.good(del("/v1/queues/end"));
    const { event, data } = await reader.next();
    assert.equal(event, "ended");
    assert.equal((data as Problem).code, "NOQUEUE");
    await assert.rejects(reader.next(), /has ended/);
  });

  test("P4: a stream delivers due sessions, which are released when the client disconnects", async () => {
    const opened = await world.good(
      post("/v1/sessions", { kind: "checkout", data: base64("step") }),
      201,
    );
    const { session, epoch } = opened.json as { session: string; epoch: number };
    const { reader } = await open("/v1/sessions/due?kinds=checkout&credit=5");
    await world.good(
      post(`/v1/sessions/${encodeURIComponent(session)}/store`, { epoch, afterMs: 0 }),
    );
    const { event, data } = await reader.next();
    assert.equal(event, "sessions");
    const [delivered] = data as { session: string; epoch: number; records: string[] }[];
    assert.deepEqual([delivered?.session, delivered?.records], [session, [base64("step")]]);
    reader.close();
    const again = await open("/v1/sessions/due?kinds=checkout&credit=5");
    const [second] = (await again.reader.next()).data as { session: string; epoch: number }[];
    assert.equal(second?.session, session);
    assert.ok((second?.epoch ?? 0) > (delivered?.epoch ?? 0), "the epoch rises");
    await world.good(
      post(`/v1/sessions/${encodeURIComponent(session)}/delete`, { epoch: second?.epoch }),
    );
    again.reader.close();
  });

  test("P8: a stalled stream gets a bounded number of tasks, and the rest when it resumes", async () => {
    await world.good(put("/v1/queues/large"), 201);
    const payload = new Uint8Array(500_000);
    for (let i = 0; i < 60; i++) await world.good(post("/v1/queues/large/tasks", payload), 201);
    const { reader } = await open("/v1/queues/large/tasks?credit=1000");
    reader.pause();
    await until(async () => (await counts("large"))["leased"] !== 0, "tasks are sent");
    await sleep(300);
    const { leased = 0 } = await counts("large");
    assert.ok(
      leased > 0 && leased <= 50,
      `${leased} tasks were sent to a client that does not read`,
    );
    reader.resume();
    assert.equal((await tasksOf(reader, 60)).length, 60);
    reader.close();
    await until(async () => (await counts("large"))["waiting"] === 60, "the tasks are back");
  });

  test("HEAD does not start a stream", async () => {
    const answered = await world.ask({ method: "HEAD", path: "/v1/queues/default/tasks?credit=1" });
    assert.equal(answered.status, 405);
  });

  test("a stream rejects negative credit, and credit that exceeds its limit", async () => {
    const { reader, id } = await open("/v1/queues/stream/tasks?credit=10000");
    await world.problem(post(`/v1/subscriptions/${id}/credit`, { count: 1_000 }), "BADVALUE", 400);
    await world.problem(post(`/v1/subscriptions/${id}/credit`, { count: -1 }), "BADVALUE", 400);
    reader.close();
  });

  test("closing the HTTP port ends task streams with SHUTTINGDOWN", async () => {
    await using other = await HttpWorld.start();
    const reader = await EventReader.open(
      await other.listen(),
      "/v1/queues/default/tasks?credit=1",
    );
    assert.equal((await reader.next()).event, "subscription");
    const stopped = other.stop();
    const { event, data } = await reader.next();
    assert.equal(event, "ended");
    assert.equal((data as Problem).code, "SHUTTINGDOWN");
    await assert.rejects(reader.next(), /has ended/);
    await stopped;
  });
});
