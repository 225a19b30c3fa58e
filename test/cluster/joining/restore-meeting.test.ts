/** The first start of nodes that were restored with `--members`. */
import assert from "node:assert/strict";
import { before, suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { errorText } from "../../../src/base/errors.ts";
import { identityFormat, readIdentity } from "../../../src/node/identity/identity.ts";
import { readinessError } from "../../../src/node/readiness.ts";
import {
  assertAll,
  firstBackup,
  membersOf,
  restoreOn,
  restoredCluster,
  restoredMachines,
  restoredOptions,
  setAll,
} from "../../node/backup/spread-world.ts";
import { type Machine, type Machines, dataDirectory } from "../machines.ts";

suite("the first start of restored members", () => {
  let backup: Buffer;
  before(async () => (backup = await firstBackup({ replicationFactor: 3 })));

  /** Replaces the machine with one that has the same address and a newly restored directory. */
  async function restoreAgain(world: Machines, old: Machine, name = old.address.host) {
    old.kill();
    world.all.splice(world.all.indexOf(old), 1);
    const machine = world.machine(old.address.host);
    await restoreOn(world, machine, { chunks: [backup], members: membersOf("abc", name) });
    return machine;
  }

  /** Lets one node form the cluster with the others, which are killed before they learn of it. */
  async function formedBy(at: number): Promise<Machines> {
    const world = await restoredMachines(backup, "abc");
    const first = must(world.all[at]);
    for (const machine of world.others(first)) void machine.launch(restoredOptions);
    await world.pass(50);
    void first.launch(restoredOptions);
    await world.within(100, () => first.isUp);
    for (const machine of world.others(first)) {
      assert.equal(machine.isUp, false);
      machine.kill();
    }
    await world.pass(1_000);
    return world;
  }

  test("the members lock old versions out of their directories once they have met", async () => {
    await using world = await restoredCluster(backup, "abc");
    for (const { files } of world.all)
      assert.equal(readIdentity(files, `${dataDirectory}/node.json`).format, identityFormat);
  });

  test("P1: a member that was restored again neither opens nor votes, and is refused", async () => {
    await using world = await restoredCluster(backup, "abc");
    const [old, b, c] = three(world);
    await c.stop();
    await world.pass(3_000);
    await setAll(b, "acknowledged");
    b.kill();
    const a = await restoreAgain(world, old);
    const start = a.launch(restoredOptions);
    await world.pass(5_000);
    assert.equal(a.isUp, false);
    await c.startAgain();
    assert.match(
      errorText(await world.time.drive(start)),
      /c at c:1 already runs in a cluster that was formed without it.* empty data directory and --join c:1/,
    );
    await b.startAgain();
    await world.pass(3_000);
    await assertAll(c, "acknowledged");
  });

  test("two restores with the same input share no cluster id, node id or source", async () => {
    await using world = await restoredCluster(backup, "abc");
    const idsOf = () => [
      ...new Set(world.all.map(({ node }) => node.identity.clusterId)),
      ...world.all.flatMap(({ node: { identity } }) => [identity.nodeId, identity.source]),
    ];
    const first = idsOf();
    for (const machine of three(world)) await restoreAgain(world, machine);
    for (const machine of world.all) void machine.launch(restoredOptions);
    await allReady(world);
    assert.deepEqual([first.length, new Set([...first, ...idsOf()]).size], [7, 14]);
  });

  test("members that were killed while waiting join the one that formed the cluster", async () => {
    await using world = await formedBy(1);
    const [a, b, c] = three(world);
    await b.restart("kill");
    // One running member is enough, although the only replica of partition 0 is on a.
    void c.launch(restoredOptions);
    await world.within(10_000, () => c.isUp);
    void a.launch(restoredOptions);
    await allReady(world);
    await assertAll(c, "old");
  });

  test("a member that is restored again while its cluster is forming asks for a new restore of all", async () => {
    await using world = await formedBy(0);
    const b = await restoreAgain(world, three(world)[1]);
    const error = await world.time.drive(b.launch(restoredOptions));
    assert.match(errorText(error), /stop all members, and restore all of them again/);
  });

  test("a copy of a member's directory from before its first start is refused", async () => {
    await using world = await restoredMachines(backup, "abc");
    const [a] = three(world);
    const path = `${dataDirectory}/node.json`;
    const waiting = Buffer.alloc(4_096);
    const bytes = a.files.openSync(path, "read").readSync(waiting, 0);
    for (const machine of world.all) void machine.launch(restoredOptions);
    await allReady(world);
    await a.stop();
    a.files.unlinkSync(path);
    a.files.openSync(path, "create").writeSync(waiting.subarray(0, bytes), 0);
    assert.match(errorText(await world.time.drive(a.launch(restoredOptions))), /formed without it/);
  });

  test("members wait while two of them have one name, and form once that is corrected", async () => {
    await using world = await restoredMachines(backup, "abc");
    const twin = await restoreAgain(world, three(world)[2], "b");
    for (const machine of world.all) void machine.launch(restoredOptions);
    await world.pass(2_000);
    assert.ok(world.all.every(({ isUp }) => !isUp));
    void (await restoreAgain(world, twin)).launch(restoredOptions);
    await allReady(world);
  });

  test("a change of the first roster keeps its members", async () => {
    await using world = await restoredMachines(backup, "abc");
    const [a, b, c] = three(world);
    for (const machine of [b, c]) void machine.launch(restoredOptions);
    await world.pass(50);
    // A slow disk delays the second roster.
    a.syncMs = 30;
    void a.launch(restoredOptions);
    await world.within(2_000, () => a.isUp && a.partition().serves);
    assert.equal(a.partition().stack.members.version, 1);
    await world.time.drive(a.node.cluster.setReplicationFactor(1));
    await allReady(world);
    assert.equal(c.node.cluster.nodes().length, 3);
  });

  test("a member without an address that the others can dial is refused", async () => {
    await using world = await restoredMachines(backup, "abc");
    await assert.rejects(three(world)[0].start(restoredOptions), {
      code: "BADCONFIG",
      message: /look for this node at a:1; pass that address with --listen or --advertise/,
    });
  });
});

function three({ all }: Machines): [Machine, Machine, Machine] {
  return [must(all[0]), must(all[1]), must(all[2])];
}

function allReady(world: Machines): Promise<void> {
  return world.within(20_000, () =>
    world.all.every((machine) => machine.isUp && readinessError(machine.node) === undefined),
  );
}
