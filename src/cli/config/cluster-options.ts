/** Derives the cluster options from the configuration: how to reach and authenticate peers. */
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
  own: Pick<ClusterOptions, "version" | "showWaiting">,
): ClusterOptions {
  return {
    ...own,
    join: values.join ?? [],
    deadAfterMs: values.deadAfter,
    rebuildAfterMs: values.rebuildAfter,
    rebalanceAfterMs: values.rebalanceAfter,
    network: credentials.network,
    port: ownPort(values, credentials.loaded.tls),
    // Read for each new connection, because a reload may change it.
    get secret() {
      return credentials.loaded.clusterSecrets[0];
    },
    admits: (secret) => credentials.admitsPeer(secret),
  };
}

/** The HTTP address to advertise to other nodes; `undefined` if they cannot reach it. */
export function advertisedHttp(
  { address, http }: { readonly address: Address; readonly http: Address | undefined },
  logger: Logger,
): Address | undefined {
  if (http === undefined) return undefined;
  if (isWildcard(http)) return { host: address.host, port: http.port };
  if (!isLoopback(http.host) || isLoopback(address.host) || isWildcard(address)) return http;
  const text = "other machines cannot reach this HTTP port, which is used to exchange documents";
  logger.info({ http: addressText(http) }, text);
  return undefined;
}

/** Warns if the token would be sent to a document peer without TLS. */
export function warnOfPlainPeers(
  { documentPeers: peers = [] }: OptionValues,
  { loaded }: NodeCredentials,
  logger: Logger,
): void {
  const exposed = peers.filter((peer) => !peer.tls && !isLoopback(peer.host));
  if (loaded.peerToken === undefined || exposed.length === 0) return;
  const names = exposed.map(({ text }) => text);
  logger.warn({ peers: names }, "the document peer token is sent unencrypted");
}
