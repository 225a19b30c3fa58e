/** A server's document links: configured peers, cluster members and incoming connections. */
import type { Environment } from "../base/environment.ts";
import type { TlsFiles } from "../base/node-tls.ts";
import { defaultDocument } from "../documents/document-name.ts";
import { type ClusterPeers, Links } from "../documents/links/links.ts";
import type { Node } from "../node/node.ts";
import { documentUpgrades } from "../server/websocket/document-upgrades.ts";
import { Upgrades } from "../server/websocket/upgrades.ts";
import { WebSocketDialer } from "../server/websocket/web-socket-dialer.ts";
import { addressText, isLoopback } from "./address.ts";
import { peerTrust } from "./cluster-options.ts";
import type { Configuration } from "./options.ts";

export interface DocumentLinksParts {
  readonly node: Node;
  readonly environment: Environment;
  readonly peers: Configuration["documentPeers"];
  /** The secret that peers are shown. */
  readonly token: string | undefined;
  /** Shown to members of the cluster, and to no other peer. */
  readonly clusterSecret?: string | undefined;
  readonly tls: TlsFiles | undefined;
}

/** Nothing is dialed before `Links.start`. */
export function documentLinks(parts: DocumentLinksParts): {
  readonly links: Links;
  readonly upgrades: Upgrades;
} {
  const { node, environment, peers = [], token, tls } = parts;
  const { clock, random, logger } = environment;
  const exposed = peers.filter((peer) => !peer.tls && !isLoopback(peer.host));
  if (token !== undefined && exposed.length > 0) {
    const names = exposed.map(({ text }) => text);
    logger.warn({ peers: names }, "the token for peers crosses the network in the clear");
  }
  const trust = tls && peerTrust(tls);
  const dialer = new WebSocketDialer({ token, trust });
  const cluster = {
    dialer: new WebSocketDialer({ token: parts.clusterSecret ?? token, trust }),
    members: () =>
      node.store?.documentRefusal === undefined ? otherMembers(node, tls !== undefined) : [],
  };
  const links = new Links({
    exchange: node.documents,
    dialer,
    clock,
    random,
    logger,
    peers,
    cluster,
  });
  const upgrades = new Upgrades({ routes: documentUpgrades(links), clock, logger });
  return { links, upgrades };
}

/** Those that have an HTTP port. All nodes of a cluster speak TLS, or none. */
function otherMembers({ cluster }: Node, tls: boolean): ReturnType<ClusterPeers["members"]> {
  return cluster.nodes().flatMap(({ isSelf, name, http }) => {
    if (isSelf || http === undefined) return [];
    const peer = { ...http, tls, document: defaultDocument, text: addressText(http) };
    return [{ source: name, peer }];
  });
}
