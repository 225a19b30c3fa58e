/**
 * The base: a document at a settled place in its order, as JSON for a checkpoint. With the later
 * transactions it restores the replica. Sources are in lists, so no name is special.
 */
import { TrubaError, errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Json } from "../../base/json.ts";
import type { Source } from "../vocabulary.ts";

/** `[ms, counter]` */
export type StampJson = readonly [number, number];

export interface ReplicaBase {
  readonly version: 1;
  /** The document behind the settled transactions. */
  readonly value: Json;
  /** The last settled transaction, if any: `[ms, counter, source, id]`. */
  readonly key: readonly [number, number, Source, number] | null;
  /** How many are settled, how many of these were rejected, and how many of them are final. */
  readonly transactions: number;
  readonly rejected: number;
  readonly final: number;
  readonly frontier: StampJson;
  readonly sources: readonly SourceBase[];
  /** Adoptions of unsettled transactions: `[source, first id, last id, ms, counter, adopter]`. */
  readonly adoptions: readonly (readonly [Source, number, number, number, number, Source])[];
  /** Members that were named by others. */
  readonly joined: readonly Source[];
  readonly evictions: readonly EvictionBase[];
}

export interface SourceBase {
  readonly source: Source;
  /** The length of its settled prefix. Higher Ids must be restored. */
  readonly count: number;
  /** Ids above `count` that are settled as well: only of a source whose stamps go back. */
  readonly ahead?: readonly number[];
  /** Its last stamp among the first `count`; absent: a plain peer. */
  readonly stamp?: StampJson;
  /** It counts from 0: on the wire its Ids are one less. */
  readonly zeroBased?: true;
  /** Its counts of other sources. */
  readonly seen?: readonly (readonly [Source, number])[];
}

export interface EvictionBase {
  readonly source: Source;
  /** For each request, the members that must answer. */
  readonly asked: readonly (readonly Source[])[];
  /** The answers: each member's count of `source`. */
  readonly frozen: readonly (readonly [Source, number])[];
  /** Once known it never gets less. */
  readonly cut?: number;
}

/** Longest base that a peer may send. */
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
  throw new TrubaError("BADVALUE", "a base of a document has not the form of one");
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
