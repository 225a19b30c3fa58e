/** The sole voter is started from an old copy of its data directory (docs/inside/raft.md). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { type Machine, Machines } from "./machines.ts";

const options = { partitions: 1 };
const raftOf = ({ node }: Machine) => must(node.raftGroups[0]).raft;

async function restart(machine: Machine): Promise<void> {
  machine.kill();
  await machine.start(options);
}

async function write(machine: Machine, count: number, value: string): Promise<void> {
  for (let at = 0; at < count; at++) await machine.set("key", value);
}

/** Writes until the log is trimmed beyond `position`. */
async function trimBeyond(world: Machines, machine: Machine, position: number): Promise<void> {
  while (raftOf(machine).baseIndex <= position) {
    await write(machine, 10, "x".repeat(8_000));
    await world.time.drive(machine.node.checkpoint());
    await world.pass(100);
  }
}

/** Returns the error that stops the node within two seconds, if any. */
async function failureOf(world: Machines, machine: Machine): Promise<Error | undefined> {
  let failure: Error | undefined;
  machine.node.onFatal((error) => (failure = error));
  await world.pass(2_000);
  return failure;
}

function assertRefused(failure: Error | undefined, text: RegExp): void {
  assert.ok(failure instanceof TrubaError, "the node did not stop");
  assert.equal(failure.code, "BADCONFIG");
  assert.match(failure.message, text);
}

/** Starts a voter and a follower. Both have writes that the copied data directory lacks. */
async function twoNodes(copied: "stopped" | "running" | "before the join") {
  const world = new Machines();
  const voter = await world.machine("a").start(options);
  await voter.set("key", "in the copy");
  const early = copied === "before the join" ? undefined : await world.join("b", options);
  await world.pass(1_000);
  const copy = voter.files.clone();
  if (copied !== "running") await restart(voter);
  const follower = early ?? (await world.join("b", options));
  await write(voter, 20, "acknowledged");
  await world.pass(1_000);
  assert.equal(await follower.get("key"), "acknowledged");
  const restore = async (): Promise<void> => {
    voter.kill();
    voter.files = copy;
    await restart(voter);
  };
  return { world, voter, follower, restore };
}

/** Asserts that the follower stops, names both remedies, and leaves its log unchanged. */
async function assertFollowerStops(world: Machines, follower: Machine, end: readonly number[]) {
  const choices =
    /only voter has lost .* `truba recover --data DIR --to NEW` .* data directory aside/;
  assertRefused(await failureOf(world, follower), choices);
  assert.deepEqual(endOf(follower), end);
}

const endOf = (machine: Machine) => [raftOf(machine).lastIndex, raftOf(machine).lastTerm];

suite("cluster: the sole voter restarts from an old copy of its data directory", () => {
  for (const copied of ["stopped", "running"] as const) {
    test(`a running follower stops when the voter restarts from an old copy (copied: ${copied})`, async () => {
      const { world, follower, restore } = await twoNodes(copied);
      const end = endOf(follower);
      await restore();
      await assertFollowerStops(world, follower, end);
    });

    for (const length of ["shorter", "equal", "longer", "trimmed"] as const) {
      test(`a restarted follower detects the voter's old copy (copied: ${copied}; voter's log: ${length})`, async () => {
        const { world, voter, follower, restore } = await twoNodes(copied);
        const end = endOf(follower);
        const { lastIndex } = raftOf(follower);
        follower.kill();
        await restore();
        const goal = lastIndex + { shorter: -5, equal: 0, longer: 20, trimmed: 0 }[length];
        while (raftOf(voter).lastIndex < goal) await voter.set("key", "after the restore");
        if (length === "trimmed") {
          await trimBeyond(world, voter, lastIndex);
          await restart(voter);
        }
        await follower.start(options);
        await assertFollowerStops(world, follower, end);
        voter.kill();
        await restart(follower);
        assert.deepEqual(endOf(follower), end);
      });
    }
  }

  test("a follower detects the voter's old copy even after trimming the newer entries", async () => {
    const { world, voter, follower, restore } = await twoNodes("stopped");
    const { lastIndex } = raftOf(follower);
    await trimBeyond(world, voter, lastIndex + 50);
    await world.time.drive(follower.node.checkpoint());
    await world.within(1_000, () => raftOf(follower).baseIndex > lastIndex);
    const end = endOf(follower);
    await restore();
    await assertFollowerStops(world, follower, end);
  });

  test("a follower does not follow a voter whose data was copied before the follower joined", async () => {
    const { world, voter, follower, restore } = await twoNodes("before the join");
    const end = endOf(follower);
    await restore();
    await write(voter, 40, "after the restore");
    await world.pass(2_000);
    assert.deepEqual(endOf(follower), end);
    await assert.rejects(follower.get("key"), { code: "NOQUORUM" });
  });

  test("after ordinary restarts of the voter, a follower accepts its checkpoint", async () => {
    const { world, voter, follower } = await twoNodes("stopped");
    follower.kill();
    for (let round = 0; round < 3; round++) {
      await restart(voter);
      await trimBeyond(world, voter, raftOf(voter).lastIndex);
    }
    await voter.set("key", "later");
    await follower.start(options);
    assert.equal(await failureOf(world, follower), undefined);
    assert.equal(follower.node.peers.checkpoints.installed, 1);
    assert.equal(await follower.get("key"), "later");
  });

  test("a voter that restarts from an old copy stops if the cluster has grown to three voters", async () => {
    const { world, voter, follower, restore } = await twoNodes("stopped");
    const third = await world.join("c", options);
    await world.within(3_000, () => third.voters === "abc");
    await restore();
    assertRefused(await failureOf(world, voter), /data directory is probably an old copy/);
    for (const machine of [follower, third]) assert.equal(await machine.get("key"), "acknowledged");
    await third.set("key", "later");
  });
});
