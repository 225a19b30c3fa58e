/** Raft's invariants on scripted replicas: correct histories pass, and each fault is named. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { InvariantError, RaftInvariants } from "../../simulator/raft/invariants.ts";
import { WrittenReplica, three } from "./written-replica.ts";

/** Replica 1 leads term 2; entries 1 to 4 are everywhere, 3 of them committed. */
function settled() {
  const invariants = new RaftInvariants();
  const replicas = [new WrittenReplica(1), new WrittenReplica(2), new WrittenReplica(3)] as const;
  const check = (): void => invariants.observe(replicas);
  check();
  const [first, second, third] = replicas;
  first.lead(1).hold(1, 1);
  second.follow(1, 1).hold(1, 1);
  third.follow(1, 1);
  check();
  first.commit(2);
  check();
  first.lead(2).hold(1, 1, 2, 2);
  second.follow(2, 1).hold(1, 1, 2, 2);
  third.follow(2, 1).hold(1, 1, 2, 2);
  check();
  first.commit(3);
  check();
  second.commit(3);
  check();
  return { invariants, replicas, check };
}

type World = ReturnType<typeof settled>;

function assertFinds(check: () => void, name: RegExp): void {
  assert.throws(check, (error) => error instanceof InvariantError && name.test(error.message));
}

suite("Raft invariants on correct histories (thesis figure 3.2)", () => {
  test("the checker accepts normal elections, replication and commits, also when run repeatedly", () => {
    const { check } = settled();
    for (let i = 0; i < 3; i++) check();
  });

  test("the checker allows a follower's uncommitted tail to be replaced", () => {
    const { replicas, check } = settled();
    const [, second, third] = replicas;
    replicas[0].hold(1, 1, 2, 2, 2, 2);
    check();
    third.lead(3).hold(1, 1, 2, 2, 3);
    check();
    second.follow(3, 3).hold(1, 1, 2, 2, 3);
    check();
    third.commit(5);
    check();
    replicas[0].follow(3, 3).hold(1, 1, 2, 2, 3).commit(5);
    check();
  });

  test("the checker allows a trimmed log, and a snapshot that is not yet applied", () => {
    const { replicas, check } = settled();
    const [first, , third] = replicas;
    first.baseIndex = 3;
    first.baseTerm = 2;
    first.terms = [2];
    check();
    third.baseIndex = 3;
    third.baseTerm = 2;
    third.hold();
    third.committed = 3;
    check();
    third.hold(2);
    check();
    third.applied = 3;
    check();
  });

  test("the checker allows a late leader of an old term to lack newer committed entries", () => {
    const { replicas, check } = settled();
    const [, second, third] = replicas;
    second.lead(4).hold(1, 1, 2, 2, 4);
    third.follow(4, 2).hold(1, 1, 2, 2, 4);
    check();
    second.commit(5);
    check();
    replicas[0].lead(3);
    check();
  });

  test("the checker allows a restarted replica to lose unsynced entries", () => {
    const { replicas, invariants, check } = settled();
    const third = replicas[2];
    third.terms = [1, 1, 2, 2, 2];
    check();
    invariants.replicaRestarted(3);
    third.hold(1, 1, 2, 2).follow(2, 0);
    third.term = 2;
    check();
  });

  test("the checker counts a stopped replica's last durable entries towards a quorum", () => {
    const { replicas, invariants } = settled();
    const [first, second] = replicas;
    invariants.observe([first, second]);
    first.commit(4);
    second.hold(1, 1, 2, 2);
    invariants.observe([first]);
  });

  test("the checker allows entering and leaving a joint configuration", () => {
    const { replicas, check } = settled();
    const [first] = replicas;
    first.commit(4);
    first.configure(4, { voters: [1, 4, 5], outgoing: [1, 2, 3] });
    check();
    first.terms.push(2);
    check();
    first.configure(5, { voters: [1, 4, 5] });
    check();
  });
});

/** Tests that the named invariant detects a fault planted in a stable group. */
function finds(invariant: string, title: string, plant: (world: World) => void) {
  test(`${invariant} detects ${title}`, () => {
    const world = settled();
    plant(world);
    assertFinds(world.check, new RegExp(`^${invariant} `));
  });
}

suite("Raft invariants on faulty histories", () => {
  finds("Election Safety", "two leaders of one term", ({ replicas }) => replicas[1].lead(2));
  finds("Election Safety", "two successive leaders of one term", ({ replicas, check }) => {
    replicas[0].follow(3, 2);
    replicas[1].lead(3).hold(1, 1, 2, 2, 3);
    check();
    replicas[1].follow(4, 0);
    check();
    replicas[2].lead(3);
  });
  finds("Election Safety", "a replica that follows a non-leader", ({ replicas }) =>
    replicas[2].follow(2, 2),
  );
  finds("One Vote Per Term", "a second vote in a term", ({ replicas, check }) => {
    replicas[2].follow(3, 0).vote = 2;
    check();
    replicas[2].vote = 1;
  });
  finds("Monotonic State", "a decreasing term", ({ replicas }) =>
    replicas[1].follow(1, 1).hold(1, 1, 1),
  );
  finds("Monotonic State", "a decreasing commit index", ({ replicas }) => replicas[1].commit(2));
  finds("State Ordering", "an entry applied before it is committed", ({ replicas }) => {
    replicas[1].applied = 4;
  });
  finds("State Ordering", "an entry trimmed before it is applied", ({ replicas }) => {
    const third = replicas[2];
    third.baseIndex = 3;
    third.baseTerm = 2;
    third.terms = [2];
    third.committed = 3;
  });
  finds("State Ordering", "an entry from a future term", ({ replicas }) =>
    replicas[1].hold(1, 1, 2, 2, 3),
  );
  finds("Leader Append-Only", "a leader that drops an entry", ({ replicas }) =>
    replicas[0].hold(1, 1, 2),
  );
  finds("Log Matching", "equal entries with different predecessors", ({ replicas }) =>
    replicas[2].hold(1, 2, 2, 2, 2),
  );
  finds("Log Matching", "a gap filled with entries of the next term", ({ replicas, check }) => {
    replicas[1].lead(3).hold(1, 1, 2, 2, 3);
    check();
    replicas[2].follow(3, 2).hold(1, 1, 2, 3, 3);
  });
  finds("Log Matching", "decreasing terms within a log", ({ replicas }) =>
    replicas[2].follow(5, 0).hold(1, 1, 2, 2, 5, 4),
  );
  finds("Leader Completeness", "a leader whose log is too short", ({ replicas }) =>
    replicas[2].hold(1, 1).lead(3),
  );
  finds(
    "Leader Completeness",
    "a leader whose log contradicts a committed entry",
    ({ replicas, check }) => {
      replicas[1].lead(3).hold(1, 1, 2, 2, 3);
      check();
      replicas[0].follow(3, 2).hold(1, 1, 2, 2, 3);
      check();
      replicas[1].commit(5);
      check();
      replicas[2].lead(4).hold(1, 1, 2, 2, 2);
    },
  );
  finds(
    "Committed On Quorum",
    "a leader that counts itself before its own sync",
    ({ replicas, check }) => {
      const [first, second] = replicas;
      first.terms = [1, 1, 2, 2, 2];
      second.hold(1, 1, 2, 2, 2);
      check();
      first.commit(5);
    },
  );
  finds(
    "Committed On Quorum",
    "a commit without a majority of the outgoing voters",
    ({ replicas, check }) => {
      const [first] = replicas;
      first.configure(3, { voters: [1], outgoing: [1, 2, 3] });
      first.hold(1, 1, 2, 2, 2);
      check();
      first.commit(5);
    },
  );
  finds(
    "Commit Of Own Term",
    "an old term's entry committed by counting (figure 3.7)",
    ({ replicas, check }) => {
      replicas[0].lead(3).hold(1, 1, 2, 2, 3);
      check();
      replicas[0].commit(4);
    },
  );
  finds(
    "State Machine Safety",
    "different entries committed at the same index",
    ({ replicas, check }) => {
      replicas[0].commit(4);
      check();
      replicas[2].follow(3, 0).hold(1, 1, 2, 3).commit(4);
    },
  );
  finds("State Machine Safety", "a snapshot of uncommitted entries", ({ replicas }) => {
    const third = replicas[2];
    third.baseIndex = 9;
    third.baseTerm = 2;
    third.hold().commit(9);
  });
  finds("Persistent State", "the loss of a durable entry", ({ replicas, invariants }) => {
    invariants.replicaRestarted(2);
    replicas[1].hold(1, 1, 2).commit(2);
  });
  finds(
    "Persistent State",
    "a leader that has forgotten its term",
    ({ replicas, check, invariants }) => {
      replicas[0].lead(5);
      check();
      invariants.replicaRestarted(1);
      replicas[0].follow(2, 0);
    },
  );
  finds(
    "Configuration Safety",
    "different configurations at the same index",
    ({ replicas, check }) => {
      replicas[0].configure(3, { learners: [4] });
      check();
      replicas[1].configure(3, { learners: [5] });
    },
  );
  finds("One Change At A Time", "two voters replaced in one step", ({ replicas }) => {
    replicas[0].configure(3, { voters: [1, 4, 5] });
  });
  finds(
    "One Change At A Time",
    "a joint configuration left for an unrelated one",
    ({ replicas, check }) => {
      replicas[0].configure(2, { voters: [1, 4, 5], outgoing: [1, 2, 3] });
      check();
      replicas[0].configure(3, { voters: [1, 4, 6] });
    },
  );
});

/** Makes replica 1 the leader of term 1 with these votes. Returns a function that checks that. */
function elected(votes: readonly number[], configuration = three): () => void {
  const invariants = new RaftInvariants({ seesVotes: true });
  const replicas = [1, 2, 3, 4].map((id) => new WrittenReplica(id));
  for (const replica of replicas) replica.configuration = configuration;
  invariants.observe(replicas);
  for (const replica of replicas) {
    replica.term = 1;
    if (votes.includes(replica.id)) replica.vote = 1;
  }
  invariants.observe(replicas);
  replicas[0]?.lead(1);
  return () => invariants.observe(replicas);
}

suite("Raft invariants when all votes are observed", () => {
  test("Elected By Majority detects a leader elected by a minority (thesis 3.4)", () => {
    assertFinds(elected([1]), /^Elected By Majority/);
    elected([1, 3])();
  });

  test("Elected By Majority requires both majorities of a joint configuration (thesis 4.3)", () => {
    const joint = { ...three, voters: [1, 3, 4], outgoing: [1, 2, 3] };
    assertFinds(elected([1, 4], joint), /^Elected By Majority/);
    assertFinds(elected([1, 2], joint), /^Elected By Majority/);
    elected([1, 3], joint)();
  });
});
