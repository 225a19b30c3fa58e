/** Partition states, their warnings, and placement advice. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { movePairs } from "../../../src/cli/commands/status/status-placement.ts";
import type {
  KnownNode,
  PartitionPlace,
  Placement,
  ReplicaPlace,
} from "../../../src/cluster/cluster-view.ts";
import { placementAdvice, placementStatus } from "../../../src/server/status/placement-status.ts";

function clusterOf(nodesCount: number, replicationFactor = 3, placement: Placement = "spread") {
  const nodes = Array.from({ length: nodesCount }, (_, node): KnownNode => {
    const name = String.fromCodePoint(97 + node);
    const build = { version: "", maxLevel: 6, address: undefined, http: undefined };
    const state = { isSelf: false, isUp: true, votes: true, term: 1, lag: 0 };
    return { node, name, source: name, role: "follower", ...build, ...state };
  });
  return { placement, replicationFactor, nodes: () => nodes };
}

/**
 * Each word is a member name with optional marks: `*` leader, `?` learner, `+` arriving, `-`
 * draining, `!` down, `#` disk full.
 */
function placeOf(words: string, partition = 0, wanted = 3): PartitionPlace {
  const replicas = words.split(" ").map((word): ReplicaPlace => {
    const has = (mark: string): boolean => word.includes(mark);
    return {
      node: word.charCodeAt(0) - 97,
      name: word.charAt(0),
      role: has("*") ? "leader" : has("?") || has("+") ? "learner" : "voter",
      isUp: !has("!"),
      problem: has("!") ? "down" : has("#") ? "disk-full" : undefined,
      move: has("+") ? "arriving" : has("-") ? "draining" : undefined,
      percent: has("+") ? 40 : undefined,
      position: 1,
      bytes: 100,
    };
  });
  return { partition, term: 1, wanted, replicas, totals: undefined };
}

suite("the state of a partition", () => {
  const cases = [
    ["a* b c", 3, 3, "healthy"],
    ["a* b c- d+", 3, 3, "healthy"],
    ["a* b?", 2, 2, "healthy"],
    ["a* b c d?!", 3, 4, "healthy"],
    ["a*", 1, 1, "healthy"],
    ["a* b c!", 2, 3, "under-replicated"],
    ["a* b c-! d+", 3, 3, "under-replicated"],
    ["a* b c d e!", 5, 5, "under-replicated"],
    ["a* b c#", 3, 3, "under-replicated"],
    ["a* b! c#", 3, 3, "stalled"],
    ["a b! c!", 3, 3, "leaderless"],
    ["a*! b c", 3, 3, "leaderless"],
    ["a! b! c!", 3, 3, "unreachable"],
    ["a-! b+", 1, 1, "unreachable"],
  ] as const;
  for (const [words, factor, wanted, state] of cases)
    test(`a partition with the replicas "${words}" at factor ${factor} is ${state}`, () => {
      const { partitions } = placementStatus(clusterOf(5, factor), [placeOf(words, 0, wanted)]);
      assert.equal(partitions[0]?.state, state);
    });
});

suite("placement status", () => {
  const table = ["a* b c!", "b* a d!", "c! d! e!", "a c! d!", "a* b c-! f+"];
  const places = table.map((words, at) => placeOf(words, at));
  const status = placementStatus(clusterOf(7), places);

  test("placement warnings list the worst state first and name the members that are down", () => {
    assert.deepEqual(status.warnings, [
      "partition 2 has no reachable replica (down: c, d, e); requests for that data fail",
      "partition 3 has no leader (down: c, d); writes to that data fail",
      "partitions 0, 1, 4 have too few replicas (down: c, d); do not stop another node",
    ]);
  });

  test("placement status shows each member's share, even for a member without replicas", () => {
    const shares = status.nodes.map(({ replicas, leaders, bytes }) => [replicas, leaders, bytes]);
    assert.deepEqual(
      [shares[0], shares[1], shares[6]],
      [
        [4, 2, 400],
        [3, 1, 300],
        [0, 0, 0],
      ],
    );
  });

  test("placement status shows a move with its progress", () => {
    assert.deepEqual(movePairs(status), [["Moving", "partition 4 from c to f (40 %)"]]);
  });

  test("placement status shortens its lists when many partitions are affected", () => {
    const many = Array.from({ length: 100 }, (_, at) => placeOf("a* b c-! d+", 2 * at));
    const large = placementStatus(clusterOf(4), many);
    assert.match(large.warnings.join(), /^partitions 0, 2, 4, 6, 8, 10, 12, 14 and 92 more have/);
    assert.deepEqual(movePairs(large).slice(10), [["Moving", "90 more partitions"]]);
  });
});

suite("placement advice", () => {
  test("spread placement is suggested only when there are more nodes than replicas", () => {
    assert.match(fullAdvice(4, 2), /4 nodes .*"truba set placement spread" keeps 3 replicas/);
    assert.deepEqual(
      [fullAdvice(3, 2), fullAdvice(3, 3), fullAdvice(5, 4)],
      ["none", "none", "none"],
    );
    assert.equal(fullAdvice(4, 1), "none", "at factor 1 the followers hold the only spare data");
  });

  test("spread placement is not suggested if a node would still hold every partition", () => {
    const then = /"truba restore --partitions 16", and run "truba set placement spread" in the new/;
    for (const partitions of [1, 2]) assert.match(fullAdvice(5, 3, partitions), then);
    assert.match(fullAdvice(5, 3, 1), /^the database has one partition, so neither more nodes nor/);
    assert.match(fullAdvice(6, 3, 2), /so that adding nodes adds capacity$/);
    assert.equal(fullAdvice(3, 3, 1), "none");
  });

  test("a spread cluster of any size is told that one partition adds no capacity", () => {
    for (const nodes of [1, 3, 5])
      assert.match(spreadAdvice(nodes, 1), /^the database has one partition.* --partitions 16"$/);
  });

  test("a multiple of the partition count is suggested when a node has fewer than two replicas", () => {
    assert.deepEqual(
      [spreadAdvice(6, 4), spreadAdvice(3, 2), spreadAdvice(24, 16)],
      ["none", "none", "none"],
    );
    assert.match(spreadAdvice(7, 4), /^4 partitions are too few for 7 nodes.* --partitions 16"$/);
    assert.match(spreadAdvice(20, 12), /"truba restore --partitions 48"$/);
  });
});

function fullAdvice(nodes: number, factor: number, partitions = 4): string {
  return placementAdvice(clusterOf(nodes, factor, "full"), partitions) ?? "none";
}

function spreadAdvice(nodes: number, partitions: number): string {
  return placementAdvice(clusterOf(nodes), partitions) ?? "none";
}
