/** Raft's invariants on scripted replicas: correct histories pass, and each fault is named. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { InvariantError, RaftInvariants } from "../../simulator/raft/invariants.ts";
import { WrittenReplica, three } from "./written-replica.ts";

/** Replica 1 leads term 2; entries 1 to 4 are everywhere, 3 of them committed. */
function settled() {
  const invariants = new RaftInvariants();
  const replicas = [new WrittenReplica(1), new WrittenReplica(2), new WrittenReplica(3)] as const;
  const look = (): void => invariants.observe(replicas);
  look();
  const [first, second, third] = replicas;
  first.lead(1).hold(1, 1);
  second.follow(1, 1).hold(1, 1);
  third.follow(1, 1);
  look();
  first.commit(2);
  look();
  first.lead(2).hold(1, 1, 2, 2);
  second.follow(2, 1).hold(1, 1, 2, 2);
  third.follow(2, 1).hold(1, 1, 2, 2);
  look();
  first.commit(3);
  look();
  second.commit(3);
  look();
  return { invariants, replicas, look };
}

type World = ReturnType<typeof settled>;

function assertFinds(look: () => void, name: RegExp): void {
  assert.throws(look, (error) => error instanceof InvariantError && name.test(error.message));
}

suite("the invariants of Raft, on what is right (thesis figure 3.2)", () => {
  test("elections, replication, commitment and looking again find nothing", () => {
    const { look } = settled();
    for (let i = 0; i < 3; i++) look();
  });

  test("a follower's tail that was not committed may be replaced", () => {
    const { replicas, look } = settled();
    const [, second, third] = replicas;
    replicas[0].hold(1, 1, 2, 2, 2, 2);
    look();
    third.lead(3).hold(1, 1, 2, 2, 3);
    look();
    second.follow(3, 3).hold(1, 1, 2, 2, 3);
    look();
    third.commit(5);
    look();
    replicas[0].follow(3, 3).hold(1, 1, 2, 2, 3).commit(5);
    look();
  });

  test("a log may be trimmed, and a snapshot may replace it before its state is there", () => {
    const { replicas, look } = settled();
    const [first, , third] = replicas;
    first.baseIndex = 3;
    first.baseTerm = 2;
    first.terms = [2];
    look();
    third.baseIndex = 3;
    third.baseTerm = 2;
    third.hold();
    third.committed = 3;
    look();
    third.hold(2);
    look();
    third.applied = 3;
    look();
  });

  test("a leader of an old term, elected late, need not hold what a newer one has committed", () => {
    const { replicas, look } = settled();
    const [, second, third] = replicas;
    second.lead(4).hold(1, 1, 2, 2, 4);
    third.follow(4, 2).hold(1, 1, 2, 2, 4);
    look();
    second.commit(5);
    look();
    replicas[0].lead(3);
    look();
  });

  test("a copy may come back without what it had not synced", () => {
    const { replicas, invariants, look } = settled();
    const third = replicas[2];
    third.terms = [1, 1, 2, 2, 2];
    look();
    invariants.replicaRestarted(3);
    third.hold(1, 1, 2, 2).follow(2, 0);
    third.term = 2;
    look();
  });

  test("a copy that is down counts with what its disk held when it was seen last", () => {
    const { replicas, invariants } = settled();
    const [first, second] = replicas;
    invariants.observe([first, second]);
    first.commit(4);
    second.hold(1, 1, 2, 2);
    invariants.observe([first]);
  });

  test("a joint configuration is entered and left", () => {
    const { replicas, look } = settled();
    const [first] = replicas;
    first.commit(4);
    first.configure(4, { voters: [1, 4, 5], outgoing: [1, 2, 3] });
    look();
    first.terms.push(2);
    look();
    first.configure(5, { voters: [1, 4, 5] });
    look();
  });
});

/** Tests that the invariant finds a fault that is planted in a settled group. */
function finds(invariant: string, title: string, plant: (world: World) => void) {
  test(`${invariant}: ${title}`, () => {
    const world = settled();
    plant(world);
    assertFinds(world.look, new RegExp(`^${invariant} `));
  });
}

suite("the invariants of Raft, on what is wrong", () => {
  finds("Election Safety", "two leaders of one term", ({ replicas }) => replicas[1].lead(2));
  finds("Election Safety", "two leaders of one term, one after the other", ({ replicas, look }) => {
    replicas[0].follow(3, 2);
    replicas[1].lead(3).hold(1, 1, 2, 2, 3);
    look();
    replicas[1].follow(4, 0);
    look();
    replicas[2].lead(3);
  });
  finds("Election Safety", "a follower of somebody who does not lead", ({ replicas }) =>
    replicas[2].follow(2, 2),
  );
  finds("One Vote Per Term", "a second vote in a term", ({ replicas, look }) => {
    replicas[2].follow(3, 0).vote = 2;
    look();
    replicas[2].vote = 1;
  });
  finds("Monotonic State", "a term that goes back", ({ replicas }) =>
    replicas[1].follow(1, 1).hold(1, 1, 1),
  );
  finds("Monotonic State", "a commit index that goes back", ({ replicas }) =>
    replicas[1].commit(2),
  );
  finds("State Ordering", "applied before it is committed", ({ replicas }) => {
    replicas[1].applied = 4;
  });
  finds("State Ordering", "trimmed before it is applied", ({ replicas }) => {
    const third = replicas[2];
    third.baseIndex = 3;
    third.baseTerm = 2;
    third.terms = [2];
    third.committed = 3;
  });
  finds("State Ordering", "an entry of a term to come", ({ replicas }) =>
    replicas[1].hold(1, 1, 2, 2, 3),
  );
  finds("Leader Append-Only", "a leader that drops an entry", ({ replicas }) =>
    replicas[0].hold(1, 1, 2),
  );
  finds("Log Matching", "an entry behind another one than elsewhere", ({ replicas }) =>
    replicas[2].hold(1, 2, 2, 2, 2),
  );
  finds("Log Matching", "a gap filled with entries of the next term", ({ replicas, look }) => {
    replicas[1].lead(3).hold(1, 1, 2, 2, 3);
    look();
    replicas[2].follow(3, 2).hold(1, 1, 2, 3, 3);
  });
  finds("Log Matching", "terms that go down along a log", ({ replicas }) =>
    replicas[2].follow(5, 0).hold(1, 1, 2, 2, 5, 4),
  );
  finds("Leader Completeness", "a leader whose log is too short", ({ replicas }) =>
    replicas[2].hold(1, 1).lead(3),
  );
  finds(
    "Leader Completeness",
    "a leader with another entry where one was committed",
    ({ replicas, look }) => {
      replicas[1].lead(3).hold(1, 1, 2, 2, 3);
      look();
      replicas[0].follow(3, 2).hold(1, 1, 2, 2, 3);
      look();
      replicas[1].commit(5);
      look();
      replicas[2].lead(4).hold(1, 1, 2, 2, 2);
    },
  );
  finds(
    "Committed On Quorum",
    "a leader that counts itself before its own sync",
    ({ replicas, look }) => {
      const [first, second] = replicas;
      first.terms = [1, 1, 2, 2, 2];
      second.hold(1, 1, 2, 2, 2);
      look();
      first.commit(5);
    },
  );
  finds(
    "Committed On Quorum",
    "a majority of the new voters, none of those that go",
    ({ replicas, look }) => {
      const [first] = replicas;
      first.configure(3, { voters: [1], outgoing: [1, 2, 3] });
      first.hold(1, 1, 2, 2, 2);
      look();
      first.commit(5);
    },
  );
  finds(
    "Commit Of Own Term",
    "an entry of an earlier term, committed by counting (figure 3.7)",
    ({ replicas, look }) => {
      replicas[0].lead(3).hold(1, 1, 2, 2, 3);
      look();
      replicas[0].commit(4);
    },
  );
  finds(
    "State Machine Safety",
    "another entry committed at the same index",
    ({ replicas, look }) => {
      replicas[0].commit(4);
      look();
      replicas[2].follow(3, 0).hold(1, 1, 2, 3).commit(4);
    },
  );
  finds("State Machine Safety", "a snapshot of what was never committed", ({ replicas }) => {
    const third = replicas[2];
    third.baseIndex = 9;
    third.baseTerm = 2;
    third.hold().commit(9);
  });
  finds("Persistent State", "an entry that was on disk and is gone", ({ replicas, invariants }) => {
    invariants.replicaRestarted(2);
    replicas[1].hold(1, 1, 2).commit(2);
  });
  finds(
    "Persistent State",
    "a leader that has forgotten its term",
    ({ replicas, look, invariants }) => {
      replicas[0].lead(5);
      look();
      invariants.replicaRestarted(1);
      replicas[0].follow(2, 0);
    },
  );
  finds("Configuration Safety", "two configurations after one entry", ({ replicas, look }) => {
    replicas[0].configure(3, { learners: [4] });
    look();
    replicas[1].configure(3, { learners: [5] });
  });
  finds("One Change At A Time", "two voters replaced in one step", ({ replicas }) => {
    replicas[0].configure(3, { voters: [1, 4, 5] });
  });
  finds(
    "One Change At A Time",
    "a joint configuration that is left for a third one",
    ({ replicas, look }) => {
      replicas[0].configure(2, { voters: [1, 4, 5], outgoing: [1, 2, 3] });
      look();
      replicas[0].configure(3, { voters: [1, 4, 6] });
    },
  );
});

/** Replica 1 leads term 1 after these have voted for it; what the look at that says. */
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

suite("the invariants of Raft, where every vote is seen", () => {
  test("Elected By Majority (thesis 3.4): half of the votes are none", () => {
    assertFinds(elected([1]), /^Elected By Majority/);
    elected([1, 3])();
  });

  test("Elected By Majority (thesis 4.3): a joint configuration needs both majorities", () => {
    const joint = { ...three, voters: [1, 3, 4], outgoing: [1, 2, 3] };
    assertFinds(elected([1, 4], joint), /^Elected By Majority/);
    assertFinds(elected([1, 2], joint), /^Elected By Majority/);
    elected([1, 3], joint)();
  });
});
