/**
 * The order in which a table's index holds its keys, and in which a scan visits them.
 *
 * Most tables use a random order that is private to their state. The records use the order of the
 * cluster, so that any replica can continue a scan. The users of an application do not know it, but
 * a client of the cluster can work it out and choose keys that collide. A table that detects this
 * returns to its private order (`RowIndex.isFlooded`).
 */
import { createHash } from "node:crypto";
import { keyHashWords } from "./row.ts";

export interface KeyOrder {
  /** Equal seeds mean equal orders. */
  readonly seed: number;
  /** See `keyHash`. */
  readonly words: Uint32Array;
}

export function keyOrder(seed: number): KeyOrder {
  return { seed, words: keyHashWords(seed) };
}

/** Nodes of different versions share cursors, so this derivation and `keyHash` must not change. */
export function clusterKeyOrder(clusterId: string): KeyOrder {
  return keyOrder(createHash("sha256").update(`key order ${clusterId}`).digest().readUInt32LE(0));
}
