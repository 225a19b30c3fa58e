/** The verbs of documents. Their longer responses are described in `document-results.ts`. */
import {
  accepted,
  conflicts,
  document,
  history,
  source,
  status,
  view,
} from "./document-results.ts";
import {
  type Field,
  choice,
  count,
  duration,
  flag,
  int64,
  json,
  list,
  page,
  text,
} from "./field.ts";
import { defineVerbs } from "./verb-facts.ts";

const at = text(
  "the version after this many transactions, or at a time: 2026-01-31T12:00:00Z, or ms since 1970",
  { example: "2026-01-31T12:00:00Z" },
);
const from = int64(
  "first position, from 1 (1); a negative number counts from the end",
) as Field<number>;
// Released versions accept any count, and shorten the page (P9).
const pageCount = count("maximum number of results (100); a page has at most 1,000", {
  example: 100,
}).option("COUNT");
const conditions = {
  ifHash: text("only if the document has this hash; * = if it exists, none = if it does not").guard(
    "IFHASH",
  ),
  untilFinal: flag(
    "respond when the verdict is final; the connection's later requests wait",
  ).option("FINAL"),
  dryRun: flag("show the result without changing the document").guard("DRYRUN"),
  requestId: text(
    "request id: a repeat within ten minutes returns the first transaction, without a hash",
  ).option("REQUEST"),
};

const readErrors = ["NODOCUMENT", "HISTORYTRIMMED", "DOCUMENTDAMAGED"] as const;
const changeErrors = [
  "BADJSON",
  "PATCHFAILED",
  "HASHCONFLICT",
  "SOURCECONFLICT",
  "DOCUMENTDAMAGED",
] as const;

const common = { group: "documents", since: "0.3.0" } as const;

export const documentVerbs = defineVerbs(common, {
  "doc.get": {
    kind: "read",
    traits: { partition: "none", effect: "none", waits: false, traced: false },
    help: "Returns the current or an earlier version of a document. Only durable changes are visible.",
    request: { document, at: at.option("AT") },
    response: view,
    errors: readErrors,
  },
  "doc.put": {
    kind: "change",
    traits: { partition: "none", effect: "adds", waits: false, traced: false },
    help: "Replaces the whole document. Responds when the change is durable.",
    request: {
      document,
      value: json("the new value, as JSON", { example: '{"0":["Hello"]}' }),
      ...conditions,
    },
    response: accepted,
    errors: changeErrors,
  },
  "doc.patch": {
    kind: "change",
    traits: { partition: "none", effect: "adds", waits: false, traced: false },
    help: "Applies a JSON Patch atomically. Responds when the change is durable.",
    request: {
      document,
      patch: json("the JSON Patch (RFC 6902)", {
        example: '[{"op":"add","path":"/0","value":["Hello"]}]',
      }),
      ...conditions,
    },
    response: accepted,
    errors: ["BADPATCH", ...changeErrors],
  },
  "doc.history": {
    kind: "read",
    traits: { partition: "none", effect: "none", waits: false, traced: false },
    help: "Lists a document's transactions in order, with their verdicts.",
    request: {
      document,
      from: from.option("FROM"),
      count: pageCount,
      source: source.option("SOURCE", "only transactions from this source"),
      verdict: choice(["ok", "rejected"], "only transactions with this verdict").option("VERDICT"),
    },
    response: history,
    errors: readErrors,
  },
  "doc.conflicts": {
    kind: "read",
    traits: { partition: "none", effect: "none", waits: false, traced: false },
    help: "Lists changes that a concurrent transaction overwrote, shifted or caused to fail.",
    request: {
      document,
      count: pageCount.with({ help: "number of recent transactions to examine (1,000)" }),
    },
    response: conflicts,
    errors: readErrors,
  },
  "doc.status": {
    kind: "read",
    traits: { partition: "none", effect: "none", waits: false, traced: false },
    help: "Returns a document's status and members, as this node knows them.",
    request: { document },
    response: status,
    errors: ["NODOCUMENT", "DOCUMENTDAMAGED"],
  },
  "doc.list": {
    kind: "read",
    traits: { partition: "none", effect: "none", waits: false, traced: false },
    help: "Lists document names in sorted order.",
    request: { ...page, count: pageCount },
    response: { names: list(document, "sorted") },
  },
  "doc.evict": {
    kind: "change",
    traits: { partition: "none", effect: "configures", waits: true, traced: false },
    role: "admin",
    help: "Evicts a member that is lost for good. Once the other members have agreed, changes become final without waiting for it. Safe to repeat.",
    request: {
      document,
      source,
      waitMs: duration("how long to wait for their agreement (0)").option("WAIT"),
    },
    response: {
      cut: count(
        "all nodes reject the member's transactions above this id; nil = not agreed yet",
      ).orNull(),
    },
    errors: ["NODOCUMENT", "NOMEMBER", "DOCUMENTDAMAGED"],
  },
});

export const documentVerbNames = Object.keys(
  documentVerbs,
) as readonly (keyof typeof documentVerbs)[];
