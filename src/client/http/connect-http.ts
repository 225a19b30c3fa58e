/** `connect` for browsers: the client over HTTP. */
import { BrowserClock } from "../../base/time/browser-clock.ts";
import { browserFetch, type Fetch } from "../../base/network/browser-fetch.ts";
import { BrowserRandom } from "../../base/browser-random.ts";
import { TrubaError } from "../../base/errors.ts";
import { addressList } from "../../base/network/addresses.ts";
import { processLabel } from "../../base/process-label.ts";
import { refuseSurplus } from "../../base/surplus-arguments.ts";
import { HttpChannel } from "./http-channel.ts";
import { type NamesOf, optionsOf } from "../options.ts";
import { clientTimeoutMs, Truba, trubaNames, type TrubaOptions } from "../truba.ts";

/** Options of `connect` in a browser. */
export interface HttpConnectOptions extends TrubaOptions {
  /** The access token, if the node requires one. */
  readonly token?: string | undefined;
  /** Replaces the global `fetch`. */
  readonly fetch?: Fetch | undefined;
  /** Whether to learn the other nodes of the cluster, and to fail over to them. Default true. */
  readonly discover?: boolean | undefined;
}

const connectNames: NamesOf<HttpConnectOptions> = {
  token: true,
  fetch: true,
  discover: true,
  ...trubaNames,
};

/**
 * Connects to a node over HTTP; the node must allow the page's origin. Pass several URLs as an
 * array or a comma-separated string. The client discovers the other nodes and fails over to them.
 *
 * Rejects with TrubaError NOCONNECTION (no response), NOAUTH or WRONGPASS (missing or wrong token),
 * or BADVALUE (invalid URL). A consumer keeps one connection open for its stream.
 * @example await using db = await connect("http://127.0.0.1:8080", { timeout: "10s" });
 */
export async function connect(
  urls: string | URL | readonly (string | URL)[],
  given?: HttpConnectOptions,
): Promise<Truba> {
  refuseSurplus("connect", 2, arguments);
  const options = optionsOf(given, connectNames, "connect");
  const [first, ...others] = addressList(urls);
  const clock = new BrowserClock();
  const random = new BrowserRandom();
  const timeoutMs = clientTimeoutMs(options);
  const channel = new HttpChannel({
    timeoutMs,
    fetch: options.fetch ?? browserFetch,
    clock,
    url: originOf(first),
    others: others.map(originOf),
    discover: options.discover,
    token: options.token,
    processLabel: processLabel(),
  });
  const places = [first, ...others].map(originOf);
  const db = new Truba(channel, { clock, random, places }, options);
  return Truba.reached(db, (untilMs) => channel.reach(untilMs));
}

/** Returns `https://host:port` with an optional path, without a trailing slash. */
function originOf(text: string): string {
  const known = URL.canParse(text) ? new URL(text) : undefined;
  if (known === undefined || !/^https?:$/.test(known.protocol))
    throw new TrubaError("BADVALUE", `${JSON.stringify(text)} is not an http: or https: URL`);
  return (known.origin + known.pathname).replace(/\/+$/, "");
}
