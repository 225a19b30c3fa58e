/** `connect` for Node.js: the client over TCP. */
import type { TlsTrust } from "../base/network/network.ts";
import { NodeNetwork } from "../base/network/node-network.ts";
import { NodeTlsNetwork } from "../base/network/node-tls-network.ts";
import { SystemClock } from "../base/time/system-clock.ts";
import { processLabel } from "../base/process-label.ts";
import { SystemRandom } from "../base/system-random.ts";
import { addressList, parseAddress } from "../base/network/addresses.ts";
import { refuseSurplus } from "../base/surplus-arguments.ts";
import { type NamesOf, optionsOf, nameGiven } from "../client/options.ts";
import { RespChannel } from "../client/resp/resp-channel.ts";
import { clientTimeoutMs, Truba, trubaNames, type TrubaOptions } from "../client/truba.ts";
import { insertIntoInbox } from "../node/database/inbox-insert.ts";
import { consoleOf, respBackend } from "./console.ts";
import { placeOfAddress } from "./database-places.ts";

/** Options of `connect`. */
export interface ConnectOptions extends TrubaOptions {
  /** The access token, if the node requires one. */
  readonly token?: string | undefined;
  /** Enables TLS. `true` trusts the CA certificates that Node.js trusts by default. */
  readonly tls?: true | TlsTrust | undefined;
  /** The connection's name in the node's client list. Printable ASCII without spaces. */
  readonly name?: string | undefined;
  /** Whether to discover the cluster's other nodes and fail over to them. Default true. */
  readonly discover?: boolean | undefined;
}

const connectNames: NamesOf<ConnectOptions> = {
  token: true,
  tls: true,
  name: true,
  discover: true,
  ...trubaNames,
};
const trustNames: NamesOf<TlsTrust> = {
  authorities: true,
  certificate: true,
  key: true,
  serverName: true,
};

/**
 * Connects to the first node that responds. The client then discovers the other nodes of the
 * cluster, and fails over to one of them if the connection is lost.
 *
 * `addresses` is an array or a comma-separated string of HOST, HOST:PORT or [IPV6]:PORT. The
 * default port is 8765. Rejects with TrubaError NOCONNECTION (no node responded within `timeout`),
 * NOAUTH or WRONGPASS (missing or wrong token), or BADVALUE (invalid address or option).
 * @example await using db = await connect("127.0.0.1:8765");
 */
export async function connect(
  addresses: string | readonly string[],
  given?: ConnectOptions,
): Promise<Truba> {
  refuseSurplus("connect", 2, arguments);
  const options = optionsOf(given, connectNames, "connect");
  for (const name of ["token", "name"] as const) nameGiven(options[name] ?? "", name);
  const clock = new SystemClock({ keepsAlive: true });
  const random = new SystemRandom();
  const timeoutMs = clientTimeoutMs(options);
  const nodes = addressList(addresses).map(parseAddress);
  const channel = new RespChannel({
    timeoutMs,
    network: options.tls === undefined ? new NodeNetwork() : tlsNetwork(options.tls),
    clock,
    random,
    addresses: nodes,
    discover: options.discover,
    token: options.token,
    name: options.name,
    processLabel: processLabel(),
    insert: insertIntoInbox,
  });
  const mountConsole = consoleOf(respBackend(channel));
  const places = nodes.map(placeOfAddress);
  const db = new Truba(channel, { clock, random, places, mountConsole }, options);
  return Truba.reached(db, (untilMs) => channel.ready(untilMs));
}

function tlsNetwork(tls: true | TlsTrust): NodeTlsNetwork {
  return new NodeTlsNetwork(tls === true ? {} : optionsOf(tls, trustNames, "tls"));
}
