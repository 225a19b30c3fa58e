/** A restore into more partitions, compared with a plain restore of the same backup. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { auditValues } from "../../../simulator/values/value-audit.ts";
import { must } from "../../../src/base/assert.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { randomBelow, randomHex } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { detached } from "../../../src/machines/owner.ts";
import { restoreBackup } from "../../../src/node/backup/restore.ts";
import { childrenOf } from "../../../src/node/backup/split.ts";
import type { Partition } from "../../../src/partition/partition.ts";
import { partitionOfSlot, slotRange } from "../../../src/slots/slots.ts";
import type { RequestOf, ResponseOf, Verb } from "../../../src/protocol/verbs/requests.ts";
import { keyOfCall } from "../../../src/protocol/workflow-history.ts";
import { BaseReplica } from "../../machines/base-replica.ts";
import { RequestsWorld, codeOf } from "../requests/requests-world.ts";
import { bytesOf, environmentOf, filledWorld, restored } from "./backup-world.ts";

const tableIds = Array.from({ length: 255 }, (_, at) => at + 1);
/** Request ids (three forms), session kinds, level, workflows, threshold, and samples of failures. */
const copiedTables = [2, 9, 10, 11, 12, 31, 36, 43, 52, 54, 58];
/**
 * The outcomes of version 0.3.0, and the tables that a restore clears: roster and inbox errors.
 * Messages are delivered as soon as a node starts; `workflows/restore.test.ts` splits them.
 * A restore also releases every session, which makes records of its pending signals (45).
 * Only a full node has pressure, breakers and paces; `last-reserve.test.ts` splits one.
 */
const emptyTables = [2, 30, 32, 39, 45, 50, 55, 56, 59];
const traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
/** The counter of queues, and the salts. */
const sharedQueueRows = /^3 (00|0000) /;

/** Data of every kind under random names, and the requests that wrote it. */
class Sample {
  readonly keys: string[] = [];
  readonly queues: string[] = [];
  readonly sessions: string[] = [];
  readonly runs: { workflow: string; id: string }[] = [];
  readonly receipts: RequestOf<"workflow.receipt">[] = [];
  readonly repeats: { send: (to: RequestsWorld) => Promise<unknown>; answer: unknown }[] = [];
  readonly #world: RequestsWorld;
  readonly #random: SeededRandom;

  constructor(world: RequestsWorld, seed: number) {
    this.#world = world;
    this.#random = new SeededRandom(seed);
  }

  async fill(): Promise<void> {
    await this.#write("workflow.define", { workflow: "w", keepBytes: 2 ** 27 });
    for (let round = 0; round < 10; round++) {
      await this.#records();
      await this.#queue(round % 5 === 4);
      await this.#session();
      await this.#run(must((["waiting", "failed", "done", "hold"] as const)[round % 4]));
    }
  }

  #name(): string {
    return randomHex(this.#random, 4);
  }

  /** Writes with a request id, alternating between the library's form and a custom one. */
  async #write<V extends Verb>(verb: V, request: RequestOf<V>): Promise<ResponseOf<V>> {
    const count = this.repeats.length + 1;
    const requestId = count % 2 === 0 ? `id-${count}` : `~0123456789abcdef~${count}~${count - 1}`;
    const send = ({ node }: RequestsWorld) =>
      node.requests.call(verb, request, { owner: detached, requestId });
    const answer = await send(this.#world);
    this.repeats.push({ send, answer });
    return answer;
  }

  async #records(): Promise<void> {
    const uuid = `${this.#name()}-5FBF-4228-A657-5A091C4E497F`;
    const long = this.#name().repeat(40);
    for (const key of [this.#name(), uuid, `{${this.#name()}}${uuid}`, long, `{é}${long}`]) {
      const expiry = randomBelow(this.#random, 2) === 0 ? {} : { expiryMs: 60_000 };
      await this.#write("record.set", { key, value: Buffer.from(this.#name() + key), ...expiry });
      this.keys.push(key);
    }
  }

  async #queue(isDeleted: boolean): Promise<void> {
    const queue = this.#name();
    const [deadLetter, other] = [`{${queue}}.dead`, `{${queue}}.other`];
    const policies = {
      deadLetter,
      onDead: true,
      keepMs: 60_000,
      keepValues: true,
      rate: 100,
      ratePeriodMs: 60_000,
    };
    await this.#write("queue.create", { queue, ...policies });
    await this.#write("queue.create", { queue: other, groupConcurrency: 2 });
    await this.#write("queue.push", { queue: other, payload: Buffer.from("turn"), group: "g" });
    await this.#world.call("queue.pop", { queue: other });
    let task = 0;
    for (let i = 0; i < 8; i++) {
      const extra = [{}, { group: "g" }, { dedup: `d${i}` }, { delayMs: 30_000 }][i % 4];
      ({ task } = await this.#write("queue.push", {
        queue,
        payload: Buffer.alloc(1 + 20 * (i % 3), i),
        key: `k${i}`,
        ...extra,
      }));
    }
    await this.#write("queue.move", { queue, task, to: other });
    const payloads = [1, 2, 3].map((byte) => Buffer.alloc(600, byte));
    await withLimits({ bundleAfterTasks: 0, bundleMaxTasks: 3 }, () =>
      this.#write("queue.pushmany", { queue, payloads }),
    );
    const { tasks } = await this.#world.call("queue.pop", { queue, count: 4 });
    const leases = (at: number) => [{ task: must(tasks[at]).task, lease: must(tasks[at]).lease }];
    await this.#write("queue.nack", { queue, leases: leases(0), dead: true, reason: "poison" });
    await this.#write("queue.nack", { queue, leases: leases(1), reason: "busy" });
    await this.#write("queue.ack", { queue, leases: leases(2), result: Buffer.from("done") });
    this.queues.push(deadLetter, other);
    if (isDeleted) await this.#write("queue.delete", { queue });
    else {
      await this.#write("schedule.create", { schedule: "nightly", queue, cron: "0 3 1 1 *" });
      await this.#write("definition.queue", { queue, maxSize: 1_000 });
      this.queues.push(queue);
    }
  }

  async #session(): Promise<void> {
    const tag = randomBelow(this.#random, 2) === 0 ? {} : { tag: `ü{${this.#name()}` };
    const data = Buffer.from(this.#name().repeat(1 + (this.sessions.length % 4)));
    const { session, epoch } = await this.#write("session.new", { kind: "job", data, ...tag });
    await this.#write("session.store", { session, epoch, afterMs: 0, reason: "later" });
    await this.#write("session.signal", { session, data });
    const held = await this.#world.call("session.new", { kind: "other", data, traceparent });
    await this.#write("session.signal", { session: held.session, data });
    this.sessions.push(held.session);
    const schedule = this.#name();
    await this.#write("schedule.create", { schedule, kind: "other", cron: "0 3 1 1 *" });
    const fired = await this.#write("schedule.run", { schedule, kind: "other" });
    this.sessions.push(session, must(fired.session ?? undefined));
  }

  /** Creates a run with a finished child, an unused signal, output, a task and a receipt. */
  async #run(next: "waiting" | "failed" | "done" | "hold"): Promise<void> {
    const parent = { workflow: "w", id: this.#name() };
    const child = { workflow: "w", id: `{${parent.id}}child` };
    const started = async (request: RequestOf<"workflow.start">) => {
      await this.#write("workflow.start", request);
      const take = { kinds: ["workflow w"], waitMs: 1_000 };
      const { session, epoch } = must((await this.#world.call("session.take", take)).sessions[0]);
      return { session, epoch, records: [Buffer.from('{"event":"cancel","atMs":1}')] };
    };
    const call = keyOfCall({ type: "step", name: "s", occurrence: 1 });
    const output = JSON.stringify([0, ["value", call, 1, parent.id], ["commit", call, 1]]);
    // A removed run with this id raises the numbers of its events.
    const removed = await started(parent);
    await this.#world.call("workflow.turn", { ...removed, seen: 0, next: "done", output });
    await this.#world.call("workflow.remove", parent);
    const held = await started({ ...parent, input: "1" });
    // The first children move to disk at once, and the others are still in the queue for that.
    const input = JSON.stringify(" ".repeat(this.runs.length < 6 ? 70_000 : 0));
    const heldChild = await started({ ...child, input, parent: held.session });
    await this.#world.call("workflow.turn", { ...heldChild, seen: 0, next: "done", data: "2" });
    await this.#write("workflow.signal", { ...parent, name: "go" });
    await this.#write("workflow.ask", { ...parent, name: "add", timeoutMs: 9e9, waitMs: 0 });
    const data = '{"name":"Error","message":"declined"}';
    const task = { queue: must(this.queues.at(-1)), payload: Buffer.of(7), call: "ask" };
    await this.#write("workflow.pushtask", { ...task, session: held.session, restarts: 0 });
    const part = { session: held.session, epoch: held.epoch, index: 0, data: Buffer.of(7) };
    await this.#world.call("workflow.carry", part);
    await this.#world.call("workflow.turn", { ...held, seen: 3, next, data, output });
    const receipt = { receipt: parent.id, slot: randomBelow(this.#random, 16_384), untilMs: 9e12 };
    await this.#write("workflow.receipt", receipt);
    this.runs.push(parent, child);
    this.receipts.push(receipt);
  }

  /** Returns everything that clients can read. */
  async contents(world: RequestsWorld): Promise<unknown[]> {
    const all: unknown[] = [await world.call("session.kinds", {})];
    const { schedules } = await world.call("schedule.list", {});
    assert.equal(schedules.length, 18);
    for (const { schedule, queue, kind } of schedules) {
      const target = queue === null ? { kind: must(kind ?? undefined) } : { queue };
      all.push(await world.call("schedule.get", { schedule, ...target }));
    }
    all.push(await world.call("queue.list", {}));
    const { sessions } = await world.call("session.list", {});
    all.push(sessions.map(({ session }) => session).toSorted());
    for (const key of this.keys) all.push(await world.call("record.get", { key }));
    for (const session of this.sessions) all.push(await world.call("session.get", { session }));
    all.push(await world.call("workflow.definitions", {}));
    for (const run of this.runs)
      all.push(await world.call("workflow.get", run), await world.call("workflow.events", run));
    for (const queue of this.queues) {
      // The other queues keep no events.
      if (!queue.startsWith("{")) all.push(await world.call("queue.events", { queue, after: 0 }));
      for (const state of ["waiting", "delayed", "dead", "done"] as const)
        all.push(await world.call("queue.peek", { queue, state }));
    }
    return all;
  }

  /**
   * Drains all queues, sessions and runs. Returns what happened, without newly assigned numbers.
   */
  async work(world: RequestsWorld): Promise<unknown[]> {
    const all: unknown[] = [];
    for (const queue of this.queues.toReversed()) {
      all.push(await world.call("queue.revive", { queue }));
      const push = { queue, payload: Buffer.of(9), dedup: "d2" };
      all.push((await world.call("queue.push", push)).duplicate);
      const { tasks } = await world.call("queue.pop", { queue, count: 99 });
      all.push(tasks.map(({ payload, deliveries }) => [payload, deliveries]));
    }
    for (const receipt of this.receipts)
      assert.equal(await codeOf(world.call("workflow.receipt", receipt)), "EXISTS");
    // The two runs that workers held are due again.
    for (let left = 2; left > 0; left--) {
      const { sessions } = await world.call("session.take", { kinds: ["workflow w"] });
      assert.deepEqual([sessions[0]?.repeats, sessions[0]?.run?.signals.length], [1, 2]);
    }
    for (const run of this.runs) {
      all.push(await world.call("workflow.cancel", run));
      all.push(await world.call("workflow.remove", run));
    }
    const taken: string[] = [];
    while (taken.length < this.sessions.length) {
      const { sessions } = await world.call("session.take", { kinds: ["job", "other"] });
      taken.push(must(sessions[0]).session);
    }
    return [...all, taken.toSorted()];
  }
}

/** Returns each row as "table key body", with key and body in hexadecimal. */
function rowsOf({ state }: Partition): string[] {
  const rows: string[] = [];
  for (const table of tableIds.flatMap((id) => state.table(id) ?? [])) {
    table.each((at) => {
      const buffer = table.slab.buffer(at);
      const key = buffer.toString("hex", table.keyStart(at), table.bodyStart(at));
      const body = buffer.toString("hex", table.bodyStart(at), table.bodyEnd(at));
      rows.push(`${table.id} ${key} ${body}`);
    });
  }
  return rows.toSorted();
}

const set = (key: string) =>
  ({ verb: "record.set", request: { key, value: Buffer.of(1) } }) as const;
const tableOf = (row: string): number => Number.parseInt(row, 10);
const isCopied = (row: string): boolean =>
  copiedTables.includes(tableOf(row)) || sharedQueueRows.test(row);

suite("a restore into more partitions", () => {
  test("every table declares how its rows map to slots", () => {
    const { state, stack } = new BaseReplica(1);
    const classified = stack.rowSlots().map(({ table }) => table.id);
    assert.deepEqual(
      classified.toSorted((a, b) => a - b),
      tableIds.filter((id) => state.table(id) !== undefined),
    );
  });

  test("a split assigns each partition's slots to its children only", () => {
    for (let from = 1; from <= 64; from++) {
      for (let to = from; to <= 1_024; to += from) {
        for (let parent = 0; parent < from; parent++) {
          const { first, last } = slotRange(parent, from);
          const children = childrenOf(parent, { from, to });
          assert.equal(partitionOfSlot(first, to), children[0]);
          assert.equal(partitionOfSlot(last, to), children.at(-1));
        }
      }
    }
  });

  for (const [seed, from, to] of [
    [2, 3, 6],
    [1, 1, 5],
    [3, 4, 16],
  ] as const) {
    test(`a split from ${from} to ${to} partitions keeps each row once and serves the same data`, async () => {
      await using world = await RequestsWorld.open({ partitions: from, values: { minBytes: 9 } });
      const sample = new Sample(world, seed);
      await sample.fill();
      const backup = await bytesOf(world.node.backups.stream());
      // Without configured kinds, the start of a node changes no row.
      await using plain = await restored(backup, { kinds: undefined });
      await using split = await restored(backup, { kinds: undefined, partitions: to });
      assert.equal(split.node.identity.partitions, to);
      assert.ok(await auditValues(split.node));
      const { liveBytes, fileBytes } = split.node.values.status;
      assert.deepEqual([fileBytes, liveBytes > 0], [liveBytes, true], "each value is stored once");

      const filled = new Set(plain.node.partitions.flatMap(rowsOf).map(tableOf));
      const { state } = must(plain.node.partitions[0]);
      const unfilled = tableIds.filter((id) => state.table(id) !== undefined && !filled.has(id));
      assert.deepEqual(unfilled, emptyTables, "the sample must have rows of every table");
      for (const parent of plain.node.partitions) {
        const rows = rowsOf(parent);
        const children = childrenOf(parent.id, { from, to }).map((id) =>
          rowsOf(must(split.node.partitions[id])),
        );
        const data = children.flat().filter((row) => !isCopied(row));
        assert.deepEqual(
          data.toSorted(),
          rows.filter((row) => !isCopied(row)),
        );
        for (const child of children)
          assert.deepEqual(child.filter(isCopied), rows.filter(isCopied));
      }

      assert.deepEqual(await sample.contents(split), await sample.contents(plain));
      for (const { send, answer } of sample.repeats) assert.deepEqual(await send(split), answer);
      await split.die();
      await split.start();
      assert.deepEqual(await sample.work(split), await sample.work(plain));
    });
  }

  test("after a split, every partition knows the declared schedules of a workflow", async () => {
    await using world = await RequestsWorld.open({ partitions: 1 });
    await world.call("definition.workflow", declared("a", "b", "c", "d", "e"));
    await using split = await restored(await bytesOf(world.node.backups.stream()), {
      partitions: 4,
    });
    await split.call("definition.workflow", declared("b", "f"));
    const { schedules } = await split.call("schedule.list", {});
    assert.deepEqual(
      schedules.map(({ schedule }) => schedule),
      ["b", "f"],
    );
  });

  test("a split partition reuses no id, version or queue number of its parent", async () => {
    await using world = await filledWorld({ partitions: 1 });
    const { number } = must(world.node.partitions[0]);
    const backup = await bytesOf(world.node.backups.stream());
    await using split = await restored(backup, { partitions: 4, bump: 1 });
    for (let i = 0; i < 20; i++) {
      const queue = `new-${i}`;
      await split.call("queue.create", { queue });
      assert.ok((await split.push(queue, "x", detached)).task > number);
      assert.equal((await split.call("queue.count", { queue })).waiting, 1);
    }
    assert.equal((await split.call("queue.count", { queue: "q" })).waiting, 2);
    assert.equal((await split.node.documents.read("other")).text, '{"c":3}');
  });

  test("after a split, an atomic group is accepted only if its keys share a tag", async () => {
    await using world = await filledWorld({ partitions: 1 });
    const backup = await bytesOf(world.node.backups.stream());
    await using split = await restored(backup, { partitions: 2 });
    const group = (...keys: string[]) =>
      codeOf(split.node.requests.atomic(keys.map(set), { owner: detached }));
    assert.deepEqual([await group("a", "b"), await group("{t}a", "{t}b")], ["CROSSSLOT", "done"]);
  });

  test("rejects a partition count that is not a multiple of the backup's before writing anything", async () => {
    await using world = await filledWorld({ partitions: 4 });
    const chunks = [await bytesOf(world.node.backups.stream())];
    const files = new MemoryFileSystem();
    files.makeDirectorySync("data");
    const restore = (partitions: number) =>
      restoreBackup(environmentOf({ files }), { chunks, directory: "data", partitions });
    const advice = "it must be a multiple of 4 up to 1024, such as 4, 8, 12";
    await assert.rejects(restore(2), {
      code: "BADVALUE",
      message: `partitions is 2; the backup has 4, and partitions cannot be merged: ${advice}`,
    });
    for (const count of [6, 1_028])
      await assert.rejects(restore(count), {
        message: `partitions is ${count}; the backup has 4: ${advice}`,
      });
    assert.deepEqual(files.listSync("data"), []);
  });
});

function declared(...names: string[]) {
  const schedules = names.map((schedule) => ({ schedule, cron: "0 3 1 1 *" }));
  return { workflow: "w", schedules: JSON.stringify(schedules) };
}
