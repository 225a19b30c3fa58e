/** Elections, by sections of Ongaro's thesis. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { encodeChange } from "../../src/raft/membership-change.ts";
import { Cores, messageOf, messageTypes, roles, ledBy, changeOf } from "./cores.ts";

suite("raft: elections", () => {
  test("thesis 3.4: replicas without a leader campaign after the election timeout, and one wins", () => {
    const cores = new Cores();
    cores.tick(undefined, 25);
    assert.equal(cores.leaders.length, 1);
    const [leader = 0] = cores.leaders;
    for (const id of cores.ids) assert.equal(cores.raft(id).leader, leader);
  });

  test("thesis 3.4: heartbeats prevent new elections", () => {
    const cores = ledBy(1);
    cores.tick(undefined, 200);
    assert.deepEqual(cores.leaders, [1]);
    assert.equal(cores.raft(1).term, 1);
  });

  test("thesis 3.4: a replica votes at most once per term", () => {
    const cores = new Cores();
    const raft = cores.raft(3);
    raft.step(messageOf({ type: messageTypes.vote, from: 1, to: 3, term: 5 }));
    raft.step(messageOf({ type: messageTypes.vote, from: 2, to: 3, term: 5 }));
    const [first, second] = raft.ready().afterAppend;
    assert.deepEqual([first?.to, first?.reject], [1, false]);
    assert.deepEqual([second?.to, second?.reject], [2, true]);
  });

  test("thesis 3.6.1: a replica does not vote for a candidate whose log is less up to date", () => {
    const cores = ledBy(1);
    cores.isolate(3);
    cores.write(1, "a");
    cores.heal();
    cores.elect(3);
    assert.deepEqual(cores.leaders, []);
    cores.elect(2);
    assert.deepEqual(cores.leaders, [2]);
    assert.deepEqual(cores.texts(2), ["a"]);
  });

  test("a candidate that has timed out still wins its term when a late vote arrives", () => {
    const cores = new Cores({ preVote: true });
    const raft = cores.raft(1);
    cores.lost.add(messageTypes.voteResponse);
    cores.elect(1);
    cores.isolate(1);
    cores.tick([1], 20);
    assert.deepEqual([raft.role, raft.term], [roles.preCandidate, 1]);
    raft.step(messageOf({ type: messageTypes.voteResponse, from: 2, to: 1, term: 1 }));
    assert.deepEqual([raft.role, raft.term], [roles.leader, 1]);
  });

  test("late votes do not re-elect a former leader in the same term", () => {
    const cores = ledBy(1, { preVote: true });
    const raft = cores.raft(1);
    raft.stepDown();
    raft.campaign();
    for (const from of [1, 2, 3])
      raft.step(messageOf({ type: messageTypes.voteResponse, from, to: 1, term: 1 }));
    assert.deepEqual([raft.role, raft.term], [roles.preCandidate, 1]);
  });

  test("thesis 3.8: a vote is sent only once it is durable", () => {
    const cores = new Cores();
    cores.slow.add(1).add(2).add(3);
    cores.raft(1).campaign();
    cores.settle();
    assert.equal(cores.raft(1).role, roles.candidate);
    // Its own vote is not enough, and the other votes wait for their disks.
    cores.sync(1);
    cores.settle();
    assert.equal(cores.raft(1).role, roles.candidate);
    cores.sync(2);
    cores.settle();
    assert.equal(cores.raft(1).role, roles.leader);
  });

  test("thesis 3.8: a candidate does not lead before its own vote is durable, even with a majority", () => {
    const cores = new Cores();
    cores.slow.add(1);
    cores.raft(1).campaign();
    cores.settle();
    assert.equal(cores.raft(1).role, roles.candidate);
    cores.sync(1);
    cores.settle();
    assert.equal(cores.raft(1).role, roles.leader);
  });

  test("thesis 3.8: a crashed replica may vote again in a term only if its vote was not durable", () => {
    const cores = new Cores();
    cores.slow.add(3);
    const ask = (from: number): void => cores.step("vote", { from, to: 3, term: 7 });
    ask(1);
    cores.turn(3);
    cores.start(3);
    assert.equal(cores.raft(3).vote, 0);
    ask(2);
    cores.turn(3);
    cores.sync(3);
    cores.start(3);
    assert.equal(cores.raft(3).vote, 2);
    assert.equal(cores.raft(3).term, 7);
  });

  test("thesis 9.6: with PreVote, a partitioned replica does not raise the term when it returns", () => {
    const cores = ledBy(1, { preVote: true, checkQuorum: true });
    cores.isolate(3);
    cores.tick([1, 2, 3], 100);
    assert.equal(cores.raft(3).term, 1);
    cores.heal();
    cores.tick(undefined, 30);
    assert.deepEqual(cores.leaders, [1]);
    assert.equal(cores.raft(1).term, 1);
  });

  test("thesis 6.2: with CheckQuorum, a leader that cannot reach a majority steps down", () => {
    const cores = ledBy(1, { checkQuorum: true });
    cores.isolate(1);
    cores.tick([1], 21);
    assert.equal(cores.raft(1).role, roles.follower);
  });

  test("thesis 4.2.3: a replica with a live leader ignores vote requests and keeps its term", () => {
    const cores = ledBy(1, { checkQuorum: true });
    cores.tick(undefined, 3);
    cores.step("vote", { from: 3, to: 2, term: 9, index: 99, logTerm: 9 });
    cores.settle();
    assert.equal(cores.raft(2).term, 1);
  });

  test("thesis 3.10: a leadership transfer succeeds immediately despite the leader's lease", () => {
    const cores = ledBy(1, { preVote: true, checkQuorum: true });
    cores.propose(1, "a");
    cores.raft(1).transferLeader(3);
    cores.settle();
    assert.deepEqual(cores.leaders, [3]);
    assert.deepEqual(cores.texts(3), ["a"]);
  });

  test("thesis 3.10: a leadership transfer blocks proposals until it times out", () => {
    const cores = ledBy(1);
    cores.isolate(3);
    cores.raft(1).transferLeader(3);
    cores.settle();
    assert.equal(cores.propose(1, "a"), "transferring");
    cores.tick([1, 2], 11);
    assert.equal(cores.propose(1, "a"), undefined);
    cores.settle();
    assert.deepEqual(cores.texts(2), ["a"]);
  });

  test("with PreVote and CheckQuorum, a partial partition of five replicas elects a stable leader", () => {
    // Replicas 1, 2 and 3 are fully connected; 4 reaches only 2, and 5 reaches only 3.
    const cores = ledBy(4, { voters: [1, 2, 3, 4, 5], preVote: true, checkQuorum: true });
    const links = new Set(["4-2", "2-4", "5-3", "3-5", "2-1", "1-2", "2-3", "3-2", "1-3", "3-1"]);
    for (const from of cores.ids)
      for (const to of cores.ids)
        if (from !== to && !links.has(`${from}-${to}`)) cores.cut.add(`${from}>${to}`);
    cores.tick(undefined, 100);
    const { term } = cores.raft(2);
    const [leader = 0] = cores.leaders;
    assert.ok([1, 2, 3].includes(leader), `leader ${leader}`);
    cores.tick(undefined, 300);
    assert.deepEqual(cores.leaders, [leader]);
    assert.equal(cores.raft(2).term, term);
  });

  test("a replica with a better election priority has a shorter election timeout", () => {
    for (let seed = 1; seed <= 20; seed++) {
      const cores = ledBy(3, { voters: [1, 2, 3], seed, preVote: true, checkQuorum: true });
      cores.isolate(3);
      assert.ok(cores.raft(1).electionTimeoutTicks <= 12, `seed ${seed}`);
    }
    const late = new Cores({ priority: 4 });
    assert.ok(late.raft(1).electionTimeoutTicks >= 18);
    assert.ok(late.raft(1).electionTimeoutTicks < 20);
  });

  test("a vote rejection carries the commit index, so a candidate learns that it is the only voter", () => {
    const cores = ledBy(1, { voters: [1, 2], preVote: true, checkQuorum: true });
    const demotion = changeOf("addLearner", 2);
    cores.raft(1).propose([{ kind: 1, data: encodeChange(demotion) }]);
    // Both apply the change. Then 1 sends another entry, and loses power before storing the commit.
    cores.settle();
    const disk = cores.disk(1);
    disk.hard = { ...disk.hard, commit: 0 };
    cores.slow.add(1);
    cores.write(1, "longer");
    cores.start(1);
    cores.slow.delete(1);
    assert.deepEqual(cores.raft(1).configuration.voters, [1, 2]);
    assert.equal(cores.raft(2).isVoter, false);
    cores.tick(undefined, 30);
    assert.deepEqual(cores.leaders, [1]);
  });

  test("a vote request carries the commit index, so a learner finds out that it was promoted", () => {
    const cores = ledBy(1, { voters: [1], learners: [2], preVote: true, checkQuorum: true });
    const promotion = changeOf("addVoter", 2);
    cores.write(1, "before");
    cores.raft(1).propose([{ kind: 1, data: encodeChange(promotion) }]);
    // Runs until only 1 has applied the change; 2 has the entry but not its commit.
    for (let i = 0; i < 20 && cores.raft(1).configuration.voters.length < 2; i++) {
      cores.turn(1);
      cores.turn(2);
      cores.wire.splice(0).forEach((message) => {
        if (message.commit < cores.raft(1).lastIndex) cores.raft(message.to).step(message);
      });
    }
    assert.deepEqual(cores.raft(1).configuration.voters, [1, 2]);
    assert.equal(cores.raft(2).isVoter, false);
    // Replica 2 receives one more entry, which 1 loses in a power failure.
    cores.sync(1);
    cores.slow.add(1);
    const { term, lastIndex: index } = cores.raft(2);
    cores.step("append", {
      from: 1,
      to: 2,
      term,
      index,
      logTerm: term,
      commit: index - 1,
      entries: [{ index: index + 1, term, kind: 0, data: Buffer.from("longer") }],
    });
    cores.wire.splice(0);
    cores.turn(2);
    cores.wire.splice(0);
    cores.start(1);
    cores.slow.delete(1);
    cores.tick(undefined, 40);
    assert.deepEqual(cores.leaders, [2]);
    assert.deepEqual(cores.texts(1), ["before", "longer"]);
  });

  test("a learner grants votes, because the candidate may know of its promotion first", () => {
    const cores = new Cores({ voters: [1], learners: [2] });
    cores.step("vote", { from: 1, to: 2, term: 3 });
    const [answer] = cores.raft(2).ready().afterAppend;
    assert.equal(answer?.reject, false);
    cores.raft(2).campaign();
    assert.equal(cores.raft(2).role, roles.follower);
  });
});
