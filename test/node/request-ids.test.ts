/** The node's part of P3. The rest is in test/machines/once.test.ts. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { detached } from "../../src/machines/owner.ts";
import type { RequestOf, ResponseOf, Verb } from "../../src/protocol/requests.ts";
import { RequestsWorld } from "./requests-world.ts";

function once<V extends Verb>(
  { node }: RequestsWorld,
  requestId: string,
  verb: V,
  request: RequestOf<V>,
): Promise<ResponseOf<V>> {
  return node.requests.call(verb, request, { owner: detached, requestId });
}

/** An id as the library makes them. */
const libraryId = (number: number): string => `~a-client-of-16-c~${number}~0`;

async function pushMany(world: RequestsWorld, count: number): Promise<void> {
  const owner = world.owner();
  await Promise.all(Array.from({ length: count }, (_, i) => world.push("default", `${i}`, owner)));
}

/** Fills the room with ids of others. */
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
  test("a purge in slices, repeated, answers the same sum and leaves what came later", async () => {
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

  test("a push that a full queue has refused stays refused for the library, which may have sent it twice, and is done for others when there is room", async () => {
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

  test("a session whose id is spelled otherwise is the same one, on the same partition", async () => {
    await using world = await RequestsWorld.open();
    const id = "0190a0b0-0000-4abc-8def-00000000000a";
    const open = (spelled: string): Promise<ResponseOf<"session.new">> =>
      once(world, spelled, "session.new", { kind: "job", detached: true });
    const first = await open(id);
    for (const spelled of [`"${id}"`, id.toUpperCase(), `"${id.toUpperCase()}"`])
      assert.deepEqual(await open(spelled), first);
  });
});

suite("the room for request ids (P8)", () => {
  test("when it is full a new id waits for five seconds, and is then refused with OVERLOADED: surely not done", async () => {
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
    // Known ones are answered, and it does not wait anew for each.
    await push("order-0");
    await assert.rejects(push("another"), { code: "OVERLOADED" });
    const { waiting } = await world.call("queue.count", { queue: "default" }, detached);
    assert.equal(waiting, count);
  });

  test("requests without an id, and those of the library, go on meanwhile", async () => {
    await using world = await RequestsWorld.open({ requestIdsBytes: 20_000 });
    await fill(world);
    await pushMany(world, 10);
    for (let i = 1; i < 500; i++)
      await once(world, libraryId(i), "queue.purge", { queue: "default" });
  });

  test("who waits goes on when the oldest are old enough", async () => {
    await using world = await RequestsWorld.open({ requestIdsBytes: 20_000 });
    await fill(world);
    await world.clock.advance(limits.onceWindowMs);
    const early = once(world, "another", "queue.purge", { queue: "default" });
    await assert.rejects(early, { code: "OVERLOADED" });
    await world.clock.advance(0.3 * limits.onceWindowMs);
    await once(world, "another", "queue.purge", { queue: "default" });
  });
});
