/** The inputs and signatures are the examples of the Amazon S3 API Reference. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { signedHeaders } from "../../../src/base/objects/s3-signature.ts";

const signer = {
  keys: {
    accessKeyId: "AKIAIOSFODNN7EXAMPLE",
    secretAccessKey: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
  },
  region: "us-east-1",
  wallMs: Date.UTC(2013, 4, 24),
};

function sign(target: string, headers = {}, sessionToken?: string): Record<string, string> {
  const url = new URL(`https://examplebucket.s3.amazonaws.com${target}`);
  const bodyHash = createHash("sha256").digest("hex");
  const keys = sessionToken === undefined ? signer.keys : { ...signer.keys, sessionToken };
  return signedHeaders({ method: "GET", url, headers, bodyHash }, { ...signer, keys });
}

test("a request for an object and a listing get the published signatures", () => {
  assert.equal(
    sign("/test.txt", { range: "bytes=0-9" })["authorization"],
    "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request, SignedHeaders=host;range;x-amz-content-sha256;x-amz-date, Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
  );
  assert.match(
    sign("?prefix=J&max-keys=2")["authorization"] ?? "",
    /Signature=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7$/,
  );
});

test("a session token is sent and signed", () => {
  const headers = sign("/test.txt", {}, "token");
  assert.equal(headers["x-amz-security-token"], "token");
  assert.match(headers["authorization"] ?? "", /;x-amz-date;x-amz-security-token, /);
});
