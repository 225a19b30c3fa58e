/** The flags that `truba restore` and `truba recover` share: the shape of the new cluster. */
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { readWhole } from "../../base/size.ts";
import { addressText } from "../../client/addresses.ts";
import type { RestoreOptions, Restored } from "../../node/backup/restore.ts";
import { type NewMembers, checkMembers } from "../../node/backup/restored-members.ts";
import { counted } from "./backup-progress.ts";
import { badUsage } from "../command-failure.ts";
import { cellText } from "../output.ts";
import { type ValueKind, address, machineName, refusalOf, whole } from "../config/value-kinds.ts";

export type ShapeFlags = Readonly<
  Partial<Record<"bump" | "partitions" | "members" | "name" | "clusterId", string>>
>;

/**
 * Only flags count: the configuration of the old cluster must not change a restore. Throws
 * CommandFailure, or TrubaError BADVALUE.
 */
export function shapeOf(
  flags: ShapeFlags,
): Pick<RestoreOptions, "bump" | "partitions" | "members"> {
  const count = whole({ min: 1, max: limits.partitionsMaxCount });
  return {
    bump: bumpOf(flags.bump),
    partitions:
      flags.partitions === undefined ? undefined : read("--partitions", flags.partitions, count),
    members: membersOf(flags),
  };
}

/** What a node of `--members` has got, and how to compare that with the others. */
export function shareText({ identity, kept }: Restored): string {
  const { name, partitions, clusterId } = identity;
  return `${cellText(name)} holds ${kept} of ${counted(partitions, "partition")} of the new cluster ${clusterId}
Repeat the command on the other members, each with its own --name. All must print this cluster id.
The cluster accepts writes once all members run, and each partition has its replicas.
`;
}

/** The flag of `truba serve` by which the other members find this one. */
export function listenText(members: NewMembers | undefined): string {
  const own = members?.list.find(({ name }) => name === members.name);
  return own === undefined ? "" : ` --listen ${addressText(own.address)}`;
}

function bumpOf(given: string | undefined): number | undefined {
  if (given === undefined) return undefined;
  const bump = readWhole(given);
  if (bump !== undefined && bump > 0) return bump;
  throw badUsage(`--bump is ${shown(given)}; it must be a whole number from 1 to 2^47`);
}

function membersOf({ members, name, clusterId }: ShapeFlags): NewMembers | undefined {
  if ((members ?? name ?? clusterId) === undefined) return undefined;
  if (members === undefined || name === undefined || clusterId === undefined)
    throw badUsage("--members, --name and --cluster-id go together; give all three, or none");
  const list = members.split(",").map((item) => {
    const at = item.lastIndexOf("=");
    if (at < 0) throw badUsage(`one of --members is ${shown(item)}; it must be NAME=HOST:PORT`);
    return {
      name: read("a name in --members", item.slice(0, at), machineName()),
      address: read("an address in --members", item.slice(at + 1), address({ portMin: 1 })),
    };
  });
  const given = {
    list,
    name: read("--name", name, machineName()),
    clusterId: read("--cluster-id", clusterId, machineName()),
  };
  checkMembers(given);
  return given;
}

function read<Value>(subject: string, given: string, kind: ValueKind<Value>): Value {
  const value = kind.parse(given);
  if (value !== undefined) return value;
  throw badUsage(`${subject} is ${shown(given)}; it ${refusalOf(kind, given)}`);
}
