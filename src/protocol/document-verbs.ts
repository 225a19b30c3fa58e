/** The verbs of documents. Their longer responses are described in `document-results.ts`. */
import { limits } from "../base/limits.ts";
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
  "behind so many transactions, or at a time: 2026-01-31T12:00:00Z, or ms since 1970",
  { example: "2026-01-31T12:00:00Z" },
);
const from = int64("first place, from 1 (1); negative: so many from the end") as Field<number>;
const transactions = page.count.with({ max: limits.documentHistoryMaxCount });
const conditions = {
  ifHash: text(
    "only if the document has this hash; * = if it exists, none = if it does not",
  ).option("IFHASH"),
  untilFinal: flag(
    "answer when the verdict can change no more; the connection's later requests wait",
  ).option("FINAL"),
  dryRun: flag("show the result; nothing is made").option("DRYRUN"),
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

const group = { group: "documents", since: "0.3.0" } as const;

export const documentVerbs = defineVerbs(group, {
  "doc.get": {
    kind: "read",
    help: "A document as it is, or as it was. The answer shows only durable changes.",
    request: { document, at: at.option("AT") },
    response: view,
    errors: readErrors,
  },
  "doc.put": {
    kind: "change",
    help: "Makes the document this value. Answered when it is durable.",
    request: { document, value: json("JSON", { example: '{"0":["Hello"]}' }), ...conditions },
    response: accepted,
    errors: changeErrors,
  },
  "doc.patch": {
    kind: "change",
    help: "Applies a JSON Patch, all of it or nothing. Answered when it is durable.",
    request: {
      document,
      patch: json("operations, as RFC 6902 has them", {
        example: '[{"op":"add","path":"/0","value":["Hello"]}]',
      }),
      ...conditions,
    },
    response: accepted,
    errors: ["BADPATCH", ...changeErrors],
  },
  "doc.history": {
    kind: "read",
    help: "Transactions in their order, with their verdicts.",
    request: {
      document,
      from: from.option("FROM"),
      count: transactions,
      source: source.option("SOURCE", "only those of this node"),
      verdict: choice(["ok", "rejected"], "only these").option("VERDICT"),
    },
    response: history,
    errors: readErrors,
  },
  "doc.conflicts": {
    kind: "read",
    help: "Changes that a concurrent transaction overwrote, shifted or made fail.",
    request: {
      document,
      count: transactions.with({ help: "among so many last transactions (1,000)" }),
    },
    response: conflicts,
    errors: readErrors,
  },
  "doc.status": {
    kind: "read",
    help: "How a document stands on this node, and its members as this node knows them.",
    request: { document },
    response: status,
    errors: ["NODOCUMENT", "DOCUMENTDAMAGED"],
  },
  "doc.list": {
    kind: "read",
    help: "Names of documents, sorted.",
    request: page,
    response: { names: list(document, "sorted") },
  },
  "doc.evict": {
    kind: "change",
    role: "admin",
    help: "A member that is gone for good holds back finality no longer, once the others have agreed. To ask again does no harm.",
    request: { document, source, waitMs: duration("how long to wait for them (0)").option("WAIT") },
    response: {
      cut: count(
        "its transactions above this are refused everywhere; nil = not agreed yet",
      ).orNull(),
    },
    errors: ["NODOCUMENT", "NOMEMBER", "DOCUMENTDAMAGED"],
  },
});

export const documentVerbNames = Object.keys(
  documentVerbs,
) as readonly (keyof typeof documentVerbs)[];
