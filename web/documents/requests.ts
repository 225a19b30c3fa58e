/** Requests for a document's status and history. */
import type { Json } from "../../src/base/json.ts";
import { withoutLibraryIds } from "../../src/client/documents/retried-change.ts";
import type { LinkStatus } from "../../src/documents/vocabulary.ts";
import type {
  DocumentStatus,
  HistoryPage,
  PlacedTransaction,
} from "../../src/protocol/documents.ts";
import { queryText } from "../address.ts";
import { hasCode, sendForJson } from "../http.ts";
import { operationsOf, valueAt } from "./operations.ts";

/** A search reads this many positions per step, and gives up after `searchMaxSteps` steps. */
const searchStepCount = 1_000;
const searchMaxSteps = 10;

export function documentUrl(name: string, suffix = ""): string {
  return `v1/documents/${encodeURIComponent(name)}${suffix}`;
}

export interface Peers {
  /** `undefined` until the document's first patch. */
  readonly status: DocumentStatus | undefined;
  readonly links: readonly LinkStatus[];
}

export async function loadPeers(name: string, signal: AbortSignal): Promise<Peers> {
  const [status, { links }] = await Promise.all([
    sendForJson<DocumentStatus>(documentUrl(name, "/status"), { signal }).catch(
      (error: unknown) => {
        if (hasCode(error, "NODOCUMENT")) return undefined;
        throw error;
      },
    ),
    sendForJson<Pick<Peers, "links">>("v1/document-links", { signal }),
  ]);
  return { status, links };
}

interface Search {
  /** The newest position to read. */
  readonly end: number;
  readonly count: number;
  readonly source?: string;
  readonly verdict?: string;
  /** A filter, called on transactions from newest to oldest. */
  readonly matches?: (transaction: PlacedTransaction) => boolean;
  readonly signal?: AbortSignal;
}

/** Searches backwards. Returns the matches, newest first, and the oldest position that it read. */
export async function searchHistory(name: string, search: Search) {
  const { end, count, source, verdict, matches, signal } = search;
  const step = source || verdict || matches ? searchStepCount : count;
  const transactions: PlacedTransaction[] = [];
  let from = end + 1;
  for (let steps = 0; steps < searchMaxSteps && from > 1; steps++) {
    const until = from - 1;
    from = Math.max(1, from - step);
    const read: PlacedTransaction[] = [];
    // The node reads forwards, and ends a page early if its patches are large.
    for (let next = from; next <= until;) {
      const query = queryText({ from: next, count: until - next + 1, source, verdict });
      const page = await sendForJson<HistoryPage>(documentUrl(name, `/history${query}`), {
        signal,
      }).then(withoutLibraryIds);
      read.push(...page.transactions.filter(({ position }) => position <= until));
      next = page.next !== undefined && page.next > next ? page.next : Infinity;
    }
    for (const transaction of read.toReversed())
      if ((matches?.(transaction) ?? true) && transactions.push(transaction) === count)
        return { transactions, from: transaction.position };
  }
  return { transactions, from };
}

/**
 * Like {@link searchHistory}, but keeps the final transactions of an `earlier`, unfiltered result,
 * which may be large. An unknown writer can still shift them, so the newest is read again.
 */
export async function updatedHistory(
  name: string,
  search: Search,
  earlier: readonly PlacedTransaction[],
) {
  const [newest, ...older] = earlier.filter(({ final }) => final);
  const count = search.end - (newest?.position ?? -Infinity) + 1;
  if (newest !== undefined && count > 0 && count < search.count) {
    const { transactions: read } = await searchHistory(name, { ...search, count });
    const { source, id, position } = read.at(-1) ?? {};
    if (source === newest.source && id === newest.id && position === newest.position) {
      const transactions = [...read, ...older].slice(0, search.count);
      return { transactions, from: search.end - transactions.length + 1 };
    }
  }
  return searchHistory(name, search);
}

/**
 * Returns a filter for transactions that wrote at, above or below the pointer. It identifies an
 * appended element by counting from the end of its array, but does not track other insertions and
 * removals.
 */
export function writesAt(document: Json, pointer: string): NonNullable<Search["matches"]> {
  const slash = pointer.lastIndexOf("/");
  const parentPointer = pointer.slice(0, slash);
  const parent = valueAt(document, parentPointer);
  let later = Array.isArray(parent) ? parent.length - 1 - Number(pointer.slice(slash + 1)) : 0;
  const overlaps = (path: string): boolean =>
    `${pointer}/`.startsWith(`${path}/`) || path.startsWith(`${pointer}/`);
  return (transaction) =>
    transaction.kind === "patch" &&
    operationsOf(transaction)
      .toReversed()
      .some(({ op, path, from = "" }) => {
        if (op === "test") return false;
        if (pointer !== "" && path === `${parentPointer}/-`) return later-- === 0;
        return overlaps(path) || (op === "move" && overlaps(from));
      });
}
