/** A served node's document links: to configured peers and to the members of its cluster. */
import type { Environment } from "../base/environment.ts";
import { addressText } from "../client/addresses.ts";
import { sourceOf } from "../cluster/roster.ts";
import { defaultDocument } from "../documents/document-name.ts";
import type { ClusterPeer, ClusterPeers } from "../documents/links/cluster-peers.ts";
import { Links } from "../documents/links/links.ts";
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
  { documentPeers: peers = [], http }: OptionValues,
  dialers: DocumentDialers,
): { readonly links: Links; readonly upgrades: Upgrades } {
  const cluster: ClusterPeers = {
    id: node.identity.clusterId,
    source: sourceOf(node.identity),
    listens: http !== "off",
    removed: () => node.cluster.removedSources,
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
  node.peers.own.documents = links;
  const upgrades = new Upgrades({ routes: documentUpgrades(links), clock, logger });
  return { links, upgrades };
}

function otherMembers({ cluster, store }: Node, tls: boolean): readonly ClusterPeer[] {
  return cluster.nodes().flatMap(({ isSelf, node, source, http, isUp, removal }) => {
    // On PostgreSQL an instance without an HTTP port is an application, which has no links.
    if (isSelf || (http === undefined && store !== undefined)) return [];
    const peer = http && { ...http, tls, document: defaultDocument, text: addressText(http) };
    return [{ node, source, peer, isUp, isLeaving: removal !== undefined }];
  });
}
