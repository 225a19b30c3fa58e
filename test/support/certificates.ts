/**
 * Certificates made by openssl: a trusted authority, an untrusted one, and some that they signed.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import tls from "node:tls";

/** The reason to skip tests that need certificates, or false. */
export const noOpenssl: string | false =
  spawnSync("openssl", ["version"]).status === 0 ? false : "not installed: openssl";

/** A certificate with its key, as files and as PEM. */
export interface Issued {
  readonly certificateFile: string;
  readonly keyFile: string;
  readonly certificate: string;
  readonly key: string;
}

const curve = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"];

/** `using` removes the files at the end of the block. */
export class Certificates implements Disposable {
  readonly directory = mkdtempSync(join(tmpdir(), "truba-certificates-"));
  readonly authority = this.#authority("authority");
  /** An authority whose certificates must not be trusted. */
  readonly stranger = this.#authority("stranger");
  /** For `localhost` and 127.0.0.1. */
  readonly server = this.#signed("server", this.authority);
  readonly client = this.#signed("client", this.authority);
  readonly strangeClient = this.#signed("strange-client", this.stranger);

  /** As {@link server}, but it expired yesterday. */
  expired(): Issued {
    return this.#signed("expired", this.authority, -1);
  }

  /** A server's certificate with these alternative names, such as `DNS:a.example,IP:10.0.0.5`. */
  naming(names: string): Issued {
    return this.#signed(names.replaceAll(/\W/g, "-"), this.authority, 2, names);
  }

  /** Writes a file with this text into the certificates' directory. */
  file(name: string, text: string): string {
    const path = join(this.directory, name);
    writeFileSync(path, text);
    return path;
  }

  [Symbol.dispose](): void {
    rmSync(this.directory, { recursive: true, force: true });
  }

  #authority(name: string): Issued {
    const { certificateFile, keyFile } = this.#paths(name);
    openssl(
      ["req", "-x509", ...curve, "-days", "2", "-subj", `/CN=${name}`],
      ["-keyout", keyFile, "-out", certificateFile],
    );
    return this.#issued(name);
  }

  #signed(name: string, authority: Issued, days = 2, names = "DNS:localhost,IP:127.0.0.1"): Issued {
    const { certificateFile, keyFile } = this.#paths(name);
    const request = join(this.directory, `${name}.csr`);
    const extensions = this.file(
      `${name}.ext`,
      `subjectAltName=${names}\nbasicConstraints=CA:FALSE\n`,
    );
    openssl(
      ["req", "-new", ...curve, "-subj", `/CN=${name}`],
      ["-keyout", keyFile, "-out", request],
    );
    openssl(
      [
        "x509",
        "-req",
        "-in",
        request,
        "-days",
        `${days}`,
        "-extfile",
        extensions,
        "-CAcreateserial",
      ],
      ["-CA", authority.certificateFile, "-CAkey", authority.keyFile, "-out", certificateFile],
    );
    return this.#issued(name);
  }

  #paths(name: string): { certificateFile: string; keyFile: string } {
    const path = (end: string): string => join(this.directory, `${name}.${end}`);
    return { certificateFile: path("crt"), keyFile: path("key") };
  }

  #issued(name: string): Issued {
    const { certificateFile, keyFile } = this.#paths(name);
    const certificate = readFileSync(certificateFile, "latin1");
    return { certificateFile, keyFile, certificate, key: readFileSync(keyFile, "latin1") };
  }
}

/** Counts the TLS contexts that are built during a test, including those of `tls.connect`. */
export function countTlsContexts(t: TestContext): () => number {
  const { mock } = t.mock.method(tls, "createSecureContext");
  syncBuiltinESMExports();
  t.after(() => {
    mock.restore();
    syncBuiltinESMExports();
  });
  return () => mock.callCount();
}

function openssl(...args: readonly (readonly string[])[]): void {
  execFileSync("openssl", args.flat(), { stdio: "pipe" });
}
