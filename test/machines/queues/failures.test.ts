/** What failures cost, and how a nearly full partition limits them. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import type { Operation } from "../../../src/machines/operation.ts";
import { fullPressure, pressureFlags, pressureOperation } from "../../../src/machines/pressure.ts";
import { thresholdOperation } from "../../../src/machines/threshold.ts";
import type { DeliveredTask, Lease, RequestOf } from "../../../src/protocol/verbs/requests.ts";
import { Slab } from "../../../src/state/slab.ts";
import { pluck } from "../../support/checks.ts";
import { forSeeds } from "../../state/draws.ts";
import { write } from "../base-replica.ts";
import { QueueWorld, ask, codeOf, pictureOf } from "./queue-world.ts";

const queue = "jobs";
const payload = Buffer.from("on disk");
const frames = "\n    at send (file:///app/node_modules/mailer/lib/request.js:120:17)".repeat(10);

class World extends QueueWorld {
  constructor(count: number, settings: Partial<RequestOf<"queue.create">> = {}, level = 4) {
    super(new Slab());
    this.set(levelOperation(level));
    this.set(thresholdOperation(payload.length));
    this.fill(queue, count, settings);
  }

  set(operation: Operation): void {
    write(this.replica.writer, operation);
    this.replica.commit();
  }

  fill(name: string, count: number, settings: Partial<RequestOf<"queue.create">> = {}): void {
    this.create({ queue: name, ...settings });
    for (let left = count; left > 0; left -= 500) {
      const payloads = Array.from({ length: Math.min(left, 500) }, () => payload);
      this.do("queue.pushmany", { queue: name, payloads });
    }
  }

  fail(lease: Lease, fields: object): void {
    assert.equal(
      codeOf(this.do("queue.nack", { queue, leases: [lease], delayMs: 0, ...fields })),
      "settled",
    );
  }

  failuresOf(task: number) {
    return this.queues.read("queue.task", { queue, task }).failures ?? [];
  }

  /** A worker of 50 slots. `handle` returns the fields of a nack, or nothing for a success. */
  work(seconds: number, handle: (task: DeliveredTask) => object | undefined, name = queue) {
    const handled: DeliveredTask[] = [];
    for (const endMs = this.now + 1_000 * seconds; this.now < endMs;) {
      const tasks = this.pop(name, 50);
      for (const task of tasks) {
        const fields = handle(task);
        if (fields === undefined) this.ack(name, task);
        else this.fail(task, { ...fields, queue: name });
      }
      handled.push(...tasks);
      this.advance(tasks.length > 0 ? 1 : Math.min(endMs, this.replica.stack.nextDue()) - this.now);
    }
    return handled;
  }
}

function fullWorld(count: number, settings?: Partial<RequestOf<"queue.create">>): World {
  const world = new World(count, settings);
  world.set(pressureOperation(fullPressure));
  return world;
}

const textsOf = (reason: string) => ({ reason, stack: `Error: ${reason}${frames}` });
const requestOf = ({ lease }: Lease) => `${10_000_000 + lease}-9c1d-4e2f-8a3b-0123456789ab`;
const outageOf = (task: Lease) =>
  textsOf(`POST /orders/${task.task} got 503 (request ${requestOf(task)})`);
const longReasonOf = ({ task, lease }: Lease) => `no token ${`${task}x${lease}`.repeat(20)}`;
const throws = (task: Lease) => ({ ...outageOf(task), delayMs: 1_000 });
const succeeds = () => undefined;

suite("the texts of failures", () => {
  test("any reason and stack reads back as at level 3, and leaves no row behind", () => {
    const pieces = [
      "a",
      "0f",
      "123",
      "Ж😀",
      "…",
      " ",
      "\n",
      "\n  at x",
      "\t",
      "\0",
      ":",
      "*",
      "AB",
    ];
    pieces.push(requestOf({ task: 1, lease: 1 }), "x".repeat(200));
    forSeeds(1, 10, (draws) => {
      const text = () => Array.from({ length: draws.below(7) }, () => draws.pick(pieces)).join("");
      const worlds = [3, 4].map((level) => new World(4, { maxDeliveries: 0 }, level));
      for (let round = 0; round < 14; round++) {
        const texts = Array.from({ length: 4 }, () => ({ reason: text(), stack: text() }));
        const [old, shared] = worlds.map((world) => {
          for (const [at, task] of world.pop(queue, 4).entries()) world.fail(task, must(texts[at]));
          world.advance(7 ** round);
          if (round === 6) world.restart();
          return world.peek(queue, { count: 4 });
        });
        assert.deepEqual(shared, old);
      }
      for (const world of worlds) world.drain(queue);
      assert.equal(worlds[1]?.replica.state.rows, worlds[0]?.replica.state.rows);
    });
  });

  test("ten failures with their own request ids stay whole within 300 bytes", async () => {
    await withLimits({ failuresWholeMaxItems: 0 }, async () => {
      const world = new World(100, { maxDeliveries: 10 });
      const before = world.replica.state.liveBytes;
      const handled = world.work(20, throws);
      const last = must(handled.at(-1));
      const own = handled.filter(({ task }) => task === last.task).map(outageOf);
      assert.deepEqual(pluck(world.failuresOf(last.task), "reason"), pluck(own, "reason"));
      assert.equal(world.failuresOf(last.task)[9]?.stack, outageOf(last).stack);
      // The delivery row and both headers are not part of the failures.
      assert.ok(world.replica.state.liveBytes - before < 100 * (300 + 50));
      const found = world.peek(queue, { match: `/orders/${last.task} `, newest: true });
      assert.deepEqual(pluck(found, "task"), [last.task]);
    });
  });

  test("among many failed tasks, earlier failures lose their long words, and the last does not", async () => {
    await withLimits({ failuresWholeMaxItems: 0 }, async () => {
      const world = new World(2);
      const last = must(world.work(1, (task) => textsOf(longReasonOf(task))).at(-1));
      const reasons = pluck(world.failuresOf(last.task), "reason");
      assert.deepEqual([reasons[0], reasons[9]], ["no token …", longReasonOf(last)]);
    });
  });

  for (const [level, wholeCount] of [
    [5, 1_024],
    [6, 4_096],
  ] as const) {
    test(`earlier failures stay whole among ${wholeCount} failed tasks at level ${level}`, () => {
      const world = new World(wholeCount + 1, {}, level);
      const failTwice = (): string | undefined => {
        const first = world.popOne(queue);
        world.fail(first, textsOf(longReasonOf(first)));
        const second = world.popOne(queue);
        world.fail(second, { ...textsOf(longReasonOf(second)), delayMs: 60_000 });
        return world.failuresOf(first.task)[0]?.reason;
      };
      const reasons = Array.from({ length: wholeCount + 1 }, failTwice);
      assert.equal(reasons.indexOf("no token …"), wholeCount);
    });
  }

  test("a failure after the upgrade keeps the earlier failures and the progress", () => {
    const world = new World(1, {}, 3);
    const first = world.popOne(queue);
    world.do("queue.progress", { queue, ...first, progress: "half" });
    world.fail(first, textsOf("before"));
    world.set(levelOperation(4));
    world.fail(world.popOne(queue), textsOf("after"));
    assert.deepEqual(pluck(world.failuresOf(first.task), "reason"), ["before", "after"]);
    assert.equal(world.peek(queue)[0]?.progress, "half");
  });

  test("a failure that replaces one from before the upgrade counts, since it frees memory", () => {
    const world = new World(400, {}, 3);
    world.work(0.5, throws);
    const { liveBytes } = world.replica.state;
    world.set(levelOperation(4));
    world.set(pressureOperation(fullPressure));
    assert.equal(world.work(5, (task) => ({ ...throws(task), delayMs: 60_000 })).length, 400);
    assert.ok(world.replica.state.liveBytes < liveBytes / 2);
  });

  test("a group that fails restores the samples and the credit", () => {
    const world = fullWorld(2);
    world.fail(world.popOne(queue), textsOf("one shape"));
    const [first, second] = world.pop(queue, 2);
    const before = pictureOf(world.replica);
    const outcome = world.group(
      ask("queue.ack", { queue, leases: [must(first)] }),
      ask("queue.nack", { queue, leases: [must(second)], reason: "another shape" }),
      ask("queue.ack", { queue, leases: [must(first)] }),
    );
    assert.equal(codeOf(outcome), "aborted 2 LEASELOST");
    assert.deepEqual(pictureOf(world.replica), before);
    world.fail(must(second), { reason: "a third: shape" });
    assert.equal(world.failuresOf(must(first).task)[0]?.reason, "one shape");
  });

  test("near a limit a failure keeps its shared and short words, and samples are limited", () => {
    const world = new World(100, { maxDeliveries: 1 });
    world.set(pressureOperation(pressureFlags.shortensTexts));
    const reasonAfter = (texts: (task: Lease) => object) => {
      const task = world.popOne(queue);
      world.fail(task, texts(task));
      return must(world.failuresOf(task.task)[0]).reason;
    };
    reasonAfter(outageOf);
    for (let words = 1; words < 80; words++) reasonAfter(() => textsOf("word ".repeat(words)));
    assert.match(reasonAfter(outageOf), /^POST \/orders\/\d+ got 503 \(request …\)$/);
    assert.match(
      reasonAfter(() => textsOf("a new: shape")),
      /not recorded, because a node was nearly full/,
    );
  });
});

suite("failures in a nearly full partition", () => {
  const outages = {
    errors: throws,
    "bare nacks": () => ({}),
    "uncounted nacks with a delay": () => ({ uncounted: true, delayMs: 60_000 }),
  };
  for (const [name, handle] of Object.entries(outages))
    test(`with ${name} nothing grows, other queues go on, and one probe ends the outage`, () => {
      const world = fullWorld(6_000);
      world.work(1_200, handle);
      const { rows } = world.replica.state;
      world.restart();
      const probes = world.work(600, handle);
      assert.ok(world.replica.state.rows <= rows + 2);
      assert.equal(probes.length, 600);
      assert.ok(new Set(pluck(probes, "task")).size > 250);
      const attempts = new Set(probes.map(({ task, deliveries }) => `${task} ${deliveries}`));
      assert.equal(attempts.size, new Set(pluck(probes, "task")).size, "a probe was counted");
      assert.deepEqual(world.queues.dashboard.probing, [queue]);
      world.fill("healthy", 100);
      assert.equal(world.pop("healthy", 100).length, 100);
      assert.ok(world.work(2, succeeds).length > 5_600);
      assert.deepEqual(world.queues.dashboard.probing, []);
      world.work(310, succeeds);
      world.do("queue.revive", { queue });
      world.work(1, succeeds);
      assert.deepEqual(world.counts(queue), [0, 0, 0, 0]);
    });

  test("leases that end spend credit too, and a hung task does not stop the probes", () => {
    const world = fullWorld(6_000);
    world.pop(queue, 100);
    world.pop(queue, 1, undefined, 3_600_000);
    world.advance(60_000);
    assert.equal(world.pop(queue, 100).length, 0);
    for (let probes = 0; probes < 3; probes++) {
      world.advance(limits.failureProbeMs);
      assert.equal(world.pop(queue, 100).length, 1);
    }
  });

  test("tasks that always fail block no others, and die only after their own attempts", () => {
    const world = fullWorld(6_000);
    world.work(1_200, (task) =>
      task.task < 100 || task.task % 50 === 0 ? throws(task) : undefined,
    );
    assert.equal(world.replica.stack.work.tasks.done, 6_000 - 217);
    world.set(pressureOperation(0));
    world.work(330, throws);
    const dead = world.peek(queue, { state: "dead", count: 1_000 });
    assert.deepEqual(world.counts(queue), [0, 0, 0, dead.length]);
    assert.deepEqual(new Set(pluck(dead, "deliveries")), new Set([20]));
  });

  test("healthy tasks run behind more failing ones than the probes cycle through", () => {
    const world = fullWorld(6_000, { maxDeliveries: 2 });
    const last = must(world.peek(queue)[0]).task + 699;
    world.work(3_600, (task) => (task.task <= last ? throws(task) : undefined));
    assert.equal(world.replica.stack.work.tasks.done, 5_300);
  });

  test("every failure that counts has its event, and those of an outage stay few", () => {
    const world = fullWorld(20, { keepMs: 3_600_000 });
    world.work(600, throws);
    const tasks = world.peek(queue, { state: "any", count: 20 });
    const { events } = world.queues.read("queue.events", { queue, after: 0, count: 1_000 });
    const counted = tasks.reduce((sum, { deliveries }) => sum + deliveries, 0);
    assert.deepEqual([events.length, counted], [limits.failureCredit, limits.failureCredit]);
  });

  test("a queue whose retries succeed is not held up", () => {
    const world = fullWorld(3_000);
    world.work(2, (task) =>
      task.task % 3 === 0 && task.deliveries === 1 ? throws(task) : undefined,
    );
    assert.deepEqual(world.counts(queue), [0, 0, 0, 0]);
  });

  for (const [name, settings, dead] of [
    ["a fatal error", {}, true],
    ["its only attempt", { maxDeliveries: 1 }, false],
  ] as const)
    test(`a task never runs again after ${name}, so its queue probes ever more slowly`, () => {
      const world = fullWorld(6_000, settings);
      const { length } = world.work(3_600, (task) => ({ ...outageOf(task), dead }));
      assert.deepEqual(world.counts(queue), [6_000 - length, 0, 0, length]);
      assert.ok(length > 60 && length < 80, `${length} tasks`);
    });

  test("a hundred failing queues do not take a hundred times the room", () => {
    const world = fullWorld(0);
    for (let at = 0; at < 100; at++) {
      world.fill(`q${at}`, 200);
      world.work(0.1, throws, `q${at}`);
    }
    assert.ok(world.queues.failureBytes < 2_000 * 250, `${world.queues.failureBytes} bytes`);
  });

  test("a deleted queue leaves no breaker and no sample behind", () => {
    const world = fullWorld(0);
    const { rows } = world.replica.state;
    world.fill("gone", 10);
    world.work(1, throws, "gone");
    world.do("queue.delete", { queue: "gone" });
    world.due();
    assert.equal(world.replica.state.rows, rows);
  });

  test("once there is room, waiting workers are woken and failures count again", () => {
    const world = fullWorld(6_000);
    world.work(60.5, throws);
    const woken: string[] = [];
    world.queues.onReady = (name) => woken.push(name);
    world.set(pressureOperation(0));
    world.due();
    assert.deepEqual(woken, [queue]);
    const last = must(world.pop(queue, 500)[499]);
    world.fail(last, outageOf(last));
    assert.equal(world.failuresOf(last.task)[0]?.reason, outageOf(last).reason);
  });

  test("without room for results, a queue that keeps its tasks waits until some expire", () => {
    const world = new World(500, { keepValues: true, keepMs: 60_000 });
    world.set(pressureOperation(fullPressure | pressureFlags.refusesResults));
    assert.equal(world.work(30, succeeds).length, 300);
    assert.deepEqual(world.queues.dashboard.keeping, [queue]);
    let readyCount = 0;
    world.queues.onReady = () => readyCount++;
    world.advance(32_000);
    assert.ok(readyCount > 0);
    assert.equal(world.work(1, succeeds).length, 200);
  });
});

test("Q92: a full partition counts every failure of a detached worker", () => {
  const world = fullWorld(2 * limits.failureCredit, { maxDeliveries: 2 });
  const worker = { startable: 50, cautiousBytes: undefined, isolates: false, outlastsOwner: true };
  const owner = { node: 1, incarnation: 1, connection: 1 };
  for (let pauses = 0; pauses < 3;) {
    const popped = world.step({ verb: "queue.pop", request: { queue, count: 50 }, owner, worker });
    assert.ok(popped.kind === "tasks");
    if (popped.tasks.length === 0) world.advance(++pauses * limits.failureProbeMs);
    for (const task of popped.tasks) {
      world.fail(task, { ...outageOf(task), delayMs: 3_600_000 });
      assert.equal(world.queues.read("queue.task", { queue, task: task.task }).deliveries, 1);
    }
  }
  assert.ok(world.queues.read("queue.count", { queue }).waiting > 0, "the breaker has opened");
});
