/** Request ids expire ten minutes after they arrive, even when clocks jump. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { OperationWriter } from "../../src/machines/operation.ts";
import { RequestIdExpiry } from "../../src/partition/request-id-expiry.ts";
import type { MachineStack } from "../../src/machines/stack.ts";
import type { ProposalTarget } from "../../src/partition/proposal-target.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { versionSeven } from "../machines/replica.ts";
import { set } from "../node/node-world.ts";
import { PartitionWorld } from "./partition-world.ts";

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;

async function repeated(world: PartitionWorld, id: string): Promise<string> {
  const tag = await world.send(set(1), id);
  const answer = world.answer(tag);
  return answer.kind === "record" ? `version ${answer.version}` : world.codeOf(tag);
}

suite("request id expiry (P3)", () => {
  for (const [what, happens] of [
    ["nothing else happens", async () => {}],
    ["the machine sleeps for eight hours", async (world) => world.clock.jumpWall(8 * hourMs)],
    ["the clock is set back by an hour", async (world) => world.clock.jumpWall(-hourMs)],
    [
      "the clock jumps forward an hour every minute",
      async (world) => {
        for (let i = 0; i < 5; i++) {
          world.clock.jumpWall(hourMs);
          await world.clock.advanceSettled(minuteMs);
        }
      },
    ],
  ] as readonly [string, (world: PartitionWorld) => Promise<void>][]) {
    test(`P3: a request id is kept for ten minutes and gone after thirteen when ${what}`, async () => {
      const world = await PartitionWorld.open();
      const ids = ["order-17", "~a-client-of-16-c~1~0"];
      const first = [];
      for (const id of ids) first.push(await repeated(world, id));
      const endMs = world.clock.monotonicMs() + limits.onceWindowMs;
      await happens(world);
      await world.clock.advanceSettled(endMs - world.clock.monotonicMs());
      assert.equal(world.partition.stack.once.count, 3);
      for (const [index, id] of ids.entries())
        assert.equal(await repeated(world, id), first[index]);
      await world.clock.advanceSettled(3 * minuteMs);
      assert.equal(world.partition.stack.once.count, 0);
      assert.equal(world.partition.stack.once.bytes, 0);
      world.stop();
    });
  }

  test("each request id is kept for its own ten minutes while new ids keep arriving", async () => {
    const world = await PartitionWorld.open();
    const first: string[] = [];
    for (let minute = 0; minute < 40; minute++) {
      first.push(await repeated(world, `order-${minute}`));
      const oldest = Math.max(0, minute - 10);
      assert.equal(await repeated(world, `order-${oldest}`), first[oldest]);
      assert.ok(world.partition.stack.once.count <= 14);
      await world.clock.advanceSettled(minuteMs);
    }
    world.stop();
  });

  test("a client that keeps writing causes no expiry, and one operation removes it in the end", async () => {
    const world = await PartitionWorld.open();
    const before = world.partition.position;
    for (let n = 1; n <= 40; n++) {
      await repeated(world, `~a-client-of-16-c~${n}~0`);
      await world.clock.advanceSettled(minuteMs);
    }
    assert.equal(world.partition.position, before + 40);
    await world.clock.advanceSettled(hourMs);
    assert.equal(world.partition.stack.once.count, 0);
    assert.equal(world.partition.position, before + 41);
    world.stop();
  });

  test("all request ids expire, even more than one operation can remove", async () => {
    const world = await PartitionWorld.open();
    for (let i = 0; i < 2.5 * limits.dueMaxRows; i++) world.issue(set(1), `order-${i}`);
    await world.clock.advanceSettled(13 * minuteMs);
    assert.equal(world.partition.stack.once.count, 0);
    world.stop();
  });

  test("a restart gives stored request ids another ten minutes", async () => {
    const first = await PartitionWorld.open();
    const version = await repeated(first, "order-17");
    await first.clock.advanceSettled(9 * minuteMs);
    first.stop();
    const second = await PartitionWorld.open(first, 2);
    second.clock.jumpWall(hourMs);
    await second.clock.advanceSettled(9 * minuteMs);
    assert.equal(await repeated(second, "order-17"), version);
    second.stop();
  });

  test("a UUIDv7 request id from a fast clock is never applied twice, even while log time runs slow", async () => {
    const world = await PartitionWorld.open();
    const id = versionSeven(world.clock.wallMs() + limits.requestAheadMaxMs, 1);
    world.clock.jumpWall(-hourMs);
    const version = await repeated(world, id);
    assert.match(version, /^version/);
    for (let i = 0; i < 200; i++) {
      await world.clock.advanceSettled(10_000);
      const answer = await repeated(world, id);
      if (world.partition.stack.once.count > 0) assert.equal(answer, version);
      else assert.equal(answer, "REQUESTTOOOLD");
    }
    assert.equal(world.partition.stack.once.count, 0);
    world.stop();
  });

  test("a former leader proposes no further expiry when a late outcome arrives", () => {
    const clock = new SimulatedClock();
    const writer = new OperationWriter();
    let proposed = 0;
    const forgetting = new RequestIdExpiry({
      clock,
      moment: { timestamp: 0, position: 1, number: 1, seed: 0 },
      stack: { once: { count: 1, hasUpTo: () => true } } as unknown as MachineStack,
      partition: {
        mayPropose: true,
        open: () => writer,
        enqueue: () => proposed++,
      } as unknown as ProposalTarget,
    });
    forgetting.applied();
    clock.advance(13 * minuteMs);
    assert.equal(proposed, 1);
    forgetting.end();
    forgetting.settle(0, { kind: "count", count: limits.dueMaxRows });
    clock.advance(13 * minuteMs);
    assert.equal(proposed, 1);
  });
});
