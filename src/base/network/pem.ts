/**
 * Reads PEM certificates and keys (RFC 7468). Tolerates byte-order marks, missing line ends, chains
 * in any order and surrounding text. The blocks are rewritten, because OpenSSL silently skips
 * unreadable parts.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { errorText } from "../errors.ts";
import { readText, detectWideEncoding } from "../files/user-text.ts";

/** PEM that OpenSSL can read completely, or a problem phrased to complete "FILE …". */
export type PemReading = { readonly pem: string } | { readonly problem: string };

interface PemBlock {
  readonly label: string;
  readonly text: string;
}

const blocks = /-----BEGIN ([A-Z0-9 ]+)-----([^-]*(?:-(?!----)[^-]*)*)-----END \1-----/g;

const certificateLabels: ReadonlySet<string> = new Set([
  "CERTIFICATE",
  "X509 CERTIFICATE",
  "TRUSTED CERTIFICATE",
]);

/** Reads all certificates, in file order. */
export function readCertificates(bytes: Uint8Array): PemReading {
  const found = certificatesIn(bytes);
  return "problem" in found ? found : { pem: found.map(({ text }) => text).join("") };
}

/** Reads exactly one unencrypted private key. */
export function readKey(bytes: Uint8Array): PemReading {
  const found = blocksIn(bytes);
  if ("problem" in found) return found;
  const [key, second] = found.filter(({ label }) => label.endsWith("PRIVATE KEY"));
  if (key === undefined) return { problem: `contains no private key (found: ${labelsOf(found)})` };
  if (second !== undefined) return { problem: "contains more than one private key" };
  if (key.label.startsWith("ENCRYPTED") || key.text.includes("ENCRYPTED"))
    return {
      problem:
        "is encrypted with a passphrase, which is not supported; remove it with `openssl pkey -in FILE -out NEW-FILE`",
    };
  try {
    createPrivateKey(key.text);
  } catch (error) {
    return { problem: `contains a private key that cannot be read: ${errorText(error)}` };
  }
  return { pem: key.text };
}

/**
 * Orders a chain: the key's certificate, then each issuer in turn (RFC 8446 §4.4.2). `undefined` if
 * no certificate matches the key. Both arguments must come from this file's readers.
 */
export function chainOf(certificates: string, key: string): string | undefined {
  const secret: KeyObject = createPrivateKey(key);
  const left = [...certificates.matchAll(blocks)].map(([text]) => new X509Certificate(text));
  const chain: X509Certificate[] = [];
  let next = left.findIndex((one) => one.checkPrivateKey(secret));
  if (next < 0) return undefined;
  while (next >= 0) {
    const [one] = left.splice(next, 1);
    if (one === undefined) break;
    chain.push(one);
    next = left.findIndex((other) => one.checkIssued(other));
  }
  // The remaining certificates may form a second chain to another authority.
  return [...chain, ...left].map((one) => one.toString()).join("");
}

function certificatesIn(bytes: Uint8Array): readonly PemBlock[] | { readonly problem: string } {
  const found = blocksIn(bytes);
  if ("problem" in found) return found;
  const certificates = found.filter(({ label }) => certificateLabels.has(label));
  if (certificates.length === 0)
    return { problem: `contains no certificate (found: ${labelsOf(found)})` };
  for (const [at, { text }] of certificates.entries()) {
    try {
      // Throws if the certificate is unreadable.
      const _ = new X509Certificate(text);
    } catch (error) {
      const which =
        certificates.length === 1 ? "a certificate" : `a certificate (number ${at + 1})`;
      return { problem: `contains ${which} that cannot be read: ${errorText(error)}` };
    }
  }
  return certificates;
}

function blocksIn(bytes: Uint8Array): readonly PemBlock[] | { readonly problem: string } {
  const reading = readText(bytes);
  // Comments around certificates may be in any encoding, but UTF-16 garbles the certificate too.
  if ("problem" in reading && detectWideEncoding(bytes) === "UTF-16") return reading;
  const text = Buffer.from(bytes).toString("latin1");
  const found = [...text.matchAll(blocks)].map(([, label = "", body = ""]) => ({
    label,
    text: `-----BEGIN ${label}-----\n${body.trim()}\n-----END ${label}-----\n`,
  }));
  const begun = text.match(/-----BEGIN /g)?.length ?? 0;
  if (begun > found.length)
    return { problem: "is truncated: a BEGIN line has no matching END line" };
  if (found.length > 0) return found;
  // DER and PKCS #12 files both begin with an ASN.1 SEQUENCE tag.
  if (bytes[0] === 0x30)
    return {
      problem:
        "is in DER or PKCS #12 format; convert it to PEM with `openssl x509` or `openssl pkcs12`",
    };
  return { problem: "contains no PEM data" };
}

function labelsOf(found: readonly PemBlock[]): string {
  return [...new Set(found.map(({ label }) => label.toLowerCase()))].join(", ");
}
