/**
 * Node's default certificate authorities: the bundled ones and `NODE_EXTRA_CA_CERTS`. An explicit
 * list replaces the defaults, so a list that extends them must include them.
 */
import { readFileSync } from "node:fs";
import * as tls from "node:tls";
import { readCertificates } from "../base/network/pem.ts";

/** Returns the certificates in PEM format. */
export function knownAuthorities(): readonly string[] {
  // Node 22.15 and later list them, including those of `--use-system-ca`.
  const { getCACertificates } = tls as { getCACertificates?: () => readonly string[] };
  return getCACertificates?.() ?? [...tls.rootCertificates, ...extraAuthorities()];
}

function extraAuthorities(): readonly string[] {
  const path = process.env["NODE_EXTRA_CA_CERTS"];
  if (path === undefined || path === "") return [];
  try {
    const reading = readCertificates(readFileSync(path));
    return "pem" in reading ? [reading.pem] : [];
  } catch {
    // Node has already warned about the unreadable file.
    return [];
  }
}
