/** Explains why a request to an S3 store has failed, and what to do about it. */
import { TrubaError, errorText, systemErrorCode } from "../errors.ts";
import { escaped, shown } from "../shown-value.ts";
import type { HttpAnswer } from "./http-client.ts";
import type { S3Address } from "./s3-address.ts";
import type { Keys } from "./s3-keys.ts";
import { errorField } from "./s3-xml.ts";

/** The name of a request's permission in a policy. */
export type S3Action = "PutObject" | "GetObject" | "DeleteObject" | "ListBucket";

export interface S3Answer extends HttpAnswer {
  readonly action: S3Action;
  /** The keys that signed the request. */
  readonly keys: Keys;
}

const endpointSetting = "--archive-endpoint (endpoint in the library)";
const regionSetting = "--archive-region (region in the library)";

const passingStatuses: ReadonlySet<number> = new Set([408, 409, 429, 499]);
const passingCodes =
  /^(SlowDown|InternalError|RequestTimeout|IncompleteBody|BadDigest|XAmzContentSHA256Mismatch)$/;

/** The error for an answer that the request does not expect. */
export function answerError(address: S3Address, answer: S3Answer): TrubaError {
  const { status } = answer;
  const code = quotedField(answer, "Code");
  const isFault = status >= 500 && status !== 501;
  const mayPass = isFault || passingStatuses.has(status) || passingCodes.test(code);
  const cause = mayPass
    ? `${originOf(address)} cannot serve the request now${serverMessage(answer)}`
    : (keysCause(code, answer) ?? placeCause(code, answer, address));
  const text = `the archive ${address.name}: ${cause} (${`HTTP ${status} ${code}`.trim()})`;
  return new TrubaError(mayPass ? "NOCONNECTION" : "BADCONFIG", text);
}

/** The error for a request that got no answer. */
export function requestError(address: S3Address, error: unknown): TrubaError {
  const { code, message } = error instanceof TrubaError ? error : networkError(address, error);
  return new TrubaError(code, `the archive ${address.name}: ${message}`);
}

function keysCause(code: string, { keys: { source }, headers }: S3Answer): string | undefined {
  switch (code) {
    case "InvalidAccessKeyId":
      return `the store does not know the access key id from ${source}; check it, and ${endpointSetting}`;
    case "SignatureDoesNotMatch":
      return `the secret access key from ${source} does not match its key id; correct it`;
    case "ExpiredToken":
    case "TokenRefreshRequired":
      return `the session token from ${source} has expired; renew the keys`;
    case "InvalidToken":
      return `the session token from ${source} is invalid; correct or remove it`;
    case "RequestTimeTooSkewed":
      return `this machine's clock is too far from the store's, which shows ${shown(headers.date ?? "another time")}; set the clock`;
    default:
      return undefined;
  }
}

function placeCause(code: string, answer: S3Answer, address: S3Address): string {
  const { status, headers, action, keys } = answer;
  const { bucket, prefix } = address;
  const origin = originOf(address);
  const region = headers["x-amz-bucket-region"] ?? quotedField(answer, "Region");
  if (code === "NoSuchBucket")
    return `the bucket "${bucket}" does not exist at ${origin}; create it, or correct the URL`;
  if (code === "AccessDenied") {
    // AWS checks a listing against the bucket, and SeaweedFS against its prefix.
    const resource = `${action === "ListBucket" ? `${bucket} and ` : ""}${bucket}/${prefix}*`;
    // Without ListBucket, AWS does not tell a missing object from a forbidden one.
    const more = action === "GetObject" ? ` and s3:ListBucket on ${bucket}` : "";
    return `access is denied; allow s3:${action} on ${resource}${more} for the keys from ${keys.source}${serverMessage(answer)}`;
  }
  if (status >= 300 && region !== "" && region !== address.region)
    return `the bucket is in the region ${shown(region)}, not "${address.region}"; set ${regionSetting} to it`;
  if (status >= 300 && status < 400)
    return `${origin} redirects the request; check ${regionSetting} and ${endpointSetting}`;
  if (code === "") return `${origin} does not answer like an S3 store; check ${endpointSetting}`;
  return `${origin} refuses s3:${action} with the keys from ${keys.source}${serverMessage(answer)}`;
}

function networkError(address: S3Address, error: unknown): TrubaError {
  const origin = originOf(address);
  const code = systemErrorCode(error) ?? errorText(error);
  const check = `check ${endpointSetting}`;
  if (/CERT|^UNABLE_TO_/.test(code)) {
    const text = `the TLS certificate of ${origin} is not accepted (${code}); it must be current and name that host, and a private authority must be in NODE_EXTRA_CA_CERTS`;
    return new TrubaError("BADCONFIG", text);
  }
  if (/wrong.version.number|packet.length.too.long/i.test(errorText(error)))
    return new TrubaError(
      "BADCONFIG",
      `${origin} does not use TLS; ${check}, which may need http://`,
    );
  let text = `the connection to ${origin} failed (${code})`;
  if (code === "ECONNREFUSED")
    text = `${origin} refuses the connection; start the store, or ${check}`;
  if (code === "ENOTFOUND") text = `the host of ${origin} is unknown; ${check} and the region`;
  if (code.startsWith("HPE_")) text = `${origin} does not answer in HTTP; ${check}`;
  return new TrubaError("NOCONNECTION", text);
}

function serverMessage(answer: S3Answer): string {
  const message = quotedField(answer, "Message");
  return /^(Access Denied\.?)?$/.test(message) ? "" : `; the store says "${message}"`;
}

/** Servers quote parts of the request, so the keys are removed. */
function quotedField({ body, keys }: S3Answer, element: string): string {
  let text = errorField(body, element);
  if (element !== "Message") return /^[\w.-]{1,64}$/.test(text) ? text : "";
  for (const secret of [keys.sessionToken, keys.secretAccessKey, keys.accessKeyId])
    if (secret !== undefined) text = text.replaceAll(secret, "…");
  return escaped(text.slice(0, 400));
}

function originOf({ bucketUrl }: S3Address): string {
  return new URL(bucketUrl).origin;
}
