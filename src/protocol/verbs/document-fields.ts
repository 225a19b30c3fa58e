/**
 * Document responses in RESP are maps and lists of maps, as for all verbs. Arbitrary JSON and
 * nested structures travel as JSON text, so that they arrive unchanged.
 *
 *     text          the document: a bulk, as it is
 *     names         a list of bulks
 *     lists below   arrays of maps
 *     JSON below    bulks of JSON text
 *     others        numbers, booleans, bulks, nil
 */

/** Fields that are JSON text. */
export const documentJsonFields: ReadonlySet<string> = new Set([
  "vclock",
  "verdict",
  "verdicts",
  "operations",
  "stamp",
  "clock",
  "frontier",
  "seen",
  "loser",
  "winner",
  "lost",
  "kept",
  "view",
  "refused",
]);

/** Fields that hold a list of maps, unless they hold a count. */
export const documentListFields: ReadonlySet<string> = new Set([
  "transactions",
  "conflicts",
  "members",
]);
