/** Derives the cluster options from the configuration: how to reach and authenticate peers. */
import { X509Certificate } from "node:crypto";
import { checkServerIdentity } from "node:tls";
import type { Logger } from "../../base/logger.ts";
import type { Address } from "../../base/network/network.ts";
import { addressText } from "../../base/network/addresses.ts";
import type { ClusterOptions } from "../../cluster/cluster-parts.ts";
import { isWildcard } from "../../cluster/joining/join.ts";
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

interface OwnAddresses {
  /** The advertised address of the client port. */
  readonly address: Address;
  /** The addresses to which the two ports are bound. */
  readonly client: Address;
  readonly http: Address | undefined;
  readonly configuredHttp: Address | "off";
  /** The node's certificate, if it uses TLS. */
  readonly certificate: string | undefined;
}

/** The HTTP address to advertise to other nodes; `undefined` if they cannot reach it. */
export function advertisedHttp(own: OwnAddresses, logger: Logger): Address | undefined {
  const { address, http } = own;
  if (http === undefined) return undefined;
  if (isWildcard(http)) return { host: address.host, port: http.port };
  if (!isLoopback(http.host) || isLoopback(address.host) || isWildcard(address))
    return { host: certifiedHost(own, http) ?? http.host, port: http.port };
  const text = "other machines cannot reach this HTTP port, which is used to exchange documents";
  logger.info({ http: addressText(http) }, text);
  return undefined;
}

/**
 * The first of the HTTP port's hosts that the certificate names, as other nodes will check. The
 * bound IP address comes first, because a name may lead elsewhere on their machines.
 */
function certifiedHost(own: OwnAddresses, http: Address): string | undefined {
  const { address, client, configuredHttp, certificate } = own;
  if (certificate === undefined || configuredHttp === "off") return undefined;
  const hosts = [http.host, configuredHttp.host];
  if (isWildcard(client) || client.host === http.host) hosts.push(address.host);
  const presented = new X509Certificate(certificate).toLegacyObject();
  return hosts.find((host) => checkServerIdentity(host, presented) === undefined);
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
