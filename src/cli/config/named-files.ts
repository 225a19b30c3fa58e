/** Reads the files that a configuration names. Problems never show a file's content. */
import { X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { errorText } from "../../base/errors.ts";
import { readText } from "../../base/files/user-text.ts";
import { limits } from "../../base/limits.ts";
import { type TlsFiles, tlsOptions } from "../../base/network/node-tls.ts";
import { chainOf, readCertificates, readKey } from "../../base/network/pem.ts";
import type { ConfigurationFiles } from "./configuration-file.ts";
import type { ConfigurationProblem } from "./configuration-problem.ts";
import { readSecret, tokenPrefix } from "./secret.ts";
import type { Variables } from "./variables.ts";

/** A path, and where the configuration names it. */
export interface NamedFile {
  readonly path: string;
  readonly source: string;
  /** The path before variable substitution, if any. Messages show this instead of `path`. */
  readonly written?: string | undefined;
}

type Reading<Value> = Value | { readonly problem: string };

const pastedToken = new RegExp(`^${tokenPrefix}[\\w-]{43}$`);

/** Methods never throw. They return `undefined` if no file is given or they record a problem. */
export class NamedFiles {
  readonly problems: ConfigurationProblem[];
  readonly variables: Variables;
  readonly #files: ConfigurationFiles;

  constructor(files: ConfigurationFiles, problems: ConfigurationProblem[], variables: Variables) {
    this.variables = variables;
    this.#files = files;
    this.problems = problems;
  }

  text(file: NamedFile | undefined): string | undefined {
    return this.#read(file, readText)?.text;
  }

  secret(file: NamedFile | undefined, read = readSecret): string | undefined {
    if (file !== undefined && pastedToken.test(file.path)) {
      const text =
        "is set to a token instead of a path; it must name a file that contains the secret";
      this.problems.push({ source: file.source, text });
      return undefined;
    }
    return this.#read(file, (bytes) => {
      const reading = readText(bytes);
      if ("problem" in reading) return reading;
      if (!/^\$\{\w+\}$/.test(reading.text.trim())) return read(reading.text);
      return {
        problem: "contains a variable, which is not substituted here; it must contain the secret",
      };
    })?.secret;
  }

  pem(file: NamedFile | undefined, read = readCertificates): string | undefined {
    return this.#read(file, (bytes) => {
      if (bytes.length <= limits.certificateMaxBytes) return read(bytes);
      const max = limits.certificateMaxBytes.toLocaleString("en-US");
      return {
        problem: `is ${bytes.length.toLocaleString("en-US")} bytes; the limit is ${max}`,
      };
    })?.pem;
  }

  /** Loads the TLS files and test-builds a context, so that errors are reported with all others. */
  tls(named: { certificate: NamedFile; key: NamedFile }, ca?: NamedFile): TlsFiles | undefined {
    const before = this.problems.length;
    const certificates = this.pem(named.certificate) ?? "";
    const key = this.pem(named.key, readKey) ?? "";
    const clientAuthorities = this.pem(ca);
    if (this.problems.length > before) return undefined;
    const { path } = named.certificate;
    const certificate = chainOf(certificates, key);
    if (certificate === undefined)
      return this.refuse(named.key, `is not the private key for ${path}`);
    try {
      const found = { certificate, key, clientAuthorities };
      createSecureContext(tlsOptions(found));
      return found;
    } catch (error) {
      return this.refuse(named.key, `cannot be used with ${path}: ${errorText(error)}`);
    }
  }

  refuse({ path, source, written = path }: NamedFile, text: string): undefined {
    this.problems.push({ source, text: `${written} ${text.split(`'${path}'`).join(written)}` });
  }

  #read<Value extends object>(
    file: NamedFile | undefined,
    read: (bytes: Uint8Array) => Reading<Value>,
  ): Value | undefined {
    if (file === undefined) return undefined;
    try {
      const bytes = this.#files.read(file.path);
      const reading = bytes === undefined ? { problem: "does not exist" } : read(bytes);
      return "problem" in reading ? this.refuse(file, reading.problem) : reading;
    } catch (error) {
      return this.refuse(file, `cannot be read: ${errorText(error)}`);
    }
  }
}

/** The expiry time of the first certificate in a PEM text. */
export function certificateExpiry(pem: string): Date {
  return new Date(new X509Certificate(pem).validTo);
}
