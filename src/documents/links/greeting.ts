/** How a node introduces itself on a link, and the check of the peer's version. */
import type { LinkHost, LinkRefusal } from "./link-host.ts";
import { closeCodes } from "./message-link.ts";
import { type Control, type Hello, protocolVersion } from "./wire.ts";

type Speaker = Pick<LinkHost<unknown>, "exchange" | "run" | "cluster">;

export function helloOf({ exchange, run, cluster }: Speaker, via: string): Hello {
  const { source, nodeId: node } = exchange;
  const hello = { type: "hello", version: protocolVersion, source, node, run, via } as const;
  return cluster === undefined ? hello : { ...hello, cluster: cluster.id, member: cluster.source };
}

/** Peers outside the cluster have heard of its members, so they must hear of removals too. */
export function knownOf({ exchange, cluster }: Speaker): Control {
  const known = { type: "known", sources: [...exchange.knownNodes] } as const;
  const removed = cluster?.removed() ?? [];
  return removed.length === 0 ? known : { ...known, removed };
}

export function versionRefusal({ version }: Hello): LinkRefusal | undefined {
  if (version === protocolVersion) return undefined;
  const trouble = `speaks version ${version} of the links' protocol, and this node version ${protocolVersion}`;
  return { code: closeCodes.refused, reason: `it ${trouble}`, trouble, again: "late" };
}
