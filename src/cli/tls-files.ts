/** Reads and tests certificates and keys, to report their problems with all others at startup. */
import { X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { errorText } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { type TlsFiles, tlsOptions } from "../base/node-tls.ts";
import { chainOf, type PemReading, readCertificates, readKey } from "../base/pem.ts";
import type { ConfigurationFiles } from "./configuration-file.ts";
import type { ConfigurationProblem } from "./configuration-problem.ts";

/** A path, and where the configuration names it. */
export interface NamedFile {
  readonly path: string;
  readonly source: string;
}

interface Named {
  readonly certificate: NamedFile;
  readonly key: NamedFile;
  readonly clientAuthorities: NamedFile | undefined;
}

/** Reads and tries the files; `undefined` if `problems` got something. Never throws. */
export function readTlsFiles(
  files: ConfigurationFiles,
  named: Named,
  problems: ConfigurationProblem[],
): TlsFiles | undefined {
  const before = problems.length;
  const { clientAuthorities: authorities } = named;
  const certificates = readPem(files, named.certificate, readCertificates, problems);
  const key = readPem(files, named.key, readKey, problems);
  const clientAuthorities = authorities && readPem(files, authorities, readCertificates, problems);
  if (problems.length > before) return undefined;
  const { path, source } = named.key;
  const certificate = chainOf(certificates, key);
  if (certificate === undefined) {
    const text = `${path} is no key for ${named.certificate.path}`;
    problems.push({ source, text });
    return undefined;
  }
  const found: TlsFiles = { certificate, key, clientAuthorities };
  try {
    createSecureContext(tlsOptions(found));
  } catch (error) {
    const text = `${path} cannot be used with ${named.certificate.path}: ${errorText(error)}`;
    problems.push({ source, text });
    return undefined;
  }
  return found;
}

/** When the first certificate of a PEM text ends. */
export function endOfCertificate(pem: string): Date {
  return new Date(new X509Certificate(pem).validTo);
}

/** Empty if `problems` got something. */
export function readPem(
  files: ConfigurationFiles,
  file: NamedFile,
  read: (bytes: Uint8Array) => PemReading,
  problems: ConfigurationProblem[],
): string {
  const refuse = (text: string): string => {
    problems.push({ source: file.source, text: `${file.path} ${text}` });
    return "";
  };
  let bytes: Uint8Array | undefined;
  try {
    bytes = files.read(file.path);
  } catch (error) {
    return refuse(`cannot be read: ${errorText(error)}`);
  }
  if (bytes === undefined) return refuse("does not exist");
  if (bytes.length > limits.certificateMaxBytes) {
    const max = limits.certificateMaxBytes.toLocaleString("en-US");
    return refuse(`has ${bytes.length.toLocaleString("en-US")} bytes; at most ${max} are read`);
  }
  const reading = read(bytes);
  return "pem" in reading ? reading.pem : refuse(reading.problem);
}
