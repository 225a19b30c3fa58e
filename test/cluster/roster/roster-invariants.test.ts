/** One roster that violates each invariant, and what a node asserts about it. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  assertRosterChange,
  changeViolations,
  rosterViolations,
} from "../../../src/cluster/roster/roster-invariants.ts";
import {
  type Member,
  type Roster,
  leavingWith,
  noAddress,
} from "../../../src/cluster/roster/roster.ts";

function member(node: number, ...replicas: number[]): Member {
  return { node, name: `n${node}`, address: noAddress, http: noAddress, replicas };
}

const [first, second, third] = [member(1, 1, 1), member(2, 2, 0), member(3, 3, 0)];
const before: Roster = {
  version: 7,
  factor: 1,
  nextReplica: 6,
  level: 6,
  placement: "spread",
  members: [first, second, third],
  leaving: [3],
  removed: [{ node: 4, name: "n4", source: "n4" }],
  draining: [{ partition: 0, replica: 1 }],
  leaders: [1, 0],
};
const next = (change: Partial<Roster>): Roster => ({ ...before, version: 8, ...change });
const joined = (newcomer: Member) => ({ members: [...before.members, newcomer] });

type Cases = readonly (readonly [invariant: string, change: Partial<Roster>])[];

const ofStructure: Cases = [
  ["a node is listed once, as a member or as removed", joined({ ...member(5, 0, 0), node: 4 })],
  ["only members are leaving", { leaving: [3, 4] }],
  ["all members list the same number of partitions", joined(member(5, 0))],
  ["the replicas of a partition have distinct ids", joined(member(5, 2, 0))],
  ["every replica id is below the next one to assign", joined(member(5, 6, 0))],
  ["every member holds every partition until the cluster is spread", { placement: undefined }],
  [
    "a partition drains at most one replica",
    { draining: [1, 2].map((replica) => ({ partition: 0, replica })) },
  ],
  ["a draining replica exists", { draining: [{ partition: 1, replica: 2 }] }],
  ["an assigned leader exists", { leaders: [1, 2] }],
];
const ofReports: Cases = [
  ["staying members have distinct names", joined({ ...member(5, 0, 0), name: "n1", source: "s" })],
  ["present and former members have distinct sources", joined({ ...member(5, 0, 0), name: "n4" })],
  ["every partition has a replica", { members: [member(1, 1, 0), second, third] }],
];
const ofChange: Cases = [
  ["the version increases", { version: 7 }],
  ["the feature level never decreases", { level: 5 }],
  ["the next replica id never decreases", { nextReplica: 5 }],
  ["a new replica gets an id that was never used", joined(member(5, 5, 0))],
  ["a member stays listed until it is removed", { members: [first, third] }],
  ["a removal is never undone", { removed: [] }],
  ["a removal is never undone", { leaving: [] }],
];

suite("the roster's invariants", () => {
  test("a wiped machine may join under the name of a leaving member", () => {
    const after = next({
      ...joined({ ...member(5, 6, 6), name: "n3", source: "s" }),
      nextReplica: 7,
    });
    assert.deepEqual([...rosterViolations(after), ...changeViolations(before, after)], []);
  });

  test("each flawed roster or change violates exactly its invariant", () => {
    for (const [invariant, change] of [...ofStructure, ...ofReports])
      assert.deepEqual(rosterViolations(next(change)), [invariant]);
    for (const [invariant, change] of ofChange)
      assert.deepEqual(changeViolations(before, next(change)), [invariant]);
  });

  test("a node asserts that its own change adds no flaw", () => {
    for (const [invariant, change] of [...ofStructure, ...ofChange])
      assert.throws(() => assertRosterChange(before, next(change)), new RegExp(invariant));
  });

  test("a flaw that is inherited, or reported by another node, fails no assertion", () => {
    for (const [, change] of ofStructure)
      assert.doesNotThrow(() => assertRosterChange({ ...before, ...change }, next(change)));
    for (const [, change] of ofReports)
      assert.doesNotThrow(() => assertRosterChange(before, next(change)));
  });

  test("a removal marks only members as leaving, and each of them once", () => {
    assert.deepEqual(leavingWith(before, [2, 3, 4, 9]), [3, 2]);
  });
});
