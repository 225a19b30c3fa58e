/** The names of the items of maps. Histories store them, so they must never change. */
import { limits } from "../base/limits.ts";
import { sha256Hex } from "../base/sha256.ts";
import { truncated } from "./reason.ts";

const digestLength = 24;

/** `pay/ann`. The names of the item's calls begin with it, as in `pay/ann/transfer`. */
export function nameOfItem(map: string, key: string): string {
  return abbreviated(`${map}/${key}`, limits.itemNameMaxBytes);
}

/** Replaces the end of a longer name by a digest, so that it stays unique. */
export function abbreviated(name: string, maxBytes: number): string {
  if (Buffer.byteLength(name) <= maxBytes) return name;
  return `${truncated(name, maxBytes - digestLength - 1)}~${sha256Hex(name).slice(0, digestLength)}`;
}
