/** The planner's rules as tables of cases, and the balancing of entire clusters. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { evenLeaders } from "../../../src/cluster/roster/leader-balance.ts";
import { type NodeHealth, planned } from "../../../src/cluster/roster/planner.ts";
import {
  type Roster,
  targetReplicaCount,
  stayingMembers,
  targetVoterCount,
} from "../../../src/cluster/roster/roster.ts";
import { PlannedCluster, factsOf } from "./planned-cluster.ts";
import { byRound } from "../../support/round.ts";

interface Options extends Partial<Roster> {
  readonly isCalm?: boolean;
  /**
   * One word for each node: `up`, `silent`, `dead`, `lost`, `leaving`, `small`, `full`
   * or `impaired`.
   */
  readonly nodes?: string;
}

const ids = (word: string, letters: string): number[] =>
  word.split("").flatMap((letter, at) => (letters.includes(letter) ? [at + 1] : []));

/**
 * One word for each partition, with one letter for each node: `L` leader, `v` voter, `c` caught-up
 * learner, `a` arriving, `.` no replica. Draining: `d` voter, `e` learner, `x` drained. The first
 * node has replica id 1, and so on.
 */
function planOf(layout: string, { isCalm = false, nodes = "", ...changes }: Options): Roster {
  const words = layout.split(" ");
  const members = must(words[0])
    .split("")
    .map((_, at) => ({
      ...factsOf(at + 1),
      replicas: words.map((it) => (it[at] === "." ? 0 : at + 1)),
    }));
  const traitOf = (node: number): string | undefined => nodes.split(" ")[node - 1];
  const healthOf = (node: number): NodeHealth => ({
    state: (["silent", "dead", "lost"] as const).find((it) => it === traitOf(node)) ?? "up",
    spareBytes: traitOf(node) === "small" ? 99 : 100,
    isFull: traitOf(node) === "full",
    isImpaired: traitOf(node) === "impaired",
  });
  const roster: Roster = {
    version: 1,
    factor: 3,
    nextReplica: 100,
    members,
    placement: "spread",
    leaving: members.map(({ node }) => node).filter((node) => traitOf(node) === "leaving"),
    draining: words.flatMap((word, partition) =>
      ids(word, "dex").map((replica) => ({ partition, replica })),
    ),
    ...changes,
  };
  return planned(roster, {
    nodes: new Map(members.map(({ node }) => [node, healthOf(node)])),
    partitions: words.map((word) => ({
      leader: ids(word, "L")[0] ?? 0,
      voters: ids(word, "Lvd"),
      caughtUp: ids(word, "c"),
      unhealthy: ids(word, "Lvd").filter((node) => traitOf(node) === "impaired"),
      bytes: 100,
      isDrained: word.includes("x"),
    })),
    isStable: isCalm,
  });
}

/** The replicas after a plan: `o` stays, `+` is new, `-` drains. */
function layoutOf({ members, draining = [] }: Roster): string {
  const letterOf = (partition: number, replica = 0): string => {
    if (draining.some((it) => it.partition === partition && it.replica === replica)) return "-";
    return replica === 0 ? "." : replica >= 100 ? "+" : "o";
  };
  const words = must(members[0]).replicas.map((_, at) =>
    members.map(({ replicas }) => letterOf(at, replicas[at])).join(""),
  );
  return words.join(" ");
}

/** `npm run test:long` runs more seeds. */
const seedsCount = Number(process.env["SEEDS"] ?? byRound({ short: 10, long: 100 }));
const firstSeed = Number(process.env["SEED"] ?? 1);

const spreadOf = (counts: readonly number[]): number => Math.max(...counts) - Math.min(...counts);

suite("cluster: the planner's next moves", () => {
  const calm = { isCalm: true };
  const cases: [title: string, before: string, after: string, options?: Options][] = [
    ["a cluster that was never spread is left unchanged", "Lvvc", "oooo", { placement: undefined }],
    ["a missing replica goes to the node with the fewest replicas", "Lv.. Lvv.", "oo.+ ooo."],
    ["a partition gets one replica at a time", "La..", "oo.."],
    ["a node receives one replica at a time", "Lv. Lv. Lva", "oo. oo. ooo"],
    [
      "the partition with the fewest replicas is repaired first",
      "Lv. L..",
      "oo. o.+",
      { nodes: "up small" },
    ],
    [
      "a repair waits for a busy node that is below its share",
      "Lv.. L.va Lvv. Lvv.",
      "oo.. o.oo ooo. ooo.",
    ],
    [
      "a dead voter is not replaced before it counts as lost",
      "Lvv.",
      "ooo.",
      { nodes: "up up dead" },
    ],
    ["an impaired node receives no replica", "Lv..", "oo.+", { nodes: "up up impaired" }],
    [
      "a replica arriving at an impaired node is placed elsewhere",
      "Lva.",
      "oo-+",
      { nodes: "up up impaired" },
    ],
    ["a surplus is taken from the unhealthy voters", "Lvvv", "oo-o", { nodes: "up up impaired" }],
    [
      "balancing moves a partition's unhealthy voter, not a healthy one",
      "Lvv. Lvv.",
      "oo-+ ooo.",
      { ...calm, nodes: "up up impaired" },
    ],
    ["a lost voter is replaced", "Lvv.", "oo-+", { nodes: "up up lost" }],
    ["a lost voter stays if no node can replace it", "Lvv", "ooo", { nodes: "up up lost" }],
    [
      "a small or full node receives no replica",
      "Lvv...",
      "oo-..+",
      { nodes: "up up lost small full" },
    ],
    [
      "a silent or leaving node receives no replica",
      "Lv..",
      "oo..",
      { nodes: "up up silent leaving" },
    ],
    ["a leaving member's replica is replaced", "Lvv.", "ooo+", { nodes: "up up leaving" }],
    ["the only replica is never replaced", "v.", "o.", { factor: 1, nodes: "lost" }],
    [
      "a replica arriving at a dead node is placed elsewhere",
      "Lva.",
      "oo-+",
      { nodes: "up up dead" },
    ],
    [
      "a replica arriving at a full node is placed elsewhere",
      "Lva.",
      "oo-+",
      { nodes: "up up full" },
    ],
    [
      "a surplus replica is drained from the fullest node",
      "Lvvc L.vv Lvv. .Lvv",
      "oo-o o.oo ooo. .ooo",
    ],
    [
      "a surplus replica on a node that is down is drained first",
      "Lvvc",
      "o-oo",
      { nodes: "up silent" },
    ],
    ["a partition drains one replica at a time", "Lvdcc", "oo-oo"],
    ["a demoted replica is kept until it is drained", "Lvev", "oo-o"],
    ["a drained replica is removed", "Lvxv", "oo.o"],
    ["a move waits for a silent target", "Lvda", "oo-o", { nodes: "up up up silent" }],
    ["a move to a dead target is cancelled", "Lvda", "oooo", { nodes: "up up up dead" }],
    [
      "the dead target of a cancelled move is drained",
      "Lvva",
      "ooo-",
      { nodes: "up up lost dead" },
    ],
    [
      "a leaving member's drain is cancelled if the partition lacks replicas",
      "Ld.",
      "oo.",
      { nodes: "up leaving" },
    ],
    ["a drained replica stays if another has died", "Lvxv", "oooo", { nodes: "up dead" }],
    ["an imbalance of two replicas moves a follower", "Lvv. Lvv.", "o-o+ ooo.", calm],
    ["an imbalance of one replica moves nothing", "Lvv.", "ooo.", calm],
    ["rebalancing waits until the cluster is stable", "Lvv. Lvv.", "ooo. ooo."],
    [
      "rebalancing skips a node that is too small",
      "Lvv. Lvv.",
      "ooo. ooo.",
      { ...calm, nodes: "up up up small" },
    ],
    [
      "with replication factor 1 the only replica is moved",
      "L. L.",
      "-+ o.",
      { ...calm, factor: 1 },
    ],
    ["replication factor 2 keeps three replicas", "Lv.", "oo+", { factor: 2 }],
    ["full placement fills every node", "Lvv..", "ooo+.", { placement: "full" }],
    ["full placement cancels a drain", "Lvxv", "oooo", { placement: "full" }],
  ];
  for (const [title, before, after, options = {}] of cases)
    test(title, () => assert.equal(layoutOf(planOf(before, options)), after));
});

suite("cluster: the planner's leaders", () => {
  const even = "Lvv. L.vv Lv.v .Lvv";
  const leaders = [1, 3, 4, 2];
  const cases: [title: string, layout: string, leaders: string, options?: Options][] = [
    ["no leaders are assigned unless there are more nodes than replicas", "Lvv Lvv", "none"],
    ["leaders are distributed evenly among the voters", even, "3,4,1,2"],
    ["an even distribution of leaders is kept", even, "1,3,4,2", { leaders }],
    [
      "a silent node stays the leader of its partitions",
      even,
      "1,3,4,2",
      { leaders, nodes: "up up silent" },
    ],
    [
      "a dead node loses the leadership of its partitions",
      even,
      "1,1,4,2",
      { leaders, nodes: "up up dead" },
    ],
    [
      "during a move only ineligible leaders are changed",
      "Lvv. Lvdc Lv.v .Lvv",
      "1,0,4,2",
      { leaders },
    ],
  ];
  for (const [title, layout, expected, options = {}] of cases)
    test(title, () => assert.equal(planOf(layout, options).leaders?.join() ?? "none", expected));

  test("a chain of leadership transfers reaches a node that shares no partition with the busiest", () => {
    const choices = ["ab", "ab", "bc"].map((it) => ({ current: it[0], candidates: it.split("") }));
    assert.deepEqual(evenLeaders(choices), ["b", "a", "c"]);
  });
});

suite("cluster: the planner over a model of Raft", () => {
  const { nodes, partitions } = byRound({
    short: { nodes: 25, partitions: 256 },
    long: { nodes: 100, partitions: 1_024 },
  });
  test("balances replicas and leaders across many nodes to within one, with few extra moves", () => {
    const cluster = new PlannedCluster(new SeededRandom(1), { partitions, factor: 3 });
    cluster.join();
    cluster.join();
    cluster.addEmpty(nodes - 3);
    cluster.settle(200);
    assert.deepEqual(new Set(cluster.replicaCounts), new Set([30, 31]));
    assert.deepEqual(new Set(cluster.leaderCounts), new Set([10, 11]));
    const neededCount = 3 * partitions - 3 * 31;
    assert.ok(cluster.addedCount < 1.005 * neededCount, `${cluster.addedCount} moves`);
  });

  test("a cluster ends up balanced after random failures and membership changes", () => {
    for (let seed = firstSeed; seed < firstSeed + seedsCount; seed++)
      assert.doesNotThrow(() => playRandomly(new SeededRandom(seed)), `SEED=${seed} SEEDS=1`);
  });
});

function playRandomly(random: SeededRandom): void {
  const below = (bound: number): number => randomBelow(random, bound);
  const cluster = new PlannedCluster(random, { partitions: 1 + below(12), factor: 1 + below(5) });
  const change = (changes: Partial<Roster>): void => {
    cluster.roster = { ...cluster.roster, ...changes };
  };
  for (let round = 0; round < 30; round++) {
    const staying = stayingMembers(cluster.roster);
    const { node } = must(staying[below(staying.length)]);
    const event = below(12);
    if (event < 4) cluster.join();
    else if (event < 7)
      cluster.states.set(node, must((["silent", "dead", "lost"] as const)[below(3)]));
    else if (event < 9) cluster.states.clear();
    else if (event === 9) change({ factor: 1 + below(5) });
    else if (event === 10) change({ placement: below(3) === 0 ? "full" : "spread" });
    else if (staying.length > 1) change({ leaving: [...(cluster.roster.leaving ?? []), node] });
    for (let steps = below(8); steps > 0; steps--) cluster.step(70);
  }
  // Moves must also finish while nodes are down.
  cluster.settle(2_000);
  cluster.states.clear();
  cluster.settle(2_000);
  const { roster, replicaCounts, voterCounts } = cluster;
  assert.deepEqual([roster.draining ?? [], roster.leaving ?? []], [[], []]);
  assert.deepEqual(new Set(voterCounts), new Set([targetVoterCount(roster)]));
  const total = replicaCounts.reduce((sum, count) => sum + count);
  assert.equal(total, voterCounts.length * targetReplicaCount(roster));
  assert.ok(spreadOf(replicaCounts) <= 1, `replicas: ${replicaCounts.join()}`);
  if (roster.leaders !== undefined)
    assert.ok(spreadOf(cluster.leaderCounts) <= 1, `leaders: ${cluster.leaderCounts.join()}`);
}
