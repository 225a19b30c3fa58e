/** Spread clusters that are restored onto their members, on simulated disks and TCP. */
import assert from "node:assert/strict";
import {
  type RestoreOptions,
  type Restored,
  restoreBackup,
} from "../../../src/node/backup/restore.ts";
import type { NewMembers } from "../../../src/node/backup/restored-members.ts";
import { readinessError } from "../../../src/node/readiness.ts";
import { type Machine, Machines, dataDirectory } from "../../cluster/machines.ts";
import type { NodeSetup } from "../../support/node-builder.ts";
import { bytesOf, environmentOf, filledWorld } from "./backup-world.ts";

/** Enough keys to reach each of 12 partitions. */
export const keys = Array.from({ length: 30 }, (_, n) => `${n * 37}k`);

/** Options for a restored node: the partition count comes from disk, and replicas do not move. */
export const restoredOptions = { partitions: undefined, cluster: { rebalanceAfterMs: 3_600_000 } };

/** Returns a backup of a single node with 6 partitions, whose records {@link keys} are "old". */
export async function firstBackup(setup: NodeSetup = {}): Promise<Buffer> {
  await using world = await filledWorld({ partitions: 6, ...setup });
  for (const key of keys) await world.call("record.set", { key, value: Buffer.from("old") });
  return await bytesOf(world.node.backups.stream());
}

/** Builds a member list. `hosts` has one letter for each member. */
export function membersOf(hosts: string, name: string, label?: string): NewMembers {
  const list = hosts.split("").map((host) => ({ name: host, address: { host, port: 1 } }));
  return { list, name, label };
}

export function restoreOn(
  { time: clock, random }: Machines,
  { files }: Machine,
  options: Omit<RestoreOptions, "directory">,
): Promise<Restored> {
  files.makeDirectorySync(dataDirectory);
  const environment = environmentOf({ clock, files, random });
  return clock.drive(restoreBackup(environment, { ...options, directory: dataDirectory }));
}

/** Starts all machines, and waits until they are ready. */
export async function startAll(world: Machines): Promise<void> {
  const launched = world.all.map((machine) => machine.launch(restoredOptions));
  for (const error of await world.time.drive(Promise.all(launched))) assert.ifError(error);
  await world.within(20_000, () =>
    world.all.every(({ node }) => readinessError(node) === undefined),
  );
}

/** Returns machines with restored directories, of which none is running. */
export async function restoredMachines(
  backup: Buffer,
  hosts: string,
  options: Pick<RestoreOptions, "partitions"> = {},
): Promise<Machines> {
  const world = new Machines();
  for (const host of hosts) {
    const members = membersOf(hosts, host);
    await restoreOn(world, world.machine(host), { ...options, chunks: [backup], members });
  }
  return world;
}

export async function restoredCluster(
  ...given: Parameters<typeof restoredMachines>
): Promise<Machines> {
  const world = await restoredMachines(...given);
  await startAll(world);
  return world;
}

export async function setAll(machine: Machine, value: string): Promise<void> {
  for (const key of keys) await machine.set(key, value);
}

export async function assertAll(machine: Machine, value: string): Promise<void> {
  for (const key of keys) assert.equal(await machine.get(key), value, key);
}

/** Returns the machines that have a replica of the partition. */
export function holdersOf(world: Machines, partition: number): Machine[] {
  return world.all.filter((machine) => machine.isUp && !machine.partition(partition).isAbsent);
}
