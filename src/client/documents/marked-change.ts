/**
 * A page that loses its connection cannot know whether its change arrived. So the first operation
 * gets a mark: an extra member, which patches ignore (RFC 6902 §4) and history keeps. The mark is
 * looked up before a resend.
 */
import { TrubaError } from "../../base/errors.ts";
import type { Json, JsonObject } from "../../base/json.ts";
import type { Accepted, HistoryPage } from "../../protocol/documents.ts";
import type { CallOptions, Channel } from "../channel.ts";

/** The member's name. */
const markName = "request";
const firstOperation = /^\s*\[\s*\{(?=\s*")/;

/** Adds the mark. An empty patch changes nothing and needs none. */
export function markedPatch(patch: string, mark: string): string {
  return patch.replace(firstOperation, `[{${JSON.stringify(markName)}:${JSON.stringify(mark)},`);
}

/** Transactions that are looked through. */
const lookedCount = 1_000;

/**
 * The result of the marked change, sent at `sentMs` of log time; `undefined` if it has not arrived.
 * Rejects as a channel does, or with UNKNOWNOUTCOME if too many changes have followed.
 */
export async function findChange(
  channel: Channel,
  change: { readonly document: string; readonly mark: string; readonly sentMs: number },
  options: Omit<CallOptions, "requestId">,
): Promise<Accepted | undefined> {
  const { document, mark, sentMs } = change;
  const query = { document, from: -lookedCount, count: lookedCount };
  const page = await channel.document("doc.history", query, options).catch((error: unknown) => {
    if (error instanceof TrubaError && error.code === "NODOCUMENT") return undefined;
    throw error;
  });
  const transactions = page?.transactions ?? [];
  const found = transactions.findLast(({ operations }) => markOf(operations[0]) === mark);
  if (found !== undefined) {
    const { source, id, verdict, final } = found;
    const { view } = await channel.document("doc.status", { document }, options);
    return { source, id, verdict, final, vclock: view.vclock, hash: view.hash };
  }
  if (transactions.length < lookedCount || (transactions[0]?.stamp?.ms ?? Infinity) < sentMs)
    return undefined;
  const text = `whether the change arrived is not known: document ${document} has ${lookedCount} later ones`;
  throw new TrubaError("UNKNOWNOUTCOME", text);
}

/** Marks as `RequestIds` makes them; a member of the same name that users have is theirs. */
const markForm = /^~[\w-]{16}~\d+~\d+$/;

/** The page as the authors of its changes gave them. */
export function withoutMarks(page: HistoryPage): HistoryPage {
  const transactions = page.transactions.map((one) => {
    const [first, ...rest] = one.operations;
    if (!markForm.test(String(markOf(first)))) return one;
    const { [markName]: _, ...operation } = first as JsonObject;
    return { ...one, operations: [operation, ...rest] };
  });
  return { ...page, transactions };
}

function markOf(operation: Json | undefined): unknown {
  if (typeof operation !== "object" || operation === null) return undefined;
  return (operation as Readonly<Record<string, unknown>>)[markName];
}
