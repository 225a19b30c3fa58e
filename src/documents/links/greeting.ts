/** Builds the messages that introduce a node on a link, and checks the peer's protocol version. */
import type { LinkHost, LinkRefusal } from "./link-host.ts";
import { closeCodes } from "./message-link.ts";
import { type Control, type Hello, protocolVersion } from "./wire.ts";

type Speaker = Pick<LinkHost<unknown>, "exchange" | "incarnation" | "cluster">;

export function helloOf({ exchange, incarnation, cluster }: Speaker, via: string): Hello {
  const { source, nodeId: node } = exchange;
  const hello = {
    type: "hello",
    version: protocolVersion,
    source,
    node,
    run: incarnation,
    via,
  } as const;
  return cluster === undefined ? hello : { ...hello, cluster: cluster.id, member: cluster.source };
}

/** Peers outside the cluster know its members, so they must also learn of removals. */
export function knownOf({ exchange, cluster }: Speaker): Control {
  const known = { type: "known", sources: [...exchange.knownNodes] } as const;
  const removed = cluster?.removed() ?? [];
  return removed.length === 0 ? known : { ...known, removed };
}

export function versionRefusal({ version }: Hello): LinkRefusal | undefined {
  if (version === protocolVersion) return undefined;
  const reason = `the peer uses link protocol version ${version}, but this node uses version ${protocolVersion}`;
  return { code: closeCodes.refused, reason, trouble: reason, again: "late" };
}
