/**
 * AWS Signature Version 4, as S3 uses it. Libraries compute it with WebCrypto, whose every step waits
 * in Node's thread pool behind the application's jobs.
 */
import { createHash, createHmac } from "node:crypto";
import { uriEncode } from "./s3-address.ts";
import type { Keys } from "./s3-keys.ts";

export interface UnsignedRequest {
  readonly method: string;
  /** Its path must be escaped with {@link uriEncode}. */
  readonly url: URL;
  /** With names in lowercase. All of them are signed. */
  readonly headers: Readonly<Record<string, string>>;
  /** The SHA-256 of the body, in hexadecimal digits. */
  readonly bodyHash: string;
}

interface Signer {
  readonly keys: Omit<Keys, "source">;
  readonly region: string;
  readonly wallMs: number;
}

const algorithm = "AWS4-HMAC-SHA256";

/** Returns all headers of the request. */
export function signedHeaders(
  { method, url, headers, bodyHash }: UnsignedRequest,
  { keys, region, wallMs }: Signer,
): Record<string, string> {
  const time = new Date(wallMs).toISOString().replace(/\.\d+|\W/g, "");
  const all: Record<string, string> = {
    ...headers,
    host: url.host,
    "x-amz-content-sha256": bodyHash,
    "x-amz-date": time,
  };
  if (keys.sessionToken !== undefined) all["x-amz-security-token"] = keys.sessionToken;
  const names = Object.keys(all).toSorted();
  const parameter = (name: string): string =>
    `${uriEncode(name)}=${uriEncode(url.searchParams.get(name) ?? "")}`;
  const canonical = [
    method,
    url.pathname,
    [...url.searchParams.keys()].toSorted().map(parameter).join("&"),
    ...names.map((name) => `${name}:${all[name]?.replace(/ +/g, " ")}`),
    "",
    names.join(";"),
    bodyHash,
  ].join("\n");
  const scope = [time.slice(0, 8), region, "s3", "aws4_request"];
  const hash = createHash("sha256").update(canonical).digest("hex");
  const key = scope.reduce(hmac, Buffer.from(`AWS4${keys.secretAccessKey}`));
  const signature = hmac(key, [algorithm, time, scope.join("/"), hash].join("\n")).toString("hex");
  const credential = [keys.accessKeyId, ...scope].join("/");
  const authorization = `${algorithm} Credential=${credential}, SignedHeaders=${names.join(";")}, Signature=${signature}`;
  return { ...all, authorization };
}

function hmac(key: Buffer, text: string): Buffer {
  return createHmac("sha256", key).update(text).digest();
}
