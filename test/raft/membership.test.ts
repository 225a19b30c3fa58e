/** Membership (thesis chapter 4; effective when applied) and trim limit (docs/inside/raft.md). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  type ConfigurationChange,
  changeKinds,
  encodeChange,
  leaveJoint,
} from "../../src/raft/membership-change.ts";
import { numerals } from "../support/numbered.ts";
import type { Cores, CoresOptions } from "./cores.ts";
import { roles, ledBy, changeOf, configurationOf } from "./cores.ts";

function change(
  cores: Cores,
  id: number,
  ...changes: readonly [keyof typeof changeKinds, number][]
): void {
  propose(cores, id, {
    transition: "auto",
    changes: changes.map(([kind, replica]) => ({ kind: changeKinds[kind], replica })),
  });
}

function propose(cores: Cores, id: number, wanted: ConfigurationChange): void {
  assert.equal(cores.raft(id).propose([{ kind: 1, data: encodeChange(wanted) }]), undefined);
}

/** Replica 1 leads a joint configuration with the new voters 1, 4, 5 and the old voters 1, 2, 3. */
function inJoint(options: CoresOptions = {}): Cores {
  const cores = ledBy(1, { ...options, others: [4, 5] });
  const wanted: ConfigurationChange = {
    transition: "explicit",
    changes: [
      { kind: changeKinds.addVoter, replica: 4 },
      { kind: changeKinds.addVoter, replica: 5 },
      { kind: changeKinds.remove, replica: 2 },
      { kind: changeKinds.remove, replica: 3 },
    ],
  };
  propose(cores, 1, wanted);
  cores.settle();
  assert.deepEqual(cores.raft(1).configuration.outgoing, [1, 2, 3]);
  return cores;
}

suite("raft: membership", () => {
  test("thesis 4.2.1: a new replica joins as a learner, catches up, and is promoted to voter", () => {
    const cores = ledBy(1, { others: [4] });
    cores.write(1, ...numerals(5));
    change(cores, 1, ["addLearner", 4]);
    cores.settle();
    assert.equal(cores.raft(4).committed, cores.raft(1).committed);
    assert.equal(cores.raft(4).isVoter, false);
    change(cores, 1, ["addVoter", 4]);
    cores.settle();
    for (const id of [1, 2, 3, 4])
      assert.deepEqual(cores.raft(id).configuration.voters, [1, 2, 3, 4]);
  });

  test("thesis 4.3: replacing several members enters and automatically leaves a joint configuration", () => {
    const cores = ledBy(1, { others: [4, 5] });
    change(cores, 1, ["addVoter", 4], ["addVoter", 5], ["remove", 2], ["remove", 3]);
    cores.settle();
    cores.tick(undefined, 3);
    assert.deepEqual(cores.raft(1).configuration, configurationOf([1, 4, 5]));
    assert.deepEqual(cores.raft(5).configuration.voters, [1, 4, 5]);
  });

  test("thesis 4.3: a commit in a joint configuration needs both majorities", () => {
    const cores = inJoint();
    cores.isolate(2);
    cores.isolate(3);
    const { committed } = cores.raft(1);
    cores.write(1, "needs both");
    assert.equal(cores.raft(1).committed, committed);
    cores.heal();
    cores.tick(undefined, 3);
    propose(cores, 1, leaveJoint);
    cores.settle();
    assert.deepEqual(cores.raft(1).configuration.voters, [1, 4, 5]);
  });

  test("thesis 4.3, 6.4: a read in a joint configuration needs both majorities", () => {
    for (const unheard of [
      [2, 3],
      [4, 5],
    ]) {
      const cores = inJoint();
      for (const id of unheard) cores.isolate(id);
      cores.raft(1).readIndex(7);
      cores.tick([1], 3);
      assert.deepEqual(cores.reads.get(1), [], `without ${unheard.join(" and ")}`);
      cores.heal();
      cores.tick([1]);
      assert.deepEqual(cores.reads.get(1), [{ token: 7, index: cores.raft(1).committed }]);
    }
  });

  test("thesis 4.3, 6.2: a leader that reaches only one of two joint majorities steps down", () => {
    for (const unheard of [
      [2, 3],
      [4, 5],
    ]) {
      const cores = inJoint({ checkQuorum: true });
      for (const id of unheard) cores.isolate(id);
      cores.tick([1], 21);
      assert.equal(cores.raft(1).role, roles.follower, `without ${unheard.join(" and ")}`);
    }
  });

  test("thesis 4.3: a new leader leaves the joint configuration that a lost leader entered", () => {
    const cores = ledBy(1, { others: [4, 5] });
    change(cores, 1, ["addVoter", 4], ["remove", 3]);
    // Runs until 2 has applied the change, then isolates 1 before it can leave the joint state.
    for (let i = 0; i < 40 && cores.raft(2).configuration.outgoing.length === 0; i++) {
      for (const id of cores.ids) cores.turn(id);
      cores.deliver();
    }
    cores.isolate(1);
    cores.settle();
    cores.elect(2);
    cores.tick([2, 3, 4], 5);
    assert.deepEqual(cores.raft(2).configuration.voters, [1, 2, 4]);
    assert.deepEqual(cores.raft(2).configuration.outgoing, []);
  });

  test("thesis 4.1: a leader rejects a second membership change until the first is applied", () => {
    const cores = ledBy(1, { others: [4, 5] });
    change(cores, 1, ["addVoter", 4]);
    assert.match(cores.raft(1).changeRefusal(changeOf("addVoter", 5)) ?? "", /pending/);
    change(cores, 1, ["addVoter", 5]);
    cores.settle();
    assert.deepEqual(cores.raft(1).configuration.voters, [1, 2, 3, 4]);
  });

  test("an impossible membership change is rejected with a reason before it is proposed", () => {
    const cores = ledBy(1, { voters: [1] });
    const refusal = cores.raft(1).changeRefusal(changeOf("remove", 1));
    assert.match(refusal ?? "", /removed all voters/);
  });

  test("thesis 4.2.2: a leader steps down when it applies its removal, and another is elected", () => {
    const cores = ledBy(1, { preVote: true, checkQuorum: true });
    change(cores, 1, ["remove", 1]);
    cores.settle();
    assert.equal(cores.raft(1).role, roles.follower);
    assert.deepEqual(cores.raft(2).configuration.voters, [2, 3]);
    cores.tick(undefined, 40);
    assert.equal(cores.leaders.length, 1);
    assert.notEqual(cores.leaders[0], 1);
  });

  test("a replica with a committed but unapplied membership change does not campaign", () => {
    const cores = ledBy(1, { maxApplyingBytes: 1, others: [4] });
    const raft = cores.raft(2);
    change(cores, 1, ["addLearner", 4]);
    for (let i = 0; i < 40 && raft.committed < 2; i++) {
      for (const id of [1, 3]) cores.turn(id);
      if (raft.hasReady()) {
        // Replica 2 persists entries but never applies them.
        const ready = raft.ready();
        cores.wire.push(...ready.messages, ...ready.afterAppend.filter(({ to }) => to !== 2));
        if (ready.ack !== undefined) raft.appendDone(ready.ack);
      }
      cores.deliver();
    }
    assert.ok(raft.committed >= 2);
    raft.campaign();
    assert.equal(raft.role, roles.follower);
  });
});

suite("raft: the trim limit", () => {
  const three = { voters: [1, 2, 3], preVote: true, checkQuorum: true };

  test("the trim limit is the last entry that all members hold, on both leader and followers", () => {
    const cores = ledBy(1, three);
    cores.settle();
    cores.isolate(2);
    cores.write(1, ...numerals(5));
    cores.tick([1, 3], 2);
    assert.equal(cores.raft(1).trimLimit, 1);
    assert.equal(cores.raft(3).trimLimit, 1);
    cores.heal();
    cores.tick(undefined, 5);
    assert.equal(cores.raft(3).trimLimit, 6);
  });

  test("a restarted follower's trim limit is the start of its log until it hears from a leader", () => {
    const cores = ledBy(1, three);
    cores.isolate(2);
    cores.write(1, ...numerals(5));
    cores.tick([1, 3], 2);
    cores.isolate(3);
    cores.start(3);
    cores.settle();
    assert.equal(cores.raft(3).applied, 6);
    assert.equal(cores.raft(3).trimLimit, 0);
    cores.heal();
    cores.tick(undefined, 5);
    assert.equal(cores.raft(3).trimLimit, 6);
  });
});
