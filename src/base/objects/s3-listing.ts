/**
 * Lists the folders of an S3 store with ListObjectsV2.
 *
 * Not every server orders by key. rclone 1.73 orders by age, and takes `start-after` for a place in
 * that order, so it would omit greater keys that are older. If the key does not exist, it lists all.
 * So `start-after` never names an object, and such a server's pages are all read and then sorted.
 */
import { TrubaError } from "../errors.ts";
import { type ListOptions, isObjectName } from "./object-store.ts";
import { type S3Address, uriEncode } from "./s3-address.ts";
import { type S3Answer, answerError } from "./s3-errors.ts";
import { textsOf } from "./s3-xml.ts";

type Send = (query: string, signal: AbortSignal | undefined) => Promise<S3Answer>;

interface Listing {
  readonly folder: string;
  readonly signal: AbortSignal | undefined;
}

interface Page {
  readonly keys: readonly string[];
  /** The parameter that requests the next page. */
  readonly next?: string;
}

export function isListing({ status, body }: S3Answer): boolean {
  return status === 200 && /<\/ListBucket(V2)?Result>\s*$/.test(body.toString());
}

export class S3Listing {
  readonly #address: S3Address;
  readonly #send: Send;

  constructor(address: S3Address, send: Send) {
    this.#address = address;
    this.#send = send;
  }

  async *keys(folder: string, { after = "", signal }: ListOptions = {}): AsyncGenerator<string> {
    const listing = { folder, signal };
    // "!" sorts before all characters of a name, and "~" after them.
    const start = after.startsWith(`${folder}/`) ? this.#startAfter(`${after}!`) : "";
    const pending = new Set<string>();
    let isOrdered: boolean | undefined;
    let last = "";
    for (let position: string | undefined = start; position !== undefined;) {
      const page = await this.#page(listing, position);
      position = page.next;
      for (const key of page.keys) if (key > after) pending.add(key);
      if (position !== undefined) {
        isOrdered ??=
          (await this.#page(listing, this.#startAfter(`${folder}/~`))).keys.length === 0;
        if (!isOrdered) continue;
      }
      for (const key of [...pending].toSorted()) {
        if (key <= last) throw this.#fault("is not in ascending order");
        last = key;
        yield key;
      }
      pending.clear();
    }
  }

  #startAfter(key: string): string {
    return `&start-after=${uriEncode(this.#address.prefix + key)}`;
  }

  async #page({ folder, signal }: Listing, position: string): Promise<Page> {
    const prefix = `${this.#address.prefix}${folder}/`;
    const query = `?list-type=2&delimiter=%2F&prefix=${uriEncode(prefix)}${position}`;
    const answer = await this.#send(query, signal);
    if (!isListing(answer)) throw answerError(this.#address, answer);
    const xml = answer.body.toString();
    const paths = textsOf(xml, "Key");
    if (!paths.every((path) => path.startsWith(prefix)))
      throw this.#fault("has keys outside the prefix");
    const names = paths.map((path) => path.slice(prefix.length)).filter(isObjectName);
    const keys = names.map((name) => `${folder}/${name}`);
    if (textsOf(xml, "IsTruncated")[0] !== "true") return { keys };
    const [token = ""] = textsOf(xml, "NextContinuationToken");
    const next = `&continuation-token=${uriEncode(token)}`;
    if (token === "") throw this.#fault("is incomplete, but names no next page");
    if (next === position) throw this.#fault("repeats a page");
    return { keys, next };
  }

  #fault(problem: string): TrubaError {
    const text = `the archive ${this.#address.name}: the store's listing ${problem}; use a store that implements ListObjectsV2`;
    return new TrubaError("BADCONFIG", text);
  }
}
