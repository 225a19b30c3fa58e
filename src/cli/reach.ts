/** How commands reach a running node: plainly or by TLS, and with which token. */
import { readFileSync } from "node:fs";
import { errorText } from "../base/errors.ts";
import type { Network } from "../base/network.ts";
import { NodeNetwork } from "../base/node-network.ts";
import { NodeTlsNetwork } from "../base/node-tls-network.ts";
import { chainOf, type PemReading, readCertificates, readKey } from "../base/pem.ts";
import { shown } from "../base/shown-value.ts";
import { badUsageExitCode, CommandFailure } from "./command-failure.ts";
import { pathArgument } from "./path-argument.ts";
import type { ReachFlags } from "./reach-flags.ts";
import { readSecret } from "./secret.ts";

/** The token for every command. Unlike a flag, it is hidden from other users of the machine. */
export const tokenVariable = "TRUBA_TOKEN";

/** Throws CommandFailure for a malformed secret, without showing it. */
export function tokenOf({ token }: ReachFlags): string | undefined {
  const given = token ?? (process.env[tokenVariable] || undefined);
  if (given === undefined) return undefined;
  const reading = readSecret(given);
  if ("secret" in reading) return reading.secret;
  const source = token === undefined ? tokenVariable : "--token";
  throw new CommandFailure(`${source} ${reading.problem}`, badUsageExitCode);
}

/** Uses TLS with `--tls`, `--ca` or `--cert`. Throws CommandFailure for unreadable files. */
export function networkOf({ tls, ca, cert, key }: ReachFlags): Network {
  if ((cert === undefined) !== (key === undefined))
    throw new CommandFailure("--cert and --key go together", badUsageExitCode);
  if (!tls && ca === undefined && cert === undefined) return new NodeNetwork();
  const secret = pemOf("--key", key, readKey);
  const certificates = pemOf("--cert", cert, readCertificates);
  const chain =
    secret === undefined || certificates === undefined ? undefined : chainOf(certificates, secret);
  if (certificates !== undefined && chain === undefined)
    throw new CommandFailure("--key is not the key of --cert", badUsageExitCode);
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
  throw new CommandFailure(`${flag} ${shown(path)} ${reading.problem}`, badUsageExitCode);
}
