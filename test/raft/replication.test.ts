/** Replication, commitment, reads and snapshots, by sections of Ongaro's thesis. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { numerals } from "../support/numbered.ts";
import { Cores, messageOf, messageTypes, roles, ledBy } from "./cores.ts";

suite("raft: replication", () => {
  test("thesis 3.5: all replicas apply a leader's proposals in order", () => {
    const cores = ledBy(1);
    for (const text of ["a", "b", "c"]) cores.propose(1, text);
    cores.settle();
    for (const id of cores.ids) assert.deepEqual(cores.texts(id), ["a", "b", "c"]);
  });

  test("P1: a leader counts itself towards a quorum only once the entry is on its disk", () => {
    const cores = ledBy(1);
    cores.slow.add(1);
    cores.isolate(3);
    cores.write(1, "a");
    // The entry is durable on replica 2 but only in memory on replica 1: not a majority.
    assert.equal(cores.raft(1).committed, 1);
    cores.sync(1);
    cores.settle();
    assert.equal(cores.raft(1).committed, 2);
  });

  test("thesis 10.2.1: a leader may commit before its own sync, but applies only after it", () => {
    const cores = ledBy(1);
    cores.slow.add(1);
    cores.write(1, "a");
    assert.equal(cores.raft(1).committed, 2);
    assert.deepEqual(cores.texts(2), ["a"]);
    assert.deepEqual(cores.texts(1), []);
    cores.sync(1);
    cores.settle();
    assert.deepEqual(cores.texts(1), ["a"]);
  });

  test("P1: a follower acknowledges an append only once the entries are durable", () => {
    const cores = ledBy(1);
    cores.slow.add(2).add(3);
    cores.write(1, "a");
    assert.equal(cores.raft(1).committed, 1);
    cores.sync(2);
    cores.settle();
    assert.equal(cores.raft(1).committed, 2);
  });

  test("thesis 3.6.2: a leader commits entries of earlier terms only with one of its own term", () => {
    const cores = ledBy(1);
    cores.isolate(1);
    cores.write(1, "old");
    cores.heal();
    cores.lost.add(messageTypes.append);
    // Replica 1 restarts and wins. Replica 2 gets its old entry, but not that of the new term.
    cores.start(1);
    cores.settle();
    cores.elect(1);
    assert.deepEqual(cores.leaders, [1]);
    assert.equal(cores.raft(1).lastIndex, 3);
    cores.step("appendResponse", { from: 2, to: 1, term: cores.raft(1).term, index: 2 });
    assert.equal(cores.raft(1).committed, 1);
    cores.step("appendResponse", { from: 2, to: 1, term: cores.raft(1).term, index: 3 });
    assert.equal(cores.raft(1).committed, 3);
  });

  test("thesis 3.5: the leader overwrites a follower's divergent log", () => {
    const cores = ledBy(1);
    cores.write(1, "kept");
    cores.isolate(1);
    for (let i = 0; i < 20; i++) cores.propose(1, `lost ${i}`);
    cores.settle();
    cores.elect(2);
    for (let i = 0; i < 5; i++) cores.propose(2, `new ${i}`);
    cores.settle();
    cores.heal();
    cores.tick(undefined, 5);
    assert.equal(cores.raft(1).role, roles.follower);
    assert.deepEqual(cores.texts(1), ["kept", "new 0", "new 1", "new 2", "new 3", "new 4"]);
    assert.deepEqual(cores.texts(1), cores.texts(3));
  });

  test("thesis 3.5: finding where two logs agree takes one round per term, not per entry", () => {
    const cores = ledBy(1);
    cores.isolate(3);
    cores.write(1, ...numerals(300));
    cores.heal();
    const sent: number[] = [];
    cores.raft(1).tick();
    for (let round = 0; round < 12; round++) {
      for (const id of cores.ids) cores.turn(id);
      sent.push(
        cores.wire.filter(({ to, type }) => to === 3 && type === messageTypes.append).length,
      );
      cores.deliver();
    }
    assert.equal(cores.raft(3).lastIndex, cores.raft(1).lastIndex);
    assert.ok(sent.reduce((sum, count) => sum + count, 0) < 8, sent.join(" "));
  });

  test("a disk acknowledgement for an overwritten entry does not count as durable (ABA)", () => {
    const cores = new Cores();
    const raft = cores.raft(3);
    const append = (from: number, term: number, data: string): void =>
      cores.step("append", {
        from,
        to: 3,
        term,
        entries: [{ index: 1, term, kind: 0, data: Buffer.from(data) }],
      });
    append(1, 1, "a");
    const first = must(raft.ready().ack);
    append(2, 2, "b");
    raft.ready();
    append(1, 3, "c");
    const third = must(raft.ready().ack);
    raft.appendDone(first);
    assert.equal(raft.durable, 0);
    raft.appendDone(third);
    assert.equal(raft.durable, 1);
  });

  test("thesis 10.2.1: a leader pipelines appends up to the in-flight message limit", () => {
    const cores = ledBy(1, { maxInflightMessages: 4, maxMessageBytes: 1 });
    cores.lost.add(messageTypes.appendResponse);
    for (let i = 0; i < 10; i++) cores.propose(1, `${i}`);
    for (const id of cores.ids) cores.turn(id);
    const appends = cores.wire.filter(({ to, type }) => to === 2 && type === messageTypes.append);
    assert.equal(appends.length, 4);
    cores.heal();
    cores.tick(undefined, 4);
    assert.equal(cores.texts(3).length, 10);
  });

  test("P8: pending proposals are limited in bytes, but a single larger one is accepted", () => {
    const cores = ledBy(1, { maxUncommittedBytes: 100 });
    cores.isolate(1);
    assert.equal(cores.propose(1, "x".repeat(200)), undefined);
    assert.equal(cores.propose(1, "y"), "too much uncommitted");
    cores.heal();
    cores.tick(undefined, 5);
    assert.equal(cores.propose(1, "y"), undefined);
  });

  test("a follower catches up after its entire in-flight window was lost", () => {
    const cores = ledBy(1, { maxInflightMessages: 3 });
    cores.isolate(3);
    for (let i = 0; i < 9; i++) {
      cores.write(1, `${i}`);
    }
    cores.heal();
    cores.tick(undefined, 6);
    assert.equal(cores.raft(3).committed, cores.raft(1).committed);
  });

  test("entries evicted from memory are fetched from disk for replication and for applying", () => {
    const cores = ledBy(1, { cacheBytes: 0, maxMessageBytes: 200, maxApplyingBytes: 300 });
    cores.isolate(3);
    for (let i = 0; i < 50; i++) {
      cores.write(1, `entry ${i}`);
    }
    cores.heal();
    cores.tick(undefined, 6);
    assert.equal(cores.texts(3).length, 50);
    // A restarted replica has no entries in memory, so it fetches them in parts.
    cores.start(3);
    cores.tick(undefined, 6);
    assert.equal(cores.texts(3).length, 50);
  });

  test("two followers that lag at different places cost one fetch for each message", (t) => {
    const cores = ledBy(1, { learners: [4], cacheBytes: 0, maxMessageBytes: 1 });
    cores.isolate(3);
    cores.write(1, ...numerals(5));
    cores.isolate(4);
    cores.write(1, ...numerals(12));
    const leader = cores.raft(1);
    const deliver = leader.entriesFetched.bind(leader);
    const firstOnly: typeof deliver = (asked, entries) => deliver(asked, entries.slice(0, 1));
    const { mock } = t.mock.method(leader, "entriesFetched", firstOnly);
    cores.heal();
    cores.tick(undefined, 6);
    assert.deepEqual([cores.texts(3).length, cores.texts(4).length], [17, 17]);
    assert.equal(mock.callCount(), 17 + 12);
  });

  test("thesis 5.1: a follower that needs compacted entries gets the checkpoint, then the rest", () => {
    const cores = ledBy(1);
    cores.isolate(3);
    cores.write(1, ...numerals(10));
    const leader = cores.raft(1);
    leader.snapshotAvailable({
      index: 8,
      term: 1,
      configuration: leader.configuration,
      configurationIndex: 8,
    });
    leader.compact(8);
    cores.heal();
    cores.tick(undefined, 6);
    assert.equal(cores.raft(3).baseIndex, 8);
    assert.equal(cores.raft(3).committed, leader.committed);
    assert.deepEqual(cores.texts(3), ["7", "8", "9"]);
    assert.equal(leader.status().progress.get(3)?.state, "replicate");
  });

  test("thesis 5.1: a checkpoint with a newer term than its sender's sets that term and no leader", () => {
    const cores = ledBy(1);
    const follower = cores.raft(3);
    const { term, configuration } = follower;
    const snapshot = { index: 20, term: term + 2, configuration, configurationIndex: 20 };
    follower.step(messageOf({ type: messageTypes.snapshot, from: 1, to: 3, term, snapshot }));
    assert.deepEqual(
      [follower.lastIndex, follower.lastTerm, follower.term, follower.leader, follower.vote],
      [20, term + 2, term + 2, 0, 0],
    );
  });

  test("thesis 5.1: a leader resends a checkpoint that was lost in transit", () => {
    const cores = ledBy(1);
    cores.isolate(3);
    cores.write(1, ...numerals(10));
    const leader = cores.raft(1);
    const { configuration } = leader;
    leader.snapshotAvailable({ index: 8, term: 1, configuration, configurationIndex: 8 });
    leader.compact(8);
    cores.heal();
    cores.lost.add(messageTypes.snapshot);
    cores.tick(undefined, 6);
    assert.equal(leader.status().progress.get(3)?.state, "snapshot");
    cores.heal();
    leader.reportSnapshot(3, false);
    cores.tick(undefined, 6);
    assert.equal(cores.raft(3).committed, leader.committed);
  });
});

suite("raft: reads (thesis 6.4)", () => {
  test("a read completes once a majority confirms the leader after the request", () => {
    const cores = ledBy(1);
    cores.write(1, "a");
    cores.lost.add(messageTypes.heartbeatResponse);
    cores.raft(1).readIndex(7);
    cores.settle();
    assert.deepEqual(cores.reads.get(1), []);
    cores.heal();
    cores.tick([1]);
    assert.deepEqual(cores.reads.get(1), [{ token: 7, index: 2 }]);
  });

  test("learners do not count towards the quorum that confirms a read", () => {
    const cores = ledBy(1, { learners: [4, 5, 6] });
    cores.isolate(2);
    cores.isolate(3);
    cores.raft(1).readIndex(7);
    cores.tick([1], 3);
    assert.deepEqual(cores.reads.get(1), []);
    cores.heal();
    cores.tick([1]);
    assert.deepEqual(cores.reads.get(1), [{ token: 7, index: 1 }]);
  });

  test("a late response to an earlier heartbeat round does not confirm a later read", () => {
    const cores = ledBy(1);
    cores.raft(1).readIndex(1);
    cores.turn(1);
    const [first] = cores.wire.splice(0);
    cores.raft(1).readIndex(2);
    cores.turn(1);
    cores.wire.splice(0);
    const late = messageOf({
      type: messageTypes.heartbeatResponse,
      from: 2,
      to: 1,
      term: 1,
      context: must(first).context,
    });
    cores.raft(1).step(late);
    cores.turn(1);
    assert.deepEqual(cores.reads.get(1), [{ token: 1, index: 1 }]);
    // Delivers a duplicate of the same response.
    cores.raft(1).step(late);
    cores.turn(1);
    assert.deepEqual(cores.reads.get(1), [{ token: 1, index: 1 }]);
  });

  test("a new leader serves no read until it has committed an entry of its own term", () => {
    const cores = ledBy(1);
    cores.write(1, "a");
    cores.lost.add(messageTypes.append);
    cores.elect(2);
    cores.raft(2).readIndex(1);
    cores.settle();
    assert.deepEqual(cores.reads.get(2), []);
    cores.heal();
    cores.tick([2], 3);
    assert.deepEqual(cores.reads.get(2), [{ token: 1, index: 3 }]);
  });

  test("a deposed leader serves no read", () => {
    const cores = ledBy(1);
    cores.isolate(1);
    cores.elect(2);
    cores.propose(2, "new");
    cores.raft(1).readIndex(1);
    cores.settle();
    cores.heal();
    cores.tick(undefined, 5);
    assert.deepEqual(cores.reads.get(1), []);
  });

  test("a follower gets its read index from the leader", () => {
    const cores = ledBy(1);
    cores.write(1, "a");
    assert.equal(cores.raft(3).readIndex(5), undefined);
    cores.settle();
    assert.deepEqual(cores.reads.get(3), [{ token: 5, index: 2 }]);
  });
});
