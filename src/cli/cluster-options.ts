/** The configuration's part for other nodes: how they are reached, and how they are recognised. */
import type { Environment } from "../base/environment.ts";
import type { Logger } from "../base/logger.ts";
import type { Address } from "../base/network.ts";
import { NodeNetwork } from "../base/node-network.ts";
import { NodeTlsNetwork, type TlsTrust } from "../base/node-tls-network.ts";
import type { TlsFiles } from "../base/node-tls.ts";
import { addressText } from "../client/addresses.ts";
import type { ClusterOptions } from "../cluster/cluster-parts.ts";
import { isWildcard } from "../cluster/join.ts";
import { defaultDocument } from "../documents/document-name.ts";
import { type ClusterPeers, Links } from "../documents/links/links.ts";
import type { Node } from "../node/node.ts";
import { Access, type TokenSettings, hashOf, isLoopback } from "../server/access.ts";
import { documentUpgrades } from "../server/websocket/document-upgrades.ts";
import { Upgrades } from "../server/websocket/upgrades.ts";
import { WebSocketDialer } from "../server/websocket/web-socket-dialer.ts";
import type { LoadedConfiguration } from "./configuration.ts";
import { knownAuthorities } from "./known-authorities.ts";
import type { OptionValues } from "./options.ts";

export function clusterOptions(
  values: OptionValues,
  loaded: LoadedConfiguration,
  version: string,
): ClusterOptions {
  const { tls, clusterSecret } = loaded;
  const access = new Access(allTokens(loaded));
  return {
    version,
    join: values.join ?? [],
    deadAfterMs: values.deadAfter,
    network: tls === undefined ? new NodeNetwork() : new NodeTlsNetwork(peerTrust(tls)),
    secret: clusterSecret,
    admits: (secret) =>
      !access.required || access.authenticate(Buffer.from(secret))?.role === "peer",
  };
}

/** A cluster secret alone does not make tokens mandatory for clients. */
export function clientAccess(loaded: LoadedConfiguration): Access {
  return new Access(loaded.sections.tokens.length === 0 ? [] : allTokens(loaded));
}

/** The node shows peers its own certificate, and trusts its client authorities for peers too. */
function peerTrust({ certificate, key, clientAuthorities }: TlsFiles): TlsTrust {
  const authorities = clientAuthorities && [...knownAuthorities(), clientAuthorities].join("\n");
  return { authorities, certificate, key };
}

/** The HTTP port as others reach it, if they do. */
export function advertisedHttp(
  { address, http }: { readonly address: Address; readonly http: Address | undefined },
  logger: Logger,
): Address | undefined {
  if (http === undefined) return undefined;
  if (isWildcard(http)) return { host: address.host, port: http.port };
  if (!isLoopback(http.host) || isLoopback(address.host) || isWildcard(address)) return http;
  const text = "other machines cannot reach this HTTP port, over which nodes exchange documents";
  logger.info({ http: addressText(http) }, text);
  return undefined;
}

function allTokens({ sections, clusterSecret }: LoadedConfiguration): readonly TokenSettings[] {
  if (clusterSecret === undefined) return sections.tokens;
  const sha256 = hashOf(Buffer.from(clusterSecret)).toString("hex");
  return [{ name: "cluster", role: "peer", sha256 }, ...sections.tokens];
}

/** Links to configured peers and to members. Nothing is dialed before `Links.start`. */
export function documentLinks(
  node: Node,
  { clock, random, logger }: Environment,
  { documentPeers: peers = [] }: OptionValues,
  { peerToken: token, clusterSecret, tls }: LoadedConfiguration,
): { readonly links: Links; readonly upgrades: Upgrades } {
  const exposed = peers.filter((peer) => !peer.tls && !isLoopback(peer.host));
  if (token !== undefined && exposed.length > 0) {
    const names = exposed.map(({ text }) => text);
    logger.warn({ peers: names }, "the token for peers crosses the network in the clear");
  }
  const trust = tls && peerTrust(tls);
  const dialer = new WebSocketDialer({ token, trust });
  const cluster = {
    // The cluster's secret is shown to no other peer.
    dialer: new WebSocketDialer({ token: clusterSecret ?? token, trust }),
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
