/** Checks, before a recovery, whether the old members are still serving their cluster. */
import { existsSync } from "node:fs";
import { moveAsideCommand } from "../../../base/advised-commands.ts";
import { errorText, systemErrorCode, TrubaError } from "../../../base/errors.ts";
import { shellWord } from "../../../base/shell-word.ts";
import { addressText } from "../../../base/network/addresses.ts";
import { closedInHandshake } from "../../../client/resp/resp-link.ts";
import { unknownClusterId } from "../../../node/backup/salvaged-identity.ts";
import type { StoredIdentity } from "../../../node/identity/identity.ts";
import { saysTlsRequired } from "../../../protocol/matched-texts.ts";
import { CommandFailure } from "../../command-failure.ts";
import { cellText } from "../../output.ts";
import { clientOptionsOf, refusalText } from "../../connection-options.ts";
import type { NodeFlags, ConnectionFlags } from "../../connection-flags.ts";
import { openLink } from "../../node-link.ts";

export interface OldMember {
  readonly name: string;
  readonly address: string;
  /**
   * `absent` means that nothing responds, or that the server is not a member of the old cluster.
   */
  readonly state: "absent" | "not ready" | "ready";
}

/** Errors that indicate no running node. A proxy without a backend aborts the TLS handshake. */
const unreachableErrors =
  /\bE(CONNREFUSED|HOSTUNREACH|HOSTDOWN|NETUNREACH|NOTFOUND|AI_AGAIN|ADDRNOTAVAIL|TIMEDOUT|CONNRESET)\b|before secure TLS/;
/** Error codes from a node that may still be serving other clients. */
const accessErrorCodes = ["NOAUTH", "WRONGPASS", "NOPERM", "MAXCONNECTIONS", "NOTSUPPORTED"];

/**
 * Probes every old member, including this one, because the directory may be a copy of a running
 * node's. Throws CommandFailure if a member is ready, or if one may be running but cannot be
 * probed.
 */
export async function probeOldMembers(
  { clusterId, membership }: StoredIdentity,
  flags: ConnectionFlags & { readonly data: string },
): Promise<readonly OldMember[]> {
  const members = await Promise.all(
    (membership?.roster.members ?? []).map(async ({ name, address: place }) => {
      const address = addressText(place);
      return { name, address, state: await stateAt({ ...flags, address }, clusterId) };
    }),
  );
  const ready = members.find(({ state }) => state === "ready");
  if (ready === undefined) return members;
  const subject = `the member ${cellText(ready.name)} at ${ready.address} is ready`;
  // With spread placement, a node is ready if any partition has a majority. Its directory may
  // still hold the last replica of a partition that has none.
  if (membership?.roster.placement !== undefined)
    throw new CommandFailure(
      `${subject}, so some partitions are still available\nIf "truba status" shows a partition that has permanently lost its majority, stop all nodes and keep their data directories`,
    );
  const text = `${subject}, so the cluster has a majority and needs no recovery`;
  throw new CommandFailure(
    `${text}\nRestart this node. If it does not start, move its directory aside, and start it with --join ${shellWord(ready.address)}:\n  ${moveAsideCommand({ existsSync }, flags.data)}`,
  );
}

/** Asks whether a node of the cluster runs at the address. Throws CommandFailure if in doubt. */
export async function stateAt(flags: NodeFlags, clusterId: string): Promise<OldMember["state"]> {
  try {
    const client = clientOptionsOf(flags);
    const link = await openLink(client).catch((error: unknown) => {
      // A node without tokens rejects any token with ERR, and must not pass as absent.
      if (!(error instanceof TrubaError) || error.code !== "ERR") throw error;
      return openLink({ ...client, token: undefined });
    });
    link.destroy();
    if (link.heartbeatError !== undefined) throw link.heartbeatError;
    if (link.heartbeat === undefined) return "absent";
    if (![link.heartbeat.clusterId, unknownClusterId].includes(clusterId)) return "absent";
    return link.heartbeat.ready ? "ready" : "not ready";
  } catch (error) {
    if (!(error instanceof TrubaError)) throw error;
    const doubt = doubtOf(error, flags);
    if (doubt === undefined) return "absent";
    throw new CommandFailure(`an old member may still be running at ${flags.address}: ${doubt}`);
  }
}

/**
 * Explains why a node may be running although the connection failed. Silence leaves no doubt, nor
 * does an unrelated program that has taken over the port.
 */
function doubtOf({ code, message, cause }: TrubaError, flags: NodeFlags): string | undefined {
  if (accessErrorCodes.includes(code)) {
    const hint = saysTlsRequired(message) ? "\nAdd --tls, or --ca FILE" : "";
    return `${code} ${refusalText(code, message)}${hint}`;
  }
  if (cause !== undefined) {
    const reason = errorText(cause);
    if (unreachableErrors.test(`${systemErrorCode(cause)} ${reason}`)) return undefined;
    return `${reason}\nPass the --ca, --cert and --key that its clients use`;
  }
  const usesTls = flags.tls || (flags.ca ?? flags.cert) !== undefined;
  if (usesTls && message.endsWith(closedInHandshake))
    return "it closed the connection\nIt may require a client certificate; pass --cert and --key";
  return undefined;
}
