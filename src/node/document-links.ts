/** Creates a server node's document links to configured peers and to the members of its cluster. */
import type { Environment } from "../base/environment.ts";
import { addressText } from "../base/network/addresses.ts";
import { sourceOf } from "../cluster/roster/roster.ts";
import { defaultDocument } from "../documents/document-name.ts";
import type { ClusterPeer, ClusterPeers } from "../documents/links/cluster-peers.ts";
import { Links } from "../documents/links/links.ts";
import type { PeerAddress } from "../documents/links/message-link.ts";
import type { Node } from "./node.ts";

export interface DocumentDialers {
  readonly peers: ClusterPeers["dialer"];
  readonly members: ClusterPeers["dialer"];
  /** Either all nodes of a cluster use TLS or none does. */
  readonly usesTls: boolean;
}

/** `listens` is true if the node has an HTTP port. No peer is dialed before `Links.start`. */
export function documentLinks(
  node: Node,
  { clock, random, logger }: Environment,
  { peers, listens }: { readonly peers: readonly PeerAddress[]; readonly listens: boolean },
  dialers: DocumentDialers,
): Links {
  const cluster: ClusterPeers = {
    id: node.identity.clusterId,
    source: sourceOf(node.identity),
    listens,
    removed: () => node.cluster.removedSources,
    dialer: dialers.members,
    members: () =>
      node.engine.documentRefusal === undefined ? otherMembers(node, dialers.usesTls) : [],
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
  return links;
}

function otherMembers({ cluster, database }: Node, tls: boolean): readonly ClusterPeer[] {
  return cluster.nodes().flatMap(({ isSelf, node, source, http, isUp, removal }) => {
    // On PostgreSQL an instance without an HTTP port is an application, which has no links.
    if (isSelf || (http === undefined && database !== undefined)) return [];
    const peer = http && { ...http, tls, document: defaultDocument, text: addressText(http) };
    return [{ node, source, peer, isUp, isLeaving: removal !== undefined }];
  });
}
