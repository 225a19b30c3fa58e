/** Certificate and key files as users save and concatenate them, checked against OpenSSL. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { execFileSync } from "node:child_process";
import { after, before, suite, test } from "node:test";
import {
  chainOf,
  type PemReading,
  readCertificates,
  readKey,
} from "../../../src/base/network/pem.ts";
import { Certificates, noOpenssl } from "../../support/certificates.ts";

const bytes = (text: string): Buffer => Buffer.from(text, "utf8");
const mark = "\ufeff";

function pemOf(reading: PemReading): string {
  assert.ok("pem" in reading, JSON.stringify(reading));
  return reading.pem;
}

function problemOf(reading: PemReading): string {
  assert.ok("problem" in reading, "the file should have been rejected");
  return reading.problem;
}

const subjects = (pem: string): string[] =>
  (pem.match(/-----BEGIN[^]*?-----END.*-----\n/g) ?? []).map((one) =>
    new X509Certificate(one).subject.replace("CN=", ""),
  );

suite("reading PEM files", { skip: noOpenssl }, () => {
  let made: Certificates;
  before(() => {
    made = new Certificates();
  });
  after(() => made[Symbol.dispose]());

  test("tolerates byte-order marks, CR and CRLF, extra text and missing line endings", () => {
    const { authority, stranger } = made;
    const both = ["authority", "stranger"];
    for (const text of [
      mark + authority.certificate + mark + stranger.certificate,
      authority.certificate.trimEnd() + stranger.certificate.trimEnd(),
      `Bag Attributes\n  friendlyName: caf\u00e9\n${authority.certificate}\nissuer=x\n${stranger.certificate}`,
      (authority.certificate + stranger.certificate).replaceAll("\n", "\r\n"),
      (authority.certificate + stranger.certificate).replaceAll("\n", "\r"),
    ])
      assert.deepEqual(subjects(pemOf(readCertificates(bytes(text)))), both);
  });

  test("reorders a chain so that it begins with the key's certificate", () => {
    const { server, authority, stranger } = made;
    const given = stranger.certificate + authority.certificate + server.certificate;
    const chain = chainOf(pemOf(readCertificates(bytes(given))), server.key);
    assert.deepEqual(subjects(chain ?? ""), ["server", "authority", "stranger"]);
    assert.equal(chainOf(authority.certificate, server.key), undefined);
  });

  test("reads a key and a certificate from the same file", () => {
    const both = bytes(made.server.key + made.server.certificate);
    assert.deepEqual(subjects(pemOf(readCertificates(both))), ["server"]);
    assert.match(pemOf(readKey(both)), /^-----BEGIN PRIVATE KEY-----\n/);
  });

  test("rejects an unusable certificate or key file and names the cause", () => {
    const { server } = made;
    const locked = made.file("locked.key", "");
    const encrypt = `pkcs8 -topk8 -in ${server.keyFile} -out ${locked} -passout pass:x`;
    execFileSync("openssl", encrypt.split(" "));
    assert.match(problemOf(readKey(readFileSync(locked))), /encrypted with a passphrase/);
    assert.match(
      problemOf(readKey(bytes(server.certificate))),
      /no private key \(found: certificate/,
    );
    assert.match(problemOf(readKey(bytes(server.key + server.key))), /more than one/);
    assert.match(
      problemOf(readCertificates(bytes(server.key))),
      /no certificate \(found: private key/,
    );
    const der = new X509Certificate(server.certificate).raw;
    assert.match(problemOf(readCertificates(der)), /DER or PKCS #12/);
    const wide = Buffer.from(mark + server.certificate, "utf16le");
    assert.match(problemOf(readCertificates(wide)), /UTF-16; save it as UTF-8/);
    assert.match(
      problemOf(readCertificates(bytes(server.certificate.slice(0, 300)))),
      /is truncated/,
    );
    assert.match(problemOf(readCertificates(bytes("secret"))), /no PEM data/);
  });
});
