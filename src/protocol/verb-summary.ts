/**
 * The parts of the verb table that an HTTP client needs. Browser bundles inline these values
 * instead of the table (scripts/bundle.mjs), so each export must be plain JSON.
 */
import type { VerbFacts } from "./verb-facts.ts";
import { responseNames, verbs, wordVerbs } from "./verbs.ts";

export const verbKinds: Readonly<Record<string, VerbFacts["kind"]>> = Object.fromEntries(
  Object.entries({ ...verbs, ...wordVerbs }).map(([verb, { kind }]) => [verb, kind]),
);

export const bytesNames = [...responseNames("bytes")];
export const int64Names = [...responseNames("int64")];
