/** How commands reach a running node: plainly or by TLS, and with which token. */
import { readFileSync } from "node:fs";
import { errorText } from "../base/errors.ts";
import type { Network } from "../base/network/network.ts";
import { NodeNetwork } from "../base/network/node-network.ts";
import { NodeTlsNetwork } from "../base/network/node-tls-network.ts";
import { chainOf, type PemReading, readCertificates, readKey } from "../base/network/pem.ts";
import { shown } from "../base/shown-value.ts";
import { badUsage } from "./command-failure.ts";
import { pathArgument } from "./path-argument.ts";
import type { ReachFlags } from "./reach-flags.ts";
import { readSecret } from "./config/secret.ts";

/** The token for every command. Unlike a flag, it is hidden from other users of the machine. */
export const tokenVariable = "TRUBA_TOKEN";

/** Throws CommandFailure for a malformed secret, without showing it. */
export function tokenOf({ token }: ReachFlags): string | undefined {
  const given = token ?? (process.env[tokenVariable] || undefined);
  if (given === undefined) return undefined;
  const reading = readSecret(given);
  if ("secret" in reading) return reading.secret;
  const source = token === undefined ? tokenVariable : "--token";
  throw badUsage(`${source} ${reading.problem}`);
}

/** Uses TLS with `--tls`, `--ca` or `--cert`. Throws CommandFailure for unreadable files. */
export function networkOf({ tls, ca, cert, key }: ReachFlags): Network {
  if ((cert === undefined) !== (key === undefined)) throw badUsage("--cert and --key go together");
  if (!tls && ca === undefined && cert === undefined) return new NodeNetwork();
  const secret = pemOf("--key", key, readKey);
  const certificates = pemOf("--cert", cert, readCertificates);
  const chain =
    secret === undefined || certificates === undefined ? undefined : chainOf(certificates, secret);
  if (certificates !== undefined && chain === undefined)
    throw badUsage("--key is not the key of --cert");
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

const started = "Is a node running there? Start one with: truba serve";

/** Messages of OpenSSL and of the RESP decoder, each with a hint. */
const hints: readonly (readonly [RegExp, string])[] = [
  [
    /no reply starts with "H"/,
    "That is an HTTP port; give the node's client port, by default 8765",
  ],
  [
    /self.signed certificate|unable to (?:verify|get)|certificate.*(?:issuer|authority)/i,
    "Its certificate is of an authority that is not trusted here; --ca FILE names one that is",
  ],
  [
    /altnames|does not match certificate/i,
    "Its certificate is for other names; connect to one of them",
  ],
  [/certificate required|bad certificate/i, "The node wants a certificate: --cert and --key"],
  [/wrong version number|packet length|EPROTO/i, "What is there speaks no TLS; leave --tls out"],
  [
    /certificate has expired/i,
    "The node's certificate has expired, or a clock is wrong. Renew its files, then run on its machine, without TLS flags: truba reload --address 127.0.0.1:PORT",
  ],
];

/** For an address where nobody answered, with a hint by the system's or OpenSSL's words. */
export function silenceText(reason: string): string {
  const hint = hints.find(([words]) => words.test(reason))?.[1] ?? started;
  return `no node answers at ${reason}\n${hint}`;
}

/** For a refusal with this code: a line of its own, or nothing. */
export function refusalHint(code: string): string {
  if (code === "NOAUTH") return "\nThe node wants a token: set TRUBA_TOKEN, or give --token";
  if (code === "WRONGPASS")
    return "\nThe node does not know the token that TRUBA_TOKEN or --token gives";
  return code === "NOPERM" ? "\nThe token in TRUBA_TOKEN or --token has another role" : "";
}
