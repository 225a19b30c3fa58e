/** JSON schemas of the document routes, derived from the verb table where it describes them. */
import * as z from "zod";
import { limits } from "../../base/limits.ts";
import * as responses from "../../protocol/document-results.ts";
import { documentVerbs } from "../../protocol/document-verbs.ts";
import { page } from "../../protocol/field.ts";
import type { Field } from "../../protocol/field.ts";
import { objectSchema, valueSchema } from "./verb-schemas.ts";
import { choice, count, flag, object, text } from "./wire-fields.ts";

const schemaOf = ({ facts }: Field): z.ZodType => valueSchema(facts, "response");

export const documentName = schemaOf(responses.document);
export const source = schemaOf(responses.source);
export const vclock = schemaOf(responses.vclock);
export const acceptedSchema = schemaOf(responses.accepted);

const hash = schemaOf(responses.hash).optional();

/** An accepted change, with the field names of the exercise. */
export const replacedSchema = object({
  Source: source
    .nullable()
    .meta({ description: "author of the transaction; null if none was created" }),
  Id: schemaOf(responses.id).nullable(),
  final: schemaOf(responses.final),
  vclock,
  hash: hash.meta({ description: "absent if the document is large" }),
});

export const listedSchema = object({
  documents: z.array(
    object({
      name: documentName,
      vclock,
      hash: hash.meta({ description: "absent: not computed since the last change" }),
      tentative: flag("whether a transaction is not final yet"),
    }),
  ),
  next: documentName
    .optional()
    .meta({ description: "`after` of the next page; absent on the last page" }),
});

const none = { description: "null: not known" } as const;

export const linksSchema = object({
  links: z.array(
    object({
      address: text({ description: "address of the peer", example: "127.0.0.1:8081" }),
      direction: choice(["dialed", "accepted"], { description: "which side opened the link" }),
      state: choice(["up", "connecting", "waiting"], { description: "state of the link" }),
      kind: choice(["truba", "plain", "unknown"], { description: "kind of peer" }),
      source: source.nullable().meta(none),
      sinceMs: count({ description: "when it entered this state, in ms since 1970" }),
      roundTripMs: z
        .number()
        .nullable()
        .meta({ description: "round trip, in ms", examples: [0.4] }),
      skewMs: z
        .number()
        .nullable()
        .meta({ description: "the peer's wall clock minus this node's, in ms", examples: [-3] }),
      transactionsSent: count({ description: "transactions sent" }),
      transactionsReceived: count({ description: "transactions received" }),
      bytesSent: count({ description: "bytes sent" }),
      bytesReceived: count({ description: "bytes received" }),
      backlog: count({ description: "transactions not yet sent to the peer" }),
      trouble: text({ description: "the link's current problem; empty if there is none" }),
      retryInMs: count({ description: "time until the next attempt, in ms" }).nullable(),
    }),
  ),
});

export const listQuery = objectSchema(page);

/** The document name is in the path, not the query. */
const inPath = { document: true } as const;

export const readQuery = objectSchema(documentVerbs["doc.get"].request)
  .omit(inPath)
  .extend({
    whole: flag(
      "return {name, text, hash, vclock, transactions, final, rejected} instead of the document alone: for vector clocks that are too long for a header",
    ).optional(),
  });

export const writeQuery = object({
  wait: choice(["durable", "stable"], {
    description:
      "when to respond: durable (default) once the change is on disk, stable once its verdict is final",
  }).optional(),
  "dry-run": flag("show the result without changing the document").optional(),
});

const history = documentVerbs["doc.history"].request;
const conflicts = documentVerbs["doc.conflicts"].request;

/** Unlike their verbs, the REST routes reject a count that does not fit a page. */
const pageRange = { min: 1, max: limits.documentHistoryMaxCount };

export const historyQuery = objectSchema({ ...history, count: history.count.with(pageRange) })
  .omit(inPath)
  .extend({ from: z.int().optional().meta({ description: history.from.facts.help }) });

export const conflictsQuery = objectSchema({
  ...conflicts,
  count: conflicts.count.with(pageRange),
}).omit(inPath);

export const evictionSchema = object({
  source,
  cut: count({ description: "all nodes reject its transactions above this id", example: 12 }),
});
