/** A served node's document links: to configured peers and to the members of its cluster. */
import type { Environment } from "../base/environment.ts";
import { addressText } from "../client/addresses.ts";
import { defaultDocument } from "../documents/document-name.ts";
import { type ClusterPeers, Links } from "../documents/links/links.ts";
import type { Node } from "../node/node.ts";
import { documentUpgrades } from "../server/websocket/document-upgrades.ts";
import { Upgrades } from "../server/websocket/upgrades.ts";
import type { OptionValues } from "./options.ts";

export interface DocumentDialers {
  readonly peers: ClusterPeers["dialer"];
  readonly members: ClusterPeers["dialer"];
  /** All nodes of a cluster use TLS, or none. */
  readonly usesTls: boolean;
}

/** Nothing is dialed before `Links.start`. */
export function documentLinks(
  node: Node,
  { clock, random, logger }: Environment,
  { documentPeers: peers = [] }: OptionValues,
  dialers: DocumentDialers,
): { readonly links: Links; readonly upgrades: Upgrades } {
  const cluster = {
    dialer: dialers.members,
    members: () =>
      node.store?.documentRefusal === undefined ? otherMembers(node, dialers.usesTls) : [],
  };
  const links = new Links({
    exchange: node.documents,
    dialer: dialers.peers,
    clock,
    random,
    logger,
    peers,
    cluster,
  });
  const upgrades = new Upgrades({ routes: documentUpgrades(links), clock, logger });
  return { links, upgrades };
}

/** Those that have an HTTP port. */
function otherMembers({ cluster }: Node, tls: boolean): ReturnType<ClusterPeers["members"]> {
  return cluster.nodes().flatMap(({ isSelf, source, http }) => {
    if (isSelf || http === undefined) return [];
    const peer = { ...http, tls, document: defaultDocument, text: addressText(http) };
    return [{ source, peer }];
  });
}
