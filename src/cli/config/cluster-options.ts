/** The configuration's part for other nodes: how they are reached, and how they are recognised. */
import type { Logger } from "../../base/logger.ts";
import type { Address } from "../../base/network/network.ts";
import { addressText } from "../../client/addresses.ts";
import type { ClusterOptions } from "../../cluster/cluster-parts.ts";
import { isWildcard } from "../../cluster/join.ts";
import { isLoopback } from "../../server/access.ts";
import type { NodeCredentials } from "../node-credentials.ts";
import type { OptionValues } from "./options.ts";
import { ownPort } from "../own-port.ts";

export function clusterOptions(
  values: OptionValues,
  credentials: NodeCredentials,
  version: string,
): ClusterOptions {
  return {
    version,
    join: values.join ?? [],
    deadAfterMs: values.deadAfter,
    rebuildAfterMs: values.rebuildAfter,
    rebalanceAfterMs: values.rebalanceAfter,
    network: credentials.network,
    port: ownPort(values, credentials.loaded.tls),
    // Read at each dial, because a reload may change it.
    get secret() {
      return credentials.loaded.clusterSecrets[0];
    },
    admits: (secret) => credentials.admitsPeer(secret),
  };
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

/** Warns of document peers that get this node's token without TLS. */
export function warnOfPlainPeers(
  { documentPeers: peers = [] }: OptionValues,
  { loaded }: NodeCredentials,
  logger: Logger,
): void {
  const exposed = peers.filter((peer) => !peer.tls && !isLoopback(peer.host));
  if (loaded.peerToken === undefined || exposed.length === 0) return;
  const names = exposed.map(({ text }) => text);
  logger.warn({ peers: names }, "the token for peers crosses the network in the clear");
}
