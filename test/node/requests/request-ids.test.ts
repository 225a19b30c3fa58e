/** The node's part of P3. The rest is in test/machines/once.test.ts. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { detached } from "../../../src/machines/owner.ts";
import type { RequestOf, ResponseOf, Verb } from "../../../src/protocol/verbs/requests.ts";
import { RequestsWorld } from "./requests-world.ts";

function once<V extends Verb>(
  { node }: RequestsWorld,
  requestId: string,
  verb: V,
  request: RequestOf<V>,
): Promise<ResponseOf<V>> {
  return node.requests.call(verb, request, { owner: detached, requestId });
}

/** Returns a request id in the library's format. */
const libraryId = (number: number): string => `~a-client-of-16-c~${number}~0`;

async function pushMany(world: RequestsWorld, count: number): Promise<void> {
  const owner = world.owner();
  await Promise.all(Array.from({ length: count }, (_, i) => world.push("default", `${i}`, owner)));
}

/** Fills the request id budget with custom ids. Returns their count. */
async function fill(world: RequestsWorld): Promise<number> {
  for (let i = 0; ; i++) {
    if (world.node.requests.idRoom.isFull("another")) return i;
    await once(world, `order-${i}`, "queue.push", {
      queue: "default",
      payload: Buffer.from("x"),
    });
  }
}

suite("request ids at a node (P3)", () => {
  test("P3: a repeated multi-step purge returns the same count and keeps later tasks", async () => {
    await using world = await RequestsWorld.open();
    const count = limits.sweepMaxRows * 2 + 10;
    await pushMany(world, count);
    const purge = (): Promise<ResponseOf<"queue.purge">> =>
      once(world, "purge-1", "queue.purge", { queue: "default" });
    const first = await purge();
    assert.deepEqual(first, { count });
    await pushMany(world, limits.sweepMaxRows + 1);
    assert.deepEqual(await purge(), first);
    const { waiting } = await world.call("queue.count", { queue: "default" }, detached);
    assert.equal(waiting, limits.sweepMaxRows + 1);
  });

  test("a QUEUEFULL error is remembered for the library's request ids, but not for custom ids", async () => {
    await using world = await RequestsWorld.open();
    const queue = "small";
    await world.call("queue.create", { queue, maxSize: 1 }, detached);
    const push = (id: string): Promise<unknown> =>
      once(world, id, "queue.push", { queue, payload: Buffer.from("x") });
    await push("first");
    for (const id of [libraryId(1), "order-1"])
      await assert.rejects(push(id), { code: "QUEUEFULL" });
    await world.call("queue.purge", { queue }, detached);
    await assert.rejects(push(libraryId(1)), { code: "QUEUEFULL" });
    await push("order-1");
  });

  test("different spellings of one UUID request id open the same session", async () => {
    await using world = await RequestsWorld.open();
    const id = "0190a0b0-0000-4abc-8def-00000000000a";
    const open = (spelled: string): Promise<ResponseOf<"session.new">> =>
      once(world, spelled, "session.new", { kind: "job", detached: true });
    const first = await open(id);
    for (const spelled of [`"${id}"`, id.toUpperCase(), `"${id.toUpperCase()}"`])
      assert.deepEqual(await open(spelled), first);
  });
});

suite("the memory budget for request ids (P8)", () => {
  test("a new request id waits five seconds for a full budget, then fails with OVERLOADED", async () => {
    await using world = await RequestsWorld.open({ requestIdsBytes: 20_000 });
    const count = await fill(world);
    const push = (id: string): Promise<unknown> =>
      once(world, id, "queue.push", { queue: "default", payload: Buffer.from("x") });
    const refused = assert.rejects(push("another"), {
      code: "OVERLOADED",
      retryable: true,
      retryAfterMs: limits.requestIdRetryAfterMs,
    });
    await world.clock.advance(limits.requestIdWaitMaxMs - 1);
    assert.equal(await Promise.race([refused, Promise.resolve("waits")]), "waits");
    await world.clock.advance(1);
    await refused;
    // Known ids still get their response, and further new ids fail without waiting.
    await push("order-0");
    const elsewhere = once(world, "order-0", "record.set", { key: "a", value: Buffer.from("x") });
    await assert.rejects(elsewhere, { code: "OVERLOADED" });
    await assert.rejects(push("another"), { code: "OVERLOADED" });
    const { waiting } = await world.call("queue.count", { queue: "default" }, detached);
    assert.equal(waiting, count);
  });

  test("a full request id budget does not block requests without an id or with a library id", async () => {
    await using world = await RequestsWorld.open({ requestIdsBytes: 20_000 });
    await fill(world);
    await pushMany(world, 10);
    for (let i = 1; i < 500; i++)
      await once(world, libraryId(i), "queue.purge", { queue: "default" });
  });

  test("a full request id budget accepts new ids again once the oldest have expired", async () => {
    await using world = await RequestsWorld.open({ requestIdsBytes: 20_000 });
    await fill(world);
    await world.clock.advance(limits.onceWindowMs);
    const early = once(world, "another", "queue.purge", { queue: "default" });
    await assert.rejects(early, { code: "OVERLOADED" });
    await world.clock.advance(0.3 * limits.onceWindowMs);
    await once(world, "another", "queue.purge", { queue: "default" });
  });
});
