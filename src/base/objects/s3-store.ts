/**
 * A store in an S3 bucket. Only S3's own answer counts as "stored", "missing" or "empty": at a wrong
 * endpoint, a web server also answers 200 or 404, and a node would start without its data.
 */
import { createHash, getFips } from "node:crypto";
import { limits } from "../limits.ts";
import { type Clock, nextTurn } from "../time/clock.ts";
import { HttpClient } from "./http-client.ts";
import type { ListOptions, ObjectStore } from "./object-store.ts";
import { type S3Address, uriEncode } from "./s3-address.ts";
import { type S3Action, type S3Answer, answerError, requestError } from "./s3-errors.ts";
import type { S3Keys } from "./s3-keys.ts";
import { S3Listing, isListing } from "./s3-listing.ts";
import { signedHeaders } from "./s3-signature.ts";
import { errorField } from "./s3-xml.ts";

interface S3Request {
  readonly action: S3Action;
  /** What follows the bucket in the URL. */
  readonly target: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Buffer;
  readonly signal: AbortSignal | undefined;
}

const methods = { PutObject: "PUT", GetObject: "GET", DeleteObject: "DELETE", ListBucket: "GET" };

/** The statuses with which servers refuse keys. AWS answers 400 to an expired token. */
const refusals: ReadonlySet<number> = new Set([400, 401, 403]);

/** About two milliseconds of work. */
const md5StepBytes = 1_048_576;

export class S3Store implements ObjectStore {
  readonly name: string;
  readonly #address: S3Address;
  readonly #keys: S3Keys;
  readonly #clock: Clock;
  readonly #http: HttpClient;
  readonly #listing: S3Listing;
  /** Unset until the store has shown which of the address's two URLs is the bucket. */
  #bucketUrl: string | undefined;
  /** What the server does with `If-None-Match`. */
  #condition: "unknown" | "enforced" | "unsupported" = "unknown";

  constructor(address: S3Address, keys: S3Keys, clock: Clock) {
    this.name = address.name;
    this.#address = address;
    this.#keys = keys;
    if (address.pathStyleUrl === undefined) this.#bucketUrl = address.bucketUrl;
    this.#clock = clock;
    this.#http = new HttpClient(clock);
    this.#listing = new S3Listing(address, (target, signal) =>
      this.#send({ action: "ListBucket", target, signal }),
    );
  }

  async create(key: string, body: Buffer, signal?: AbortSignal): Promise<boolean> {
    const content: Record<string, string> = { "content-type": "application/octet-stream" };
    // SeaweedFS verifies only this checksum, and not the signed hash. FIPS mode has no MD5.
    if (getFips() === 0) content["content-md5"] = await md5Of(body, this.#clock, signal);
    const put = (isConditional: boolean): Promise<S3Answer> => {
      const headers = isConditional ? { ...content, "if-none-match": "*" } : content;
      return this.#send({ action: "PutObject", target: this.#pathOf(key), headers, body, signal });
    };
    let answer = await put(this.#condition !== "unsupported");
    // A writer relies on a condition that it has seen work, so that one is never dropped.
    if (answer.status === 501 && this.#condition !== "enforced") {
      answer = await put(false);
      if (answer.status === 200 && this.#condition === "unknown") this.#condition = "unsupported";
    }
    if (answer.status === 412) {
      this.#condition = "enforced";
      return false;
    }
    if (answer.status === 200 && answer.headers.etag !== undefined && !isPage(answer)) return true;
    throw answerError(this.#address, answer);
  }

  async get(key: string, signal?: AbortSignal): Promise<Buffer | undefined> {
    const answer = await this.#send({ action: "GetObject", target: this.#pathOf(key), signal });
    if (answer.status === 200 && !isPage(answer)) return answer.body;
    if (isMissing(answer)) return undefined;
    throw answerError(this.#address, answer);
  }

  async delete(key: string, signal?: AbortSignal): Promise<void> {
    const answer = await this.#send({ action: "DeleteObject", target: this.#pathOf(key), signal });
    const isDeleted = [200, 204].includes(answer.status) && answer.body.length === 0;
    if (!isDeleted && !isMissing(answer)) throw answerError(this.#address, answer);
  }

  list(folder: string, options?: ListOptions): AsyncIterable<string> {
    return this.#listing.keys(folder, options);
  }

  #pathOf(key: string): string {
    return `/${(this.#address.prefix + key).split("/").map(uriEncode).join("/")}`;
  }

  async #send(request: S3Request): Promise<S3Answer> {
    return this.#sendTo((this.#bucketUrl ??= await this.#findBucket(request.signal)), request);
  }

  /** Only the bucket's URL answers with a listing. If neither does, the first one's error counts. */
  async #findBucket(signal: AbortSignal | undefined): Promise<string> {
    const { bucketUrl, pathStyleUrl, prefix } = this.#address;
    const target = `?list-type=2&max-keys=1&prefix=${uriEncode(prefix)}`;
    const list = (url: string): Promise<S3Answer> =>
      this.#sendTo(url, { action: "ListBucket", target, signal });
    const answer = await list(bucketUrl);
    if (isListing(answer)) return bucketUrl;
    const error = answerError(this.#address, answer);
    if (error.code !== "BADCONFIG" || pathStyleUrl === undefined) throw error;
    const other = await list(pathStyleUrl);
    if (isListing(other)) return pathStyleUrl;
    const otherError = answerError(this.#address, other);
    throw otherError.code === "BADCONFIG" ? error : otherError;
  }

  async #sendTo(bucketUrl: string, request: S3Request): Promise<S3Answer> {
    const { signal } = request;
    try {
      const answer = await this.#sendSigned(bucketUrl, request);
      const isRenewed =
        refusals.has(answer.status) && (await this.#keys.maybeRenew(answer.keys, signal));
      return isRenewed ? await this.#sendSigned(bucketUrl, request) : answer;
    } catch (error) {
      signal?.throwIfAborted();
      throw requestError(this.#address, error);
    }
  }

  async #sendSigned(bucketUrl: string, given: S3Request): Promise<S3Answer> {
    const { action, target, headers = {}, body, signal } = given;
    const keys = await this.#keys.current(signal);
    const { region } = this.#address;
    const request = { method: methods[action], url: new URL(bucketUrl + target), headers, body };
    const unsigned = { ...request, bodyHash: await sha256Of(body ?? Buffer.alloc(0)) };
    const signed = signedHeaders(unsigned, { keys, region, wallMs: this.#clock.wallMs() });
    return { ...(await this.#http.send({ ...request, headers: signed }, signal)), action, keys };
  }
}

/** Only a large object is hashed in the thread pool, which the application may keep busy. */
async function sha256Of(bytes: Buffer): Promise<string> {
  if (bytes.length <= limits.archiveSmallBytes)
    return createHash("sha256").update(bytes).digest("hex");
  return Buffer.from(await crypto.subtle.digest("SHA-256", bytes as Buffer<ArrayBuffer>)).toString(
    "hex",
  );
}

/** Node has no MD5 in the thread pool, so a large object takes several turns of the event loop. */
async function md5Of(bytes: Buffer, clock: Clock, signal?: AbortSignal): Promise<string> {
  const hash = createHash("md5");
  for (let at = 0; at < bytes.length; at += md5StepBytes) {
    if (at > 0) await nextTurn(clock);
    signal?.throwIfAborted();
    hash.update(bytes.subarray(at, at + md5StepBytes));
  }
  return hash.digest("base64");
}

function isMissing({ status, body }: S3Answer): boolean {
  return status === 404 && errorField(body, "Code") === "NoSuchKey";
}

function isPage({ headers, body }: S3Answer): boolean {
  return body.length > 0 && /^text\/html/i.test(headers["content-type"] ?? "");
}
