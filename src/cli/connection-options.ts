/** Applies the connection flags (addresses, token and TLS), and explains connection errors. */
import { readFileSync } from "node:fs";
import { errorText, TrubaError } from "../base/errors.ts";
import type { Network } from "../base/network/network.ts";
import { NodeNetwork } from "../base/network/node-network.ts";
import { NodeTlsNetwork } from "../base/network/node-tls-network.ts";
import { chainOf, type PemReading, readCertificates, readKey } from "../base/network/pem.ts";
import { namesSharedSocket } from "../base/ownership/owner-files.ts";
import { shown } from "../base/shown-value.ts";
import { SystemRandom } from "../base/system-random.ts";
import { SystemClock } from "../base/time/system-clock.ts";
import type { FailoverOptions } from "../client/resp/failover.ts";
import { saysUnknownCommand } from "../protocol/matched-texts.ts";
import { httpReplyError } from "../protocol/resp/resp-errors.ts";
import { addressesOf } from "./address.ts";
import { badUsage, CommandFailure, noConnectionExitCode } from "./command-failure.ts";
import { cellText } from "./output.ts";
import { pathArgument } from "./path-argument.ts";
import type { ConnectionFlags, NodeFlags } from "./connection-flags.ts";
import { readSecret } from "./config/secret.ts";

/**
 * The variable that holds the token. Unlike a flag, it is hidden from other users of the machine.
 */
export const tokenVariable = "TRUBA_TOKEN";

/** The options of the library's connection. Throws CommandFailure for bad flags. */
export function clientOptionsOf(flags: NodeFlags): FailoverOptions {
  const { folder } = flags;
  const world = { clock: new SystemClock({ keepsAlive: true }), random: new SystemRandom() };
  if (folder !== undefined)
    return { ...world, addresses: [folder.address], network: folder, discover: false };
  return {
    ...world,
    addresses: addressesOf(flags.address),
    network: networkOf(flags),
    token: tokenOf(flags),
  };
}

/** Throws CommandFailure for a malformed secret, without showing it. */
export function tokenOf({ token }: ConnectionFlags): string | undefined {
  const given = token ?? (process.env[tokenVariable] || undefined);
  if (given === undefined) return undefined;
  const reading = readSecret(given);
  if ("secret" in reading) return reading.secret;
  const source = token === undefined ? tokenVariable : "--token";
  throw badUsage(`${source} ${reading.problem}`);
}

/** Uses TLS with `--tls`, `--ca` or `--cert`. Throws CommandFailure for unreadable files. */
function networkOf({ tls, ca, cert, key }: ConnectionFlags): Network {
  if ((cert === undefined) !== (key === undefined))
    throw badUsage("--cert and --key must be used together");
  if (!tls && ca === undefined && cert === undefined) return new NodeNetwork();
  const secret = pemOf("--key", key, readKey);
  const certificates = pemOf("--cert", cert, readCertificates);
  const chain =
    secret === undefined || certificates === undefined ? undefined : chainOf(certificates, secret);
  if (certificates !== undefined && chain === undefined)
    throw badUsage("--key does not match the certificate in --cert");
  return new NodeTlsNetwork({
    authorities: pemOf("--ca", ca, readCertificates),
    certificate: chain,
    key: secret,
  });
}

function pemOf(
  flag: string,
  path: string | undefined,
  read: (bytes: Uint8Array) => PemReading,
): string | undefined {
  if (path === undefined) return undefined;
  const file = pathArgument(flag, path);
  let reading: PemReading;
  try {
    reading = read(readFileSync(file));
  } catch (error) {
    reading = { problem: `cannot be read: ${errorText(error)}` };
  }
  if ("pem" in reading) return reading.pem;
  throw badUsage(`${flag} ${shown(path)} ${reading.problem}`);
}

const defaultHint =
  "Is a node running there? Start one with: truba serve\nCommands that work with data also accept a data directory: -d DIR";

/** Messages of the system, of OpenSSL and of the RESP decoder, each with a hint. */
const hints: readonly (readonly [RegExp, string])[] = [
  [httpReplyError, "That is an HTTP port; use the node's client port (8765 by default)"],
  [
    /self.signed certificate|unable to (?:verify|get)|certificate.*(?:issuer|authority)/i,
    "The node's certificate is signed by an untrusted CA; pass the CA certificate with --ca FILE",
  ],
  [
    /altnames|does not match certificate/i,
    "The node's certificate does not match this host; connect with a name that it lists",
  ],
  [
    /certificate required|bad certificate/i,
    "The node requires a client certificate; pass --cert and --key",
  ],
  [/\bEMFILE\b/, "This many connections need a higher open file limit (ulimit -n)"],
  [/wrong version number|packet length|EPROTO/i, "The server does not use TLS; omit --tls"],
  [
    /certificate has expired/i,
    "The node's certificate has expired, or a clock is wrong. Renew the certificate, then run this on the node's machine without TLS flags: truba reload --address 127.0.0.1:PORT",
  ],
];

/** Converts the TrubaError of a failed or refused connection. Returns other errors unchanged. */
export function connectionFailure(error: unknown, address: string): Error {
  if (!(error instanceof TrubaError)) return error as Error;
  return new CommandFailure(connectionErrorText(error, address), noConnectionExitCode);
}

function connectionErrorText({ code, message }: TrubaError, address: string): string {
  if (code === "NOCONNECTION") {
    // The errors of a shared directory have their own advice.
    if (namesSharedSocket(message)) return `cannot reach a node at ${cellText(message)}`;
    const hint = hints.find(([words]) => words.test(message))?.[1] ?? defaultHint;
    return `cannot reach a node at ${cellText(message)}\n${hint}`;
  }
  if (code === "BADANSWER" || saysUnknownCommand(message))
    return `the server at ${address} is not a Truba node`;
  return `the node at ${address} refused the connection: ${refusalText(code, message)}`;
}

/** The reason why a node refused a connection, with a hint. */
export function refusalText(code: string, message: string): string {
  // The node's text for NOAUTH explains HELLO, which the user did not send.
  const reason = code === "NOAUTH" ? "authentication is required" : cellText(message);
  return reason + accessErrorHint(code);
}

/** A hint for an access error code, on a line of its own; empty for other codes. */
export function accessErrorHint(code: string): string {
  if (code === "NOAUTH") return "\nThe node requires a token; set TRUBA_TOKEN or pass --token";
  if (code === "WRONGPASS")
    return "\nThe node does not recognize the token in TRUBA_TOKEN or --token";
  return code === "NOPERM" ? "\nThe token in TRUBA_TOKEN or --token lacks the required role" : "";
}
