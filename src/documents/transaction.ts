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
  /** Starts at 1 and has no gaps within a source. */
  readonly id: number;
  /** The text of a JSON Patch (RFC 6902), kept byte for byte. */
  readonly payload: string;
  /** Whether the source counts from 0 on the wire. */
  readonly zeroBased: boolean;
  /** The wall-clock time of arrival at this node, in ms. NaN if the replica was given no time. */
  readonly arrivedMs: number;
}

export function wireOf({ source, id, payload, zeroBased }: StoredTransaction): WireTransaction {
  return { source, id: wireId(id, zeroBased), payload };
}

export function wireId(id: number, zeroBased: boolean): number {
  return zeroBased ? id - 1 : id;
}

/** Whether the value is a valid transaction Id on the wire. */
export function isWireId(value: unknown): value is number {
  return (
    Number.isSafeInteger(value) && Number(value) >= 0 && Number(value) < Number.MAX_SAFE_INTEGER
  );
}
