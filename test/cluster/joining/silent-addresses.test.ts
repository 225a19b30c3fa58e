/** Addresses of `--join` whose machines are off do not hold up a start. The clock is simulated. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import type { Address } from "../../../src/base/network/network.ts";
import { type Machine, type Machines, threeNodes } from "../machines.ts";

function silentAddresses(world: Machines): Address[] {
  return ["x", "y", "z"].map((host) => {
    const machine = world.machine(host);
    machine.kill("powerOff");
    return machine.address;
  });
}

/** Asserts that the node listens before a connection attempt could have timed out. */
async function startPromptly({ time }: Machines, machine: Machine, join: Address[]): Promise<void> {
  let hasTimedOut = false;
  time.after(limits.peerSilenceMaxMs, () => (hasTimedOut = true));
  await machine.start({ cluster: { join }, settleMs: 0 });
  assert.ok(!hasTimedOut, `${machine.address.host} has waited for a silent address to time out`);
}

suite("cluster: silent addresses", () => {
  test("two restarted voters form a majority while all other listed nodes are silent", async () => {
    const { world, a, b, c } = await threeNodes();
    const join = [a.address, ...silentAddresses(world), b.address, c.address];
    a.kill("powerOff");
    for (const voter of [b, c]) voter.kill();
    for (const voter of [b, c]) await startPromptly(world, voter, join);
    await world.leader();
    assert.equal(await b.get("key"), "first");
  });

  test("a new node joins through a member that is listed after silent addresses", async () => {
    const { world, a } = await threeNodes();
    await startPromptly(world, world.machine("d"), [...silentAddresses(world), a.address]);
    await world.within(1_000, () => a.node.cluster.nodes().length === 4);
  });

  test("a refusal after silent addresses stops a copied or foreign node", async () => {
    const { world, a, b } = await threeNodes();
    const cluster = { join: [...silentAddresses(world), a.address] };
    const twin = world.machine("d");
    twin.files = b.files.clone();
    await assert.rejects(twin.start({ cluster }), /refused by a:1: .* was copied/);
    const stranger = await world.machine("e").start();
    stranger.kill();
    await assert.rejects(stranger.start({ cluster }), /refused by a:1: .* another cluster/);
  });
});
