/** The configuration's part for other nodes: how they are reached, and how they are recognised. */
import type { Logger } from "../base/logger.ts";
import type { Address } from "../base/network.ts";
import { NodeNetwork } from "../base/node-network.ts";
import { NodeTlsNetwork, type TlsTrust } from "../base/node-tls-network.ts";
import type { TlsFiles } from "../base/node-tls.ts";
import { addressText } from "../client/addresses.ts";
import type { ClusterOptions } from "../cluster/cluster-parts.ts";
import { isWildcard } from "../cluster/join.ts";
import { Access, type TokenSettings, hashOf, isLoopback } from "../server/access.ts";
import { WebSocketDialer } from "../server/websocket/web-socket-dialer.ts";
import type { LoadedConfiguration } from "./configuration.ts";
import type { DocumentDialers } from "./document-links.ts";
import { knownAuthorities } from "./known-authorities.ts";
import type { OptionValues } from "./options.ts";
import { ownPort } from "./own-port.ts";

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
    port: ownPort(values, tls),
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

/** The dialers of document links. The cluster's secret is shown to members only. */
export function documentDialers(
  { documentPeers: peers = [] }: OptionValues,
  { peerToken: token, clusterSecret, tls }: LoadedConfiguration,
  logger: Logger,
): DocumentDialers {
  const exposed = peers.filter((peer) => !peer.tls && !isLoopback(peer.host));
  if (token !== undefined && exposed.length > 0) {
    const names = exposed.map(({ text }) => text);
    logger.warn({ peers: names }, "the token for peers crosses the network in the clear");
  }
  const trust = tls && peerTrust(tls);
  return {
    peers: new WebSocketDialer({ token, trust }),
    members: new WebSocketDialer({ token: clusterSecret ?? token, trust }),
    usesTls: tls !== undefined,
  };
}
