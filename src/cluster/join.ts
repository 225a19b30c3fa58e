/**
 * The first half of a join: a node learns the cluster's settings before it makes its folder. This
 * changes nothing in the cluster. The node becomes a member later, when it listens and has a link.
 */
import { delay } from "../base/clock.ts";
import type { Environment } from "../base/environment.ts";
import { TrubaError, errorText } from "../base/errors.ts";
import { type Build, firstLevel } from "../base/feature-level.ts";
import { limits } from "../base/limits.ts";
import type { Address } from "../base/network.ts";
import { addressText } from "../client/addresses.ts";
import type { ClusterOptions } from "./cluster-parts.ts";
import { dial } from "./link.ts";
import { PeerRefusal, type Welcome, helloVersion } from "./messages.ts";

const pauseMs = 250;
/** Refusals that a later attempt may not meet. */
const passing: ReadonlySet<string> = new Set(["BUSY", "MAXCONNECTIONS"]);

/**
 * Asks the addresses of `join` in turn: for a new folder until one answers, for a `known` one once.
 * Throws TrubaError BADCONFIG when the node is refused.
 */
export async function askCluster(
  { clock, logger }: Environment,
  { join, network, secret = "", ...build }: ClusterOptions & Build,
  known: { readonly clusterId: string; readonly nodeId: number } | undefined,
): Promise<Welcome | undefined> {
  const { clusterId: cluster = "", nodeId: from = 0 } = known ?? {};
  const version = helloVersion(build, firstLevel);
  const hello = { purpose: "ask", ...version, cluster, from, run: 0, to: 0, roster: 0, secret };
  const told = new Set<string>();
  for (;;) {
    for (const address of join) {
      try {
        const { link, welcome } = await dial({ network, clock }, address, hello);
        link.close("answered");
        if (known === undefined) checkRoom(welcome);
        return welcome;
      } catch (error) {
        if (error instanceof PeerRefusal && !passing.has(error.code))
          throw refusedAt(address, error);
        const why = `${addressText(address)}: ${errorText(error)}`;
        if (!told.has(why)) logger.warn({ why }, "--join: a node does not answer yet");
        told.add(why);
      }
    }
    if (known !== undefined) return undefined;
    await delay(clock, pauseMs);
  }
}

export function refusedAt(address: Address, { message }: PeerRefusal): TrubaError {
  return new TrubaError("BADCONFIG", `refused by ${addressText(address)}: ${message}`);
}

/** An address to listen on, which no other machine can dial. */
export function isWildcard({ host }: Address): boolean {
  return host === "0.0.0.0" || host === "::";
}

function checkRoom({ roster: { members } }: Welcome): void {
  if (members.length >= limits.membersMaxCount)
    throw new PeerRefusal(
      "CLUSTER",
      `the cluster has ${members.length} members, which is the limit`,
    );
  const hidden = members.find(({ address }) => isWildcard(address));
  if (hidden === undefined) return;
  const text = `its address for other nodes is ${addressText(hidden.address)}; start it with --advertise HOST:PORT`;
  throw new PeerRefusal("NODE", text);
}
