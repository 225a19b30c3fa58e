/** Finished runs move to disk and are dropped. These tests take the part of the leader. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { type Operation, OperationWriter } from "../../../src/machines/operation.ts";
import { thresholdOperation } from "../../../src/machines/threshold.ts";
import { eachValueHolder } from "../../../src/machines/value-holders.ts";
import type { RequestOf } from "../../../src/protocol/verbs/requests.ts";
import { Slab } from "../../../src/state/slab.ts";
import { RestlessClock } from "../../state/restless-clock.ts";
import { upTo } from "../../support/numbered.ts";
import { type Held, RunReplica, named } from "./run-replica.ts";

const large = JSON.stringify("é".repeat(400));
/** Gives operations and blocks of about 1,000 bytes. */
const smallEntryBytes = 8_000;
/** It fits into no such entry. */
const huge = JSON.stringify(upTo(4_000));

function onDisk(settings: Partial<RequestOf<"workflow.define">> = {}, level = 4): RunReplica {
  const replica = RunReplica.with(settings, level);
  replica.apply(thresholdOperation(limits.referenceMinBytes));
  return replica;
}

function step(number: number, fields: object = { value: number }): Buffer {
  const call = { event: "done", type: "step", name: `s${number}`, occurrence: 1, atMs: 1 };
  return Buffer.from(JSON.stringify({ ...call, ...fields }));
}

function output(count: number): string {
  const values = upTo(count).map((number) => ["value", "step 1 s", 1, number]);
  return JSON.stringify([0, ...values, ["commit", "step 1 s", 1]]);
}

/** Has small, large and failed steps, events and a large result. */
function finish(replica: RunReplica, held: Held): void {
  const failure = { event: "attempt", error: { name: "Error", message: "declined" } };
  const records = upTo(12).flatMap((at) => [
    step(at, failure),
    step(at),
    step(-at - 1, { value: large }),
  ]);
  replica.turn(held, "done", { records, output: output(400), data: large });
}

/** The next operation, encoded now. */
function proposed({ stack }: RunReplica, entryMaxBytes = smallEntryBytes): Operation | undefined {
  const operation = stack.workflows.histories.offloadOperation(entryMaxBytes);
  const writer = new OperationWriter();
  operation?.encode(writer);
  const bytes = writer.take();
  assert.ok(bytes.length < entryMaxBytes);
  return operation && { ...operation, encode: (to) => to.bytesOf(bytes) };
}

function offloadAll(replica: RunReplica, entryMaxBytes?: number): void {
  for (let operation; (operation = proposed(replica, entryMaxBytes));) replica.apply(operation);
}

function trim(replica: RunReplica, bytes: number): void {
  const operation = replica.stack.workflows.histories.trimOperation(
    bytes,
    replica.moment.timestamp,
  );
  if (operation !== undefined) replica.apply(operation);
}

function eventsOf({ stack }: RunReplica, id: string) {
  const read = (after: number) => stack.workflows.reads.events({ ...named(id), after, count: 70 });
  const pages = [read(0)];
  for (let page = must(pages[0]); page.more;) pages.push((page = read(page.last)));
  assert.ok(pages.every(({ events }) => events.length <= 70));
  return pages.flatMap(({ events }) => events);
}

function readsOf(replica: RunReplica, id: string): unknown[] {
  const { reads } = replica.stack.workflows;
  const history = reads.read({ verb: "workflow.history", request: named(id) });
  return [replica.get(id), reads.result(named(id)), history, eventsOf(replica, id)];
}

suite("a finished run on disk", () => {
  test("it reads the same after each operation, also a repeated one, and expires whole", () => {
    let replica = onDisk();
    const { rows } = replica.state;
    finish(replica, replica.begin("a", { input: huge }));
    const before = readsOf(replica, "a");
    let count = 0;
    for (let operation; (operation = proposed(replica)); count++) {
      const ofOtherLeader = must(proposed(replica, 3 * smallEntryBytes));
      for (const each of [operation, operation, ofOtherLeader]) replica.apply(each);
      replica = replica.reloaded();
      assert.deepEqual(readsOf(replica, "a"), before);
      replica.checkInvariants();
    }
    assert.ok(count > 5, `${count} operations`);
    for (const table of [8, 35, 44, 57, 63]) assert.equal(replica.state.table(table)?.count, 0);
    replica.pass(limits.runKeepDefaultMs);
    assert.equal(replica.state.rows, rows + 1, "only the slot's base of events is left");
    assert.equal(replica.values.counts.size, 0);
  });

  for (const loss of ["removed", "replaced", "dropped"])
    test(`an operation in flight does not bring back a history that is ${loss}`, () => {
      const replica = onDisk();
      finish(replica, replica.begin("a"));
      const late = must(proposed(replica, limits.raftEntryMaxBytes));
      replica.pass(limits.finishedEventsKeepMs);
      if (loss === "removed") replica.call("workflow.remove", named("a"));
      else if (loss === "dropped") trim(replica, 1e9);
      else replica.call("workflow.signal", { ...named("a"), name: "go", start: "1" });
      const before = replica.view();
      replica.apply(late);
      assert.deepEqual(replica.view(), before);
      offloadAll(replica);
      assert.equal(replica.values.counts.size, loss === "dropped" ? 1 : 0);
      if (loss === "dropped") assert.equal(replica.get("a").output, large);
    });

  test("a removal also frees the first slices of an input", () => {
    const replica = onDisk();
    finish(replica, replica.begin("a", { input: huge }));
    replica.apply(must(proposed(replica)));
    assert.equal(replica.state.table(62)?.count, 1);
    replica.call("workflow.remove", named("a"));
    assert.equal(replica.values.counts.size, 0);
  });

  for (const end of ["done", "restart"] as const)
    test(`a child's result stays in memory until its parent cannot ask again (${end})`, () => {
      const replica = onDisk();
      const [open, parent] = [replica.begin("{a}open"), replica.begin("a")];
      finish(replica, replica.begin("{a}0", { parent: open.session }));
      finish(replica, replica.begin("{a}1", { parent: parent.session }));
      offloadAll(replica);
      replica.call("workflow.start", { ...named("{a}1"), parent: parent.session });
      assert.deepEqual(
        replica.turn(parent).signals?.map(({ data }) => data),
        [large, large],
      );
      replica.turn(parent, end);
      offloadAll(replica);
      assert.equal(replica.stack.workflows.outcomesBytes, Buffer.byteLength(large));
      assert.equal(replica.get("{a}1").output, large);
    });

  test("the next run with its id takes over its events, within eventsBytes", () => {
    const [replica, twin] = [
      onDisk({ eventsBytes: 4_000 }),
      RunReplica.with({ eventsBytes: 4_000 }, 4),
    ];
    for (const count of [300, 1, 300, 50, 900]) {
      for (const each of [replica, twin]) {
        each.call("workflow.signal", { ...named("a"), name: "go", start: "1" });
        each.turn(must(each.take()).held, "done", { used: "[0]", output: output(count) });
      }
      offloadAll(replica);
      const [events, expected] = [eventsOf(replica, "a"), eventsOf(twin, "a")];
      assert.deepEqual(events.slice(-expected.length), expected);
      assert.ok(events.length < expected.length + 200, "at most one more block stays");
    }
    const holders = new Set<string>();
    eachValueHolder(replica.state, replica.stack, (_, holder) => holders.add(holder().item));
    assert.deepEqual([...holders], ['run "a"']);
  });

  test("P8: a history of five steps adds at most 200 bytes of memory, even with large results", async () => {
    const count = 500;
    const memoryWith = async (keepBytes: number, value: string): Promise<number> => {
      const replica = new RunReplica(1, new Slab()).restore(onDisk({ keepBytes }));
      const records = upTo(5).map((at) => step(at, { value }));
      for (const at of upTo(count)) {
        replica.turn(replica.begin(`${at}`), "done", { records });
        offloadAll(replica);
      }
      await replica.state.thaw(replica.state.freeze(), true, new RestlessClock(1));
      return replica.state.usedBytes;
    };
    const bytes = ((await memoryWith(1e9, large)) - (await memoryWith(0, large))) / count;
    assert.ok(bytes > 0 && bytes <= 200, `${bytes} bytes`);
  });

  test("at feature level 3 it stays in memory, and its end may drop its events", () => {
    const replica = onDisk({ keepBytes: 0 }, 3);
    finish(replica, replica.begin("a"));
    assert.equal(proposed(replica), undefined);
    assert.deepEqual(eventsOf(replica, "a"), []);
  });
});

suite("the limits of finished histories", () => {
  test("a workflow that a start defines keeps 256 MiB only where they are on disk", () => {
    const mebibytes = [onDisk(), onDisk({}, 3), RunReplica.with({}, 4)].map((replica) => {
      replica.call("workflow.start", { workflow: "new", create: true });
      const definitions = replica.stack.workflows.reads.definitions();
      return must(definitions.find(({ workflow }) => workflow === "new")).keepBytes / 2 ** 20;
    });
    assert.deepEqual(mebibytes, [256, 4, 4]);
  });

  test("a trim drops the oldest of all workflows, and no more than it must", () => {
    const replica = onDisk();
    const runs = ["w", "v", "v", "w"].map((workflow, at) => ({ workflow, id: `${at}` }));
    for (const run of runs) {
      replica.call("workflow.start", { ...run, create: true });
      replica.turn(must(replica.take(`workflow ${run.workflow}`)).held, "done");
    }
    offloadAll(replica);
    const { histories, reads } = replica.stack.workflows;
    trim(replica, histories.bytes / 2);
    const kept = runs.filter((request) => "steps" in reads.read({ verb: "workflow.get", request }));
    assert.deepEqual(kept, runs.slice(2));
  });

  test("events outlast keepBytes for their readers, and the newest stay until room is needed", () => {
    const replica = RunReplica.with({ keepBytes: 0 }, 4);
    const kept = () => ["a", "b"].filter((id) => eventsOf(replica, id).length === 401).join();
    for (const id of "ab") finish(replica, replica.begin(id));
    trim(replica, 1e9);
    assert.equal(kept(), "a,b");
    replica.pass(limits.finishedEventsKeepMs);
    trim(replica, 0);
    assert.equal(kept(), "b");
    trim(replica, 1);
    assert.equal(kept(), "");
  });
});
