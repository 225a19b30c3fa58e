/** The fields of the document routes, taken from the verb table where it describes them. */
import {
  document,
  final,
  hash,
  id,
  source,
  vclock,
} from "../../protocol/verbs/document-results.ts";
import { documentVerbs } from "../../protocol/verbs/document-verbs.ts";
import {
  choice,
  count,
  flag,
  list,
  number,
  object,
  text,
  withoutFields,
} from "../../protocol/verbs/field.ts";

/** An accepted change, with the field names of the exercise. */
export const replacedResponse = {
  Source: source.orNull().with({ help: "author of the transaction; null if none was created" }),
  Id: id.orNull(),
  final,
  vclock,
  hash: hash.optional().with({ help: "absent if the document is large" }),
};

export const listedResponse = {
  documents: list(
    object({
      name: document,
      vclock,
      hash: hash.optional().with({ help: "absent: not computed since the last change" }),
      tentative: flag("whether a transaction is not final yet"),
    }),
  ),
  next: document.optional().with({ help: "`after` of the next page; absent on the last page" }),
};

export const linksResponse = {
  links: list(
    object({
      address: text("address of the peer", { example: "127.0.0.1:8081" }),
      direction: choice(["dialed", "accepted"], "which side opened the link"),
      state: choice(["up", "connecting", "waiting"], "state of the link"),
      kind: choice(["truba", "plain", "unknown"], "kind of peer"),
      source: source.orNull().with({ help: "null: not known" }),
      sinceMs: count("when it entered this state, in ms since 1970"),
      roundTripMs: number("round trip, in ms", { example: 0.4 }).orNull(),
      skewMs: number("the peer's wall clock minus this node's, in ms", { example: -3 }).orNull(),
      transactionsSent: count("transactions sent"),
      transactionsReceived: count("transactions received"),
      bytesSent: count("bytes sent"),
      bytesReceived: count("bytes received"),
      backlog: count("transactions not yet sent to the peer"),
      trouble: text("the link's current problem; empty if there is none"),
      retryInMs: count("time until the next attempt, in ms").orNull(),
    }),
  ),
};

export const listQuery = documentVerbs["doc.list"].request;

// The document name is in the path, not the query.
export const readQuery = {
  ...withoutFields(documentVerbs["doc.get"].request, "document"),
  whole: flag(
    "return {name, text, hash, vclock, transactions, final, rejected} instead of the document alone: for vector clocks that are too long for a header",
  ).optional(),
};

export const writeQuery = {
  wait: choice(
    ["durable", "stable"],
    "when to respond: durable (default) once the change is on disk, stable once its verdict is final",
  ).optional(),
  "dry-run": flag("show the result without changing the document").optional(),
};

export const historyQuery = withoutFields(documentVerbs["doc.history"].request, "document");
export const conflictsQuery = withoutFields(documentVerbs["doc.conflicts"].request, "document");

export const evictionResponse = {
  source,
  cut: count("all nodes reject its transactions above this id", { example: 12 }),
};
