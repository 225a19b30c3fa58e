/** Configuration changes against the published tables, the invariants and a simple model. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { Members } from "../../src/raft/members.ts";
import {
  changeKinds,
  leaveJoint,
  type MemberChange,
  type Transition,
} from "../../src/raft/membership-change.ts";
import { Progress } from "../../src/raft/progress.ts";
import type { Configuration, ReplicaId } from "../../src/raft/vocabulary.ts";
import { runFile } from "../raft-scenarios/configuration-tables.ts";
import { changesOf } from "../raft-scenarios/changes.ts";
import { publishedFiles } from "../raft-scenarios/published-files.ts";
import { byRound } from "../support/round.ts";

const empty: Configuration = {
  voters: [],
  outgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

function newProgress(): Progress {
  return new Progress({ next: 1, maxInflightMessages: 10, maxInflightBytes: Infinity });
}

function membersOf(configuration: Partial<Configuration>): Members {
  return Members.fromConfiguration({ ...empty, ...configuration }, newProgress);
}

/** Applies the changes in `text`, one per word. Several words make a joint change. */
function after(members: Members, text: string, transition: Transition = "auto"): Members {
  return members.after({ transition, changes: changesOf(text) });
}

const kinds = Object.values(changeKinds);
const change: fc.Arbitrary<MemberChange> = fc.record({
  kind: fc.constantFrom(...kinds),
  replica: fc.integer({ min: 0, max: 6 }),
});
const commands = fc.array(
  fc.record({
    kind: fc.constantFrom("simple", "joint", "leave"),
    changes: fc.array(change, { maxLength: 5 }),
    autoLeave: fc.boolean(),
  }),
  { maxLength: 12 },
);

/** Returns the members after a change. If it is rejected, asserts that nothing changed. */
function tried(members: Members, act: () => Members): Members {
  const before = members.toConfiguration();
  const marks = [...members.progress].map(([id, one]) => [id, one.isLearner]);
  try {
    return act();
  } catch (error) {
    assert.equal((error as { code?: unknown }).code, "BADCHANGE", String(error));
    const marksAfter = [...members.progress].map(([id, one]) => [id, one.isLearner]);
    assert.deepEqual(marksAfter, marks, "a rejected change modifies no progress");
    assert.deepEqual(members.toConfiguration(), before);
    return members;
  }
}

function checkInvariants(members: Members): void {
  const { voters, outgoing, learners, learnersNext, ids, progress } = members;
  for (const list of [voters, outgoing, learners, learnersNext, ids]) {
    assert.deepEqual(
      list,
      [...new Set(list)].sort((a, b) => a - b),
      "sorted, without repetition",
    );
  }
  assert.deepEqual(
    ids,
    [...new Set([...voters, ...outgoing, ...learners])].sort((a, b) => a - b),
  );
  assert.deepEqual([...progress.keys()], ids, "every member has a progress, in order");
  for (const id of learners) assert.ok(!members.isVoter(id), `learner ${id} is a voter`);
  for (const id of learnersNext) assert.ok(outgoing.includes(id) && !voters.includes(id));
  for (const [id, one] of progress) {
    assert.equal(one.isLearner, learners.includes(id));
  }
  assert.equal(members.isJoint, outgoing.length > 0);
  if (!members.isJoint) assert.deepEqual([learnersNext, members.autoLeave], [[], false]);
}

function majorities(voters: readonly ReplicaId[]): ReplicaId[][] {
  const subsets = Array.from({ length: 2 ** voters.length }, (_, bits) =>
    voters.filter((_id, at) => (bits & (1 << at)) !== 0),
  );
  return subsets.filter((subset) => subset.length * 2 > voters.length);
}

/** The reference model: each id's last change decides its role. A witness in an old log votes. */
function model(before: Configuration, changes: readonly MemberChange[]): Configuration {
  const kindsOf = new Map<ReplicaId, string>();
  for (const id of before.voters) kindsOf.set(id, "voter");
  for (const id of before.learners) kindsOf.set(id, "learner");
  for (const { kind, replica } of changes) {
    if (replica === 0 || kind === changeKinds.touch) continue;
    if (kind === changeKinds.remove) kindsOf.delete(replica);
    else if (kind === changeKinds.addVoter) kindsOf.set(replica, "voter");
    else if (kind === changeKinds.addWitness) kindsOf.set(replica, "witness");
    else kindsOf.set(replica, "learner");
  }
  const those = (...words: string[]): ReplicaId[] =>
    [...kindsOf.keys()].filter((id) => words.includes(kindsOf.get(id) ?? "")).sort((a, b) => a - b);
  return {
    ...empty,
    voters: those("voter", "witness"),
    learners: those("learner"),
  };
}

suite("published tables of configuration changes", () => {
  const { names, pathOf, skip } = publishedFiles("confchange");
  test("finds all nine published configuration tables", { skip }, () =>
    assert.equal(names.length, 9),
  );
  for (const name of names) {
    test(`matches the published table ${name}`, () => {
      const { cases, failures } = runFile(pathOf(name));
      assert.deepEqual(failures, []);
      assert.ok(cases > 0);
    });
  }
});

suite("members under random changes (thesis chapter 4)", () => {
  test("the invariants hold after every membership change, and a rejected one changes nothing", async () => {
    await fc.assert(
      fc.property(commands, (list) => {
        let members = membersOf({ voters: [1] });
        for (const { kind, changes, autoLeave } of list) {
          members = tried(members, () => {
            if (kind === "simple") return members.simple(changes);
            return kind === "joint" ? members.enterJoint(autoLeave, changes) : members.leaveJoint();
          });
          checkInvariants(members);
        }
      }),
      { numRuns: byRound({ short: 200, long: 2_000 }) },
    );
  });

  test("a joint change gives each id its last requested role and keeps remaining voters' progress", async () => {
    await fc.assert(
      fc.property(commands, fc.array(change, { maxLength: 8 }), (list, changes) => {
        let members = membersOf({ voters: [1] });
        for (const one of list) {
          members = tried(members, () => members.enterJoint(true, one.changes).leaveJoint());
        }
        const before = members.toConfiguration();
        const held = new Map(members.progress);
        const expected = model(before, changes);
        if (expected.voters.length === 0) {
          assert.throws(() => members.enterJoint(false, changes), { code: "BADCHANGE" });
          return;
        }
        const joint = members.enterJoint(false, changes);
        assert.deepEqual(joint.outgoing, before.voters);
        assert.deepEqual(joint.voters, expected.voters);
        const left = joint.leaveJoint();
        assert.deepEqual(left.toConfiguration(), expected);
        for (const id of before.voters.filter((each) => left.ids.includes(each))) {
          assert.equal(left.progress.get(id), held.get(id));
        }
      }),
      { numRuns: byRound({ short: 200, long: 2_000 }) },
    );
  });

  test("any majorities before and after a simple change share a voter (thesis 4.1)", async () => {
    await fc.assert(
      fc.property(commands, (list) => {
        let members = membersOf({ voters: [1, 2, 3] });
        for (const { changes } of list) {
          const before = members.voters;
          members = tried(members, () => members.simple(changes));
          for (const one of majorities(before)) {
            for (const other of majorities(members.voters)) {
              assert.ok(one.some((id) => other.includes(id)));
            }
          }
        }
      }),
      { numRuns: 500 },
    );
  });

  test("members round-trip through the configuration stored in a checkpoint", async () => {
    await fc.assert(
      fc.property(commands, (list) => {
        let members = membersOf({ voters: [1] });
        for (const { kind, changes, autoLeave } of list) {
          members = tried(members, () =>
            kind === "simple" ? members.simple(changes) : members.enterJoint(autoLeave, changes),
          );
        }
        const back = Members.fromConfiguration(members.toConfiguration(), newProgress);
        checkInvariants(back);
        assert.deepEqual(back.toConfiguration(), members.toConfiguration());
        assert.equal(back.describe(), members.describe());
      }),
    );
  });
});

suite("members", () => {
  test("one change is simple, several are joint, and an empty one ends a joint one (thesis 4.3)", () => {
    const one = after(membersOf({ voters: [1] }), "v2");
    assert.equal(one.describe(), "voters=(1 2)");
    const joint = after(one, "v3 l4");
    assert.equal(joint.describe(), "voters=(1 2 3)&&(1 2) learners=(4) autoleave");
    assert.equal(joint.after(leaveJoint).describe(), "voters=(1 2 3) learners=(4)");
    assert.equal(after(one, "v3", "implicit").describe(), "voters=(1 2 3)&&(1 2) autoleave");
    assert.equal(after(one, "v3", "explicit").describe(), "voters=(1 2 3)&&(1 2)");
    assert.equal(after(one, "", "explicit").describe(), "voters=(1 2)&&(1 2)");
  });

  test("member ids are sorted numerically", () => {
    const members = membersOf({ voters: [100, 9, 20], learners: [1_000, 8] });
    assert.equal(members.describe(), "voters=(9 20 100) learners=(8 1000)");
    assert.deepEqual([...members.progress.keys()], [8, 9, 20, 100, 1_000]);
    assert.deepEqual(members.ids, [8, 9, 20, 100, 1_000]);
  });

  test("checking a change throws the same error as applying it, and modifies nothing", () => {
    const members = membersOf({ voters: [1, 2] });
    members.check({ transition: "auto", changes: changesOf("l2") });
    assert.equal(members.progress.get(2)?.isLearner, false);
    assert.throws(() => members.check(leaveJoint), {
      code: "BADCHANGE",
      message: "can't leave a non-joint config",
    });
  });

  test("commits, elections and the quorum check count both voter sets and no learners", () => {
    const members = membersOf({ voters: [1, 2, 3], outgoing: [1, 4], learners: [5] });
    const match = new Map([
      [1, 9],
      [2, 8],
      [3, 1],
      [4, 5],
      [5, 100],
    ]);
    for (const [id, one] of members.progress) one.maybeUpdate(match.get(id) ?? 0);
    assert.equal(members.committedIndex(), 5);
    assert.equal(
      members.voteResult((id) => id !== 3),
      "won",
    );
    assert.equal(
      members.voteResult((id) => id !== 4),
      "lost",
    );
    assert.equal(members.isQuorumActive, true);
    for (const id of [4, 3]) {
      const one = members.progress.get(id);
      assert.ok(one);
      one.recentActive = id === 3;
    }
    assert.equal(members.isQuorumActive, false);
    assert.deepEqual(
      [1, 4, 5, 6].map((id) => members.isVoter(id)),
      [true, true, false, false],
    );
  });

  test("P7: rejects an impossible stored configuration with DATADAMAGED", () => {
    for (const [configuration, text] of [
      [{ voters: [1], learners: [1] }, "1 is both a learner and a voter"],
      [{ voters: [1], outgoing: [2], learners: [2] }, "2 is both a learner and a voter"],
      [{ voters: [1], learnersNext: [2] }, "2 is to become a learner but is not an outgoing voter"],
      [
        { voters: [1, 2], outgoing: [2], learnersNext: [2] },
        "2 is to become a learner but is an incoming voter",
      ],
      [{ outgoing: [2] }, "there are outgoing but no incoming voters"],
      [{ voters: [1], autoLeave: true }, "there is no joint configuration to leave"],
      [{ voters: [0] }, "0 is not a valid replica id"],
      [{ voters: [1.5] }, "1.5 is not a valid replica id"],
    ] as const) {
      assert.throws(() => membersOf(configuration), {
        code: "DATADAMAGED",
        message: `the Raft configuration is invalid: ${text}`,
      });
    }
    assert.equal(membersOf({}).describe(), "voters=()");
  });
});
