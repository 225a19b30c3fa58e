/** The certificate authorities that are trusted in addition to the configured ones. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { suite, test } from "node:test";
import { Certificates, noOpenssl } from "../support/certificates.ts";

// @inputs src/cli/known-authorities.ts

suite("certificate authorities that Node.js trusts by default", { skip: noOpenssl }, () => {
  test("the default authorities are the bundled ones plus NODE_EXTRA_CA_CERTS", () => {
    using made = new Certificates();
    const module = new URL("../../src/cli/known-authorities.ts", import.meta.url).href;
    const program = `
      const { knownAuthorities } = await import(${JSON.stringify(module)});
      const { X509Certificate } = await import("node:crypto");
      const names = knownAuthorities().map((pem) => new X509Certificate(pem).subject);
      console.log(names.length > 100, names.includes("CN=authority"));`;
    const run = (extra: Record<string, string>): string =>
      execFileSync(
        process.execPath,
        ["--import", "tsx", "--input-type=module", "--eval", program],
        { encoding: "utf8", env: { ...process.env, NODE_EXTRA_CA_CERTS: "", ...extra } },
      ).trim();
    assert.equal(run({}), "true false");
    assert.equal(run({ NODE_EXTRA_CA_CERTS: made.authority.certificateFile }), "true true");
  });
});
