/** Waits until a transaction is final: nothing can precede it any more, so its verdict stays. */
import { TrubaError } from "../../base/errors.ts";
import type { HistoryPage, Verdict, VerdictOf } from "../../protocol/documents.ts";
import { documentReader } from "./document-feed.ts";
import type { DocumentParts } from "./document-values.ts";

/** A transaction of a document, by its author and number. */
export interface TransactionName {
  readonly source: string;
  readonly id: number;
}

const pageCount = 1_000;
/** The transaction is usually the last one, and each transaction read comes with its patch. */
const firstSearchCount = 2;

/** Returns the final verdict. Rejects with the signal's reason, the watch's error, or CLOSED. */
export async function whenFinal(
  document: DocumentParts<never, unknown>,
  transaction: TransactionName,
  signal: AbortSignal | undefined,
): Promise<Verdict> {
  const reader = documentReader(document, signal);
  const isIt = ({ source, id, final }: VerdictOf): boolean =>
    final && source === transaction.source && id === transaction.id;
  const failed = (error: unknown): undefined => {
    // Ending the wait also fails a pending request, with a less useful error.
    if (reader.isOpen) throw error;
  };
  try {
    do {
      for (let event = reader.feed.take(); event !== undefined; event = reader.feed.take()) {
        // The transaction may have become final before this snapshot.
        const verdict =
          event.kind === "snapshot"
            ? await finalVerdict(document, transaction, signal).catch(failed)
            : event.verdicts.find(isIt)?.verdict;
        if (verdict !== undefined) return verdict;
      }
    } while (await reader.wait());
  } finally {
    reader.close();
  }
  signal?.throwIfAborted();
  throw new TrubaError("CLOSED", "the database was closed");
}

/** Searches the history from its end. `undefined`: the transaction is not final. */
async function finalVerdict(
  { caller, name }: DocumentParts<never, unknown>,
  { source, id }: TransactionName,
  signal: AbortSignal | undefined,
): Promise<Verdict | undefined> {
  for (let back = firstSearchCount; ; back *= 4) {
    let from: number | undefined = -back;
    let page: HistoryPage | undefined;
    while (from !== undefined) {
      page = await caller.call(
        "doc.history",
        { document: name, source, from, count: pageCount },
        { signal },
      );
      const found = page.transactions.find((one) => one.id === id);
      if (found !== undefined) return found.final ? found.verdict : undefined;
      from = page.next;
    }
    if (page === undefined || back >= page.total) return undefined;
  }
}
