/**
 * The stored form of a transaction, shared by replica, journal and history files.
 *
 * Ids count from 1. A plain peer may count from 0: its Id 0 is stored as 1 (`Ledger.take`) and is
 * sent on as 0 ({@link wireOf}).
 */
import type { WireTransaction } from "./exchange.ts";
import type { Source } from "./vocabulary.ts";

export interface StoredTransaction {
  readonly source: Source;
  /** From 1, without gaps for each source. */
  readonly id: number;
  /** The text of a JSON Patch (RFC 6902), kept byte for byte. */
  readonly payload: string;
  /** The source counts from 0 on the wire. */
  readonly zeroBased: boolean;
  /** Wall clock of its arrival at this node, ms. NaN from a replica that was given no time. */
  readonly arrivedMs: number;
}

export function wireOf({ source, id, payload, zeroBased }: StoredTransaction): WireTransaction {
  return { source, id: wireId(id, zeroBased), payload };
}

export function wireId(id: number, zeroBased: boolean): number {
  return zeroBased ? id - 1 : id;
}

/** Whether a peer may name a transaction so. */
export function isWireId(value: unknown): value is number {
  return (
    Number.isSafeInteger(value) && Number(value) >= 0 && Number(value) < Number.MAX_SAFE_INTEGER
  );
}
