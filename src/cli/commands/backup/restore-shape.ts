/** The flags shared by `truba restore` and `truba recover` that set the new cluster's layout. */
import { limits } from "../../../base/limits.ts";
import { shown } from "../../../base/shown-value.ts";
import { readWholeNumber } from "../../../base/size.ts";
import { addressText } from "../../../base/network/addresses.ts";
import type { RestoreOptions, Restored } from "../../../node/backup/restore.ts";
import { type NewMembers, checkMembers } from "../../../node/backup/restored-members.ts";
import { badUsage } from "../../command-failure.ts";
import { cellText, counted } from "../../output.ts";
import {
  type ValueKind,
  address,
  machineName,
  invalidReason,
  wholeNumberKind,
} from "../../config/value-kinds.ts";

export type ShapeFlags = Readonly<
  Partial<Record<"bump" | "partitions" | "members" | "name" | "clusterId", string>>
>;

/**
 * Reads flags only, so that the old cluster's configuration cannot affect a restore. Throws
 * CommandFailure, or TrubaError BADVALUE.
 */
export function shapeOf(
  flags: ShapeFlags,
): Pick<RestoreOptions, "bump" | "partitions" | "members"> {
  const count = wholeNumberKind({ min: 1, max: limits.partitionsMaxCount });
  return {
    bump: bumpOf(flags.bump),
    partitions:
      flags.partitions === undefined ? undefined : read("--partitions", flags.partitions, count),
    members: membersOf(flags),
  };
}

/** Describes the partitions restored for one of `--members`, and the next steps. */
export function shareText({ identity, kept }: Restored): string {
  const { name, partitions, restoreId } = identity;
  return `${cellText(name)} holds ${kept} of ${counted(partitions, "partition")}; the restore id is ${restoreId}
Repeat the command on the other members, each with its own --name. All must print this restore id.
The members serve nothing until all of them are running, and accept writes once every partition has its replicas.
`;
}

/** The `--listen` flag that this member needs so that the others can reach it. */
export function listenText(members: NewMembers | undefined): string {
  const own = members?.list.find(({ name }) => name === members.name);
  return own === undefined ? "" : ` --listen ${addressText(own.address)}`;
}

function bumpOf(given: string | undefined): number | undefined {
  if (given === undefined) return undefined;
  const bump = readWholeNumber(given);
  if (bump !== undefined && bump > 0) return bump;
  throw badUsage(`--bump is ${shown(given)}; it must be a whole number from 1 to 2^47`);
}

function membersOf({ members, name, clusterId }: ShapeFlags): NewMembers | undefined {
  if ((members ?? name ?? clusterId) === undefined) return undefined;
  if (members === undefined || name === undefined)
    throw badUsage("--members and --name must be used together, and --cluster-id needs both");
  const list = members.split(",").map((item) => {
    const at = item.lastIndexOf("=");
    if (at < 0)
      throw badUsage(`an entry of --members is ${shown(item)}; it must be NAME=HOST:PORT`);
    return {
      name: read("a name in --members", item.slice(0, at), machineName()),
      address: read("an address in --members", item.slice(at + 1), address({ portMin: 1 })),
    };
  });
  const given = {
    list,
    name: read("--name", name, machineName()),
    label: clusterId === undefined ? undefined : read("--cluster-id", clusterId, machineName()),
  };
  checkMembers(given);
  return given;
}

function read<Value>(subject: string, given: string, kind: ValueKind<Value>): Value {
  const value = kind.parse(given);
  if (value !== undefined) return value;
  throw badUsage(`${subject} is ${shown(given)}; it ${invalidReason(kind, given)}`);
}
