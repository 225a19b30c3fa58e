/** The responses of document verbs as fields. The compiler checks them against `documents.ts`. */
import { limits } from "../../base/limits.ts";
import type {
  Accepted,
  Conflict,
  DocumentStatus,
  DocumentView,
  HistoryPage,
} from "../documents.ts";
import {
  type Field,
  anyJson,
  choice,
  count,
  either,
  flag,
  list,
  map,
  name,
  object,
  text,
} from "./field.ts";

export const document = name("document", "name of the document", {
  code: "BADDOCUMENTNAME",
  example: "plan",
});
export const source = text("name of the member", { example: "a" });
export const id = count("transaction number, from 1 for each source", { example: 2 });
export const final = flag("whether the position and the verdict can no longer change");
export const hash = text("SHA-256 of the document's canonical JSON, in hexadecimal", {
  example: "44136fa355b3678a1146ad16f7e8649e94fb4fc21fe77e8310c060f61caaff8a",
});
export const vclock = map(count("transactions"), "number of transactions from each source").with({
  example: { a: 2, b: 1 },
});

const path = text("JSON Pointer", { example: "/0" });
const value = (help: string) => anyJson(help, { example: 1 }).optional();
const time = (help: string) => count(`${help}, in ms since 1970`, { example: 1_767_225_600_000 });
const stamp = (help: string) =>
  object({ ms: time("wall time"), counter: count("counter within the millisecond") })
    .with({ help })
    .orNull();

const verdict = either(
  object({ kind: choice(["ok"], "the transaction was applied") }),
  object({
    kind: choice(["rejected"], "the transaction changed nothing"),
    operation: count("index of the failed operation, from 0"),
    op: text("its op", { example: "test" }),
    path,
    reason: text("stable code for the reason", { example: "test-failed" }),
    text: text("human-readable reason", { example: "/0 is not as expected" }),
    expected: value("value that a test expected"),
    actual: value("value that the test found; absent if there was none"),
  }),
  "outcome of the transaction at its position",
);

const total = count("number of transactions in the document", { example: 3 });
const finalCount = count("number of final transactions", { example: 3 });
const counts = {
  transactions: total,
  final: finalCount,
  rejected: count("number of rejected transactions"),
};

export const view: Field<DocumentView> = object({
  name: document,
  text: text("the document as canonical JSON", { example: "{}" }),
  hash,
  vclock,
  ...counts,
}).with({
  help: "name, text: canonical JSON, hash: its SHA-256, vclock, transactions, final, rejected",
});

export const accepted: Field<Accepted> = object({
  source: source.with({ help: "author of the transaction; absent if none was created" }).optional(),
  id: id.optional(),
  verdict,
  final,
  vclock,
  hash: hash
    .with({
      help: `absent in a repeat, and for a document over ${limits.documentHashedMaxBytes} bytes`,
    })
    .optional(),
  text: text("in a dry run: the resulting document").optional(),
}).with({
  help: "source, id: of the transaction, if one was created; verdict, final; vclock, hash: of the resulting document; text: in a dry run",
});

const placed = object({
  source,
  id,
  position: count("position in the order, from 1", { example: 3 }),
  stamp: stamp("null for a plain peer's transaction that is not adopted yet"),
  operations: list(anyJson("an operation"), "the JSON Patch").with({
    example: [{ op: "add", path: "/0", value: ["Hello"] }],
  }),
  verdict,
  final,
  kind: choice(["patch", "record"], "a record is internal and does not change the document"),
  arrivedMs: time("when this node received it").optional(),
  seen: vclock.with({ help: "what its author had seen from other sources" }).optional(),
});

export const history: Field<HistoryPage> = object({
  transactions: list(placed, "in their order"),
  total,
  final: finalCount,
  next: count("`from` of the next page; absent on the last page").optional(),
}).with({ help: "transactions, total, final, and next: FROM of the next page, if there is one" });

const conflict: Field<Conflict> = object({
  kind: choice(["rejected", "shadowed", "drift"], "what happened to the losing change"),
  path,
  loser: object({ source, id }),
  winner: object({ source, id }).optional(),
  lost: value("value that the loser wrote"),
  kept: value("current value"),
  text: text("human-readable description", { example: "b:1 overwrote a:2" }),
});

export const conflicts = { conflicts: list(conflict, "among the examined transactions") };

const member = object({
  source,
  kind: choice(["self", "truba", "plain", "evicted"], "kind of member"),
  vclock: vclock.with({ help: "its last reported vector clock" }).orNull(),
  hash: hash.orNull(),
  clock: stamp("it issues no transaction at or before this stamp"),
  heardMs: time("when it last reported").orNull(),
  cut: count("if it is evicted: its transactions above this id are rejected").orNull().optional(),
});

export const status: Field<DocumentStatus> = object({
  name: document,
  source,
  view: object({ name: document, hash, vclock, ...counts }),
  agreement: choice(
    ["converged", "not heard", "catching up", "DIVERGED"],
    "whether all members hold the same state; not heard: one has been silent since this node started",
  ),
  frontier: stamp("no new transaction can appear at or before this stamp"),
  members: list(member, "as this node knows them"),
  lenient: flag("whether a peer's replace of a missing member counts as add"),
  stateBytes: count("approximate size of the document in memory"),
  historyBytes: count("approximate size of its history on disk"),
  redone: count("transactions undone and reapplied since the node started"),
  redoneLongest: count("the most transactions reapplied at one time"),
  refused: object({
    forged: count("different payloads under a known Id"),
    evicted: count("Ids above the cut of an eviction"),
    malformed: count("messages that are not transactions"),
  }),
}).with({ help: "name, source, view, agreement, frontier, members, lenient, sizes and counts" });
