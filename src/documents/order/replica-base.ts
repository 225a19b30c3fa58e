/**
 * The base: a document at a settled position in its order, as JSON for a checkpoint. Together with
 * the later transactions, it restores the replica. Sources are stored in arrays instead of as
 * object keys, so no source name is special.
 */
import { TrubaError, errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Json } from "../../base/json.ts";
import type { Source } from "../vocabulary.ts";

/** `[ms, counter]` */
export type StampJson = readonly [number, number];

export interface ReplicaBase {
  readonly version: 1;
  /** The document after the settled transactions. */
  readonly value: Json;
  /** The last settled transaction, if any: `[ms, counter, source, id]`. */
  readonly key: readonly [number, number, Source, number] | null;
  /** The number of settled transactions, and how many of those are rejected and final. */
  readonly transactions: number;
  readonly rejected: number;
  readonly final: number;
  readonly frontier: StampJson;
  readonly sources: readonly SourceBase[];
  /** Adoptions of unsettled transactions: `[source, first id, last id, ms, counter, adopter]`. */
  readonly adoptions: readonly (readonly [Source, number, number, number, number, Source])[];
  /** Members that joined by name instead of by writing a transaction. */
  readonly joined: readonly Source[];
  readonly evictions: readonly EvictionBase[];
}

export interface SourceBase {
  readonly source: Source;
  /** The length of the source's settled prefix. Higher Ids must be restored. */
  readonly count: number;
  /** Ids above `count` that are also settled. Occurs only if the source's stamps went backwards. */
  readonly ahead?: readonly number[];
  /** The last stamp among the first `count` transactions. Absent for a plain peer. */
  readonly stamp?: StampJson;
  /** Set if the source counts from 0, so that its wire Ids are one less. */
  readonly zeroBased?: true;
  /** How many transactions of other sources this source had seen. */
  readonly seen?: readonly (readonly [Source, number])[];
}

export interface EvictionBase {
  readonly source: Source;
  /** For each request, the members that must answer. */
  readonly asked: readonly (readonly Source[])[];
  /** The answers: each member's count of `source`. */
  readonly frozen: readonly (readonly [Source, number])[];
  /** Once known, the cut never decreases. */
  readonly cut?: number;
}

/** The maximum size of a base that a peer may send. */
export const baseMaxBytes = limits.documentMaxBytes * 4;

/** Parses a peer's base. Throws TrubaError BADJSON, TOOLARGE or BADVALUE. */
export function decodeBase(text: string): ReplicaBase {
  if (text.length > baseMaxBytes)
    throw new TrubaError(
      "TOOLARGE",
      `a base is ${text.length} characters; the limit is ${baseMaxBytes}`,
    );
  let base: unknown;
  try {
    base = JSON.parse(text);
  } catch (error) {
    throw new TrubaError("BADJSON", `a base is not JSON: ${errorText(error)}`);
  }
  if (isBase(base)) return base;
  throw new TrubaError("BADVALUE", "the document base is malformed");
}

function isBase(value: unknown): value is ReplicaBase {
  if (typeof value !== "object" || value === null) return false;
  const fields = new Map<string, unknown>(Object.entries(value));
  const isCount = (name: string): boolean => Number.isSafeInteger(fields.get(name));
  const isList = (name: string): boolean => Array.isArray(fields.get(name));
  return (
    fields.get("version") === 1 &&
    fields.has("value") &&
    ["transactions", "rejected", "final"].every(isCount) &&
    ["frontier", "sources", "adoptions", "joined", "evictions"].every(isList)
  );
}
