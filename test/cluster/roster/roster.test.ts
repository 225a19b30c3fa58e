/** Tables of cases for roster updates and for the checks before a member is removed. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import type { PartitionPlace } from "../../../src/cluster/cluster-view.ts";
import { dialTargets } from "../../../src/cluster/links/dial-targets.ts";
import { checkMovable, checkRemoval } from "../../../src/cluster/roster/removal-check.ts";
import {
  type Claim,
  type NodeFacts,
  type Roster,
  noAddress,
} from "../../../src/cluster/roster/roster.ts";
import { nextRoster, targetVoterCount } from "../../../src/cluster/roster/roster.ts";
import { factsOf } from "./planned-cluster.ts";

function rosterOf(count: number, changes: Partial<Roster> = {}): Roster {
  const members = Array.from({ length: count }, (_, at) => ({
    ...factsOf(at + 1),
    replicas: [at + 1, at + 1],
  }));
  return { version: 7, factor: 0, nextReplica: count + 1, members, level: 5, ...changes };
}

const claim = (node: number, changes?: Partial<NodeFacts>): Claim => ({
  facts: factsOf(node, changes),
  lost: [],
});
/** Node 9 is the machine of node 2 with a wiped disk. */
const successor = { name: "n2", source: "n2~1", address: factsOf(2).address };
const gone = { node: 5, name: "n5", source: "n5" };

function textOf(roster: Roster | undefined): string {
  if (roster === undefined) return "unchanged";
  const { version, members, leaving = [], removed = [], expected } = roster;
  assert.equal(version, 8);
  return [
    ...members.map(({ node, address, replicas }) => `${node}@${address.host}:${replicas.join()}`),
    ...leaving.map((node) => `leaving ${node}`),
    ...removed.map(({ source }) => `removed ${source}`),
    ...(expected === undefined ? [] : [`expected ${expected}`]),
  ].join(" ");
}

suite("cluster: the next roster", () => {
  const two = "1@h1:1,1 2@h2:2,2";
  const cases: [string, Roster, Claim[], string, { released?: number[]; hasVoters?: boolean }?][] =
    [
      [
        "claims of known nodes leave the roster unchanged",
        rosterOf(2),
        [claim(1), claim(2)],
        "unchanged",
      ],
      ["a silent member stays in the roster", rosterOf(2), [claim(1)], "unchanged"],
      [
        "new nodes get unused replica ids",
        rosterOf(2),
        [claim(8), claim(9)],
        `${two} 8@h8:3,3 9@h9:4,4`,
      ],
      [
        "a member's new address is recorded",
        rosterOf(2),
        [claim(2, { address: { host: "x", port: 1 } })],
        "1@h1:1,1 2@x:2,2",
      ],
      [
        "a lost replica gets a new id",
        rosterOf(2),
        [{ ...claim(2), lost: [{ partition: 1, replica: 2 }] }],
        "1@h1:1,1 2@h2:2,3",
      ],
      [
        "a replaced replica gets no further id",
        rosterOf(2),
        [{ ...claim(2), lost: [{ partition: 1, replica: 1 }] }],
        "unchanged",
      ],
      [
        "a node below the feature level is not added",
        rosterOf(2),
        [claim(9, { maxLevel: 4 })],
        "unchanged",
      ],
      [
        "a spread cluster gives all partitions only to the nodes that the factor needs",
        rosterOf(2, { placement: "spread" }),
        [claim(8), claim(9)],
        `${two} 8@h8:3,3 9@h9:0,0`,
      ],
      [
        "a cluster back on full placement gives all partitions to a new node",
        rosterOf(2, { placement: "full", factor: 1 }),
        [claim(9)],
        `${two} 9@h9:3,3`,
      ],
      [
        "a cluster with the maximum number of members adds no node",
        rosterOf(limits.membersMaxCount),
        [claim(99)],
        "unchanged",
      ],
      [
        "a wiped node replaces the member of the same name",
        rosterOf(2),
        [claim(9, successor)],
        `${two} 9@h2:3,3 leaving 2`,
      ],
      [
        "a connected member of the same name is not replaced",
        rosterOf(2),
        [claim(9, successor), claim(2)],
        "unchanged",
      ],
      [
        "a member of the same name at another address is not replaced",
        rosterOf(2),
        [claim(9, { ...successor, address: noAddress })],
        "unchanged",
      ],
      [
        "two new nodes do not share a name",
        rosterOf(2),
        [claim(8), claim(9, { name: "n8" })],
        `${two} 8@h8:3,3`,
      ],
      [
        "a member's source is not used again",
        rosterOf(2),
        [claim(9, { ...successor, source: "n2" })],
        "unchanged",
      ],
      [
        "a removed source is not used again",
        rosterOf(2, { removed: [gone] }),
        [claim(9, { name: "n5" })],
        "unchanged",
      ],
      [
        "a removed node does not return",
        rosterOf(2, { removed: [gone] }),
        [claim(5, { name: "other" })],
        "unchanged",
      ],
      [
        "a leaving member stays until it is released",
        rosterOf(2, { leaving: [2] }),
        [claim(2)],
        "unchanged",
      ],
      [
        "a released member is removed although it is still connected",
        rosterOf(2, { leaving: [2] }),
        [claim(2)],
        "1@h1:1,1 removed n2",
        { released: [2] },
      ],
      [
        "a new cluster waits for all its nodes",
        rosterOf(2, { expected: 3 }),
        [claim(9)],
        `${two} 9@h9:3,3 expected 3`,
        { hasVoters: true },
      ],
      ["a new cluster waits for its voters", rosterOf(2, { expected: 2 }), [], "unchanged"],
      [
        "a new cluster stops waiting once it has all nodes and voters",
        rosterOf(2, { expected: 2 }),
        [],
        two,
        { hasVoters: true },
      ],
    ];
  for (const [title, roster, claims, expected, progress] of cases)
    test(title, () => {
      const next = nextRoster(roster, claims, { released: [], hasVoters: false, ...progress });
      assert.equal(textOf(next), expected);
    });

  test("a member can be replaced when the cluster has the maximum number of members", () => {
    const progress = { released: [], hasVoters: true };
    const next = nextRoster(rosterOf(limits.membersMaxCount), [claim(99, successor)], progress);
    assert.deepEqual([next?.members.at(-1)?.node, next?.leaving], [99, [2]]);
  });

  test("a lost or removed replica is dropped from the roster's draining and leader lists", () => {
    const draining = [0, 1].map((partition) => ({ partition, replica: 2 }));
    const roster = rosterOf(3, { placement: "spread", draining, leaders: [1, 3], leaving: [3] });
    const claims = [{ ...claim(2), lost: draining.slice(1) }];
    const next = nextRoster(roster, claims, { released: [3], hasVoters: true });
    assert.deepEqual([next?.draining, next?.leaders], [draining.slice(0, 1), [1, 0]]);
  });

  test("leaving members do not count towards the required number of voters", () => {
    const rosters = [rosterOf(3), rosterOf(3, { leaving: [1] }), rosterOf(4, { factor: 5 })];
    assert.deepEqual(rosters.map(targetVoterCount), [3, 1, 3]);
  });
});

function check(roster: Roster, name: string, { down = [0], force = false } = {}): number {
  const members = roster.members.map((each) => ({ ...each, isUp: !down.includes(each.node) }));
  return checkRemoval(roster, members, { name, force });
}

suite("cluster: checks before a member is removed", () => {
  test("allows removing a running or dead member if the number of voters stays the same", () => {
    assert.equal(check(rosterOf(4), "n2"), 2);
    assert.equal(check(rosterOf(4), "n2", { down: [2, 3] }), 2);
    assert.equal(check(rosterOf(2), "n1"), 1);
  });

  test("requires --force for a removal that reduces the number of voters", () => {
    assert.throws(() => check(rosterOf(3), "n2"), {
      code: "BADCHANGE",
      message: /3 to 1.*--force/,
    });
    assert.throws(() => check(rosterOf(4, { leaving: [1] }), "n2"), /3 to 1/);
    assert.equal(check(rosterOf(3), "n2", { force: true }), 2);
  });

  test("rejects removing the last member or losing the running majority, even with --force", () => {
    const force = true;
    assert.throws(() => check(rosterOf(1), "n1", { force }), /last member/);
    assert.throws(() => check(rosterOf(2, { leaving: [2] }), "n1", { force }), /last member/);
    assert.throws(() => check(rosterOf(2), "n1", { force, down: [2] }), /start or remove n2$/);
    assert.throws(() => check(rosterOf(4), "n1", { force, down: [3, 4] }), /n3, n4$/);
  });

  test("rejects a removal of an unknown member", () => {
    assert.throws(() => check(rosterOf(2), "x"), { code: "NOMEMBER", message: /"x".*n1, n2/ });
  });

  test("a name that two members share refers to the leaving member", () => {
    const { members, ...rest } = rosterOf(3, { leaving: [2] });
    const roster = { ...rest, members: [{ ...factsOf(9, successor), replicas: [4] }, ...members] };
    assert.equal(check(roster, "n2"), 2);
  });
});

/** Removes node 1 of four. Nodes 1 to 3 hold two partitions of 100 bytes. */
function move(spare: number, { down = [0], force = false, members = 4 } = {}): void {
  const replicas = [1, 2, 3].map((node) => {
    const held = { position: 1, bytes: 100, move: undefined, percent: undefined };
    return { ...held, node, name: `n${node}`, role: "voter", isUp: !down.includes(node) } as const;
  });
  const places = [0, 1].map((partition): PartitionPlace => ({
    partition,
    replicas,
    term: 1,
    wanted: 3,
    totals: undefined,
  }));
  const spareBytes = new Map([1, 2, 3, 4].map((node) => [node, node === 4 ? spare : 1_000]));
  const roster = rosterOf(members, { placement: "spread" });
  checkMovable(roster, { places, spareBytes }, { node: 1, force });
}

suite("cluster: checks before a member of a spread cluster is removed", () => {
  test("allows a removal if the other nodes have space for all replicas, or none must move", () => {
    assert.doesNotThrow(() => move(200, { down: [1] }));
    assert.doesNotThrow(() => move(0, { members: 3 }));
  });

  test("requires --force for a removal if the other nodes lack memory or disk space", () => {
    assert.throws(() => move(199), { code: "BADCHANGE", message: /for partition 1 .*--force/ });
    assert.doesNotThrow(() => move(0, { force: true }));
  });

  test("rejects a removal while a partition has no majority, even with --force", () =>
    assert.throws(() => move(200, { down: [1, 3], force: true }), /first start n1 or n3$/));
});

const hostsOf = (facts: NodeFacts, statuses: Parameters<typeof dialTargets>[1]) =>
  dialTargets({ roster: rosterOf(3), facts }, statuses, [factsOf(1).address, factsOf(7).address])
    .map(({ node, address }) => `${node}@${address.host}`)
    .join(" ");

suite("cluster: the addresses to dial", () => {
  test("a node without a link dials the members and the other --join addresses", () =>
    assert.equal(hostsOf(factsOf(1), []), "2@h2 3@h3 0@h7"));

  test("a node with a link also dials the member addresses that its peers report", () => {
    const linked = [3, 8].map((node) => ({ node, address: { host: "moved", port: 1 } }));
    assert.equal(hostsOf(factsOf(1), [{ linked }]), "2@h2 3@h3 3@moved");
  });

  test("a node never dials the member that it replaces", () =>
    assert.equal(hostsOf(factsOf(9, successor), [{}]), "1@h1 3@h3"));
});
