/** Executes document requests, on the document registry instead of a partition. */
import { offAbort, onAbort } from "../../base/abort.ts";
import type { Clock } from "../../base/time/clock.ts";
import type { ChangeOptions, DocumentService } from "../../documents/vocabulary.ts";
import type { HistoryPage } from "../../protocol/documents.ts";
import { momentOf } from "../../protocol/moment.ts";
import { checked } from "../../protocol/verbs/request-check.ts";
import type { DocumentRequest, RequestOf, ResponseOf } from "../../protocol/verbs/requests.ts";

/** The parts of a node that document requests need. */
interface DocumentNode {
  readonly documents: DocumentService;
  readonly clock: Clock;
}

/** One day. Timers overflow after a few weeks. */
const waitMaxMs = 86_400_000;

/** The JSON length at which a page of history ends, since each transaction may be 1 MiB. */
const pageMaxLength = 4_194_304;

/** Rejects with TrubaError, or with the signal's reason. A started change may still be applied. */
export async function callDocument(
  { documents, clock }: DocumentNode,
  given: DocumentRequest,
  { signal, isRemote = false }: { signal?: AbortSignal | undefined; isRemote?: boolean },
): Promise<object> {
  signal?.throwIfAborted();
  const asked = checked(given);
  switch (asked.verb) {
    case "doc.get": {
      const { document, at } = asked.request;
      return documents.read(document, at === undefined ? undefined : momentOf(at));
    }
    case "doc.put": {
      const { document, value, ...options } = asked.request;
      return documents.put(document, value, withSignal(options, signal));
    }
    case "doc.patch": {
      const { document, patch, ...options } = asked.request;
      return documents.patch(document, patch, withSignal(options, signal));
    }
    case "doc.history": {
      const { document, ...query } = asked.request;
      // A large 64-bit number arrives as a bigint.
      if (typeof query.from === "bigint") query.from = Number(query.from);
      const page = await documents.history(document, query);
      return isRemote ? bounded(page) : page;
    }
    case "doc.conflicts": {
      const { document, count } = asked.request;
      return { conflicts: await documents.conflicts(document, count) };
    }
    case "doc.status":
      return documents.status(asked.request.document);
    case "doc.list":
      return { names: documents.list(asked.request.after, asked.request.count) };
    case "doc.evict":
      return evict({ documents, clock }, asked.request, signal);
    default:
      return asked satisfies never;
  }
}

/** Waits at most `waitMs`; the eviction continues regardless. */
async function evict(
  { documents, clock }: DocumentNode,
  { document, source, waitMs = 0 }: RequestOf<"doc.evict">,
  signal: AbortSignal | undefined,
): Promise<ResponseOf<"doc.evict">> {
  const waiting = new AbortController();
  const timer = clock.after(Math.min(waitMs, waitMaxMs), () => waiting.abort());
  const abort = (): void => waiting.abort(signal?.reason);
  onAbort(signal, abort);
  try {
    return { cut: await documents.evict(document, source, waiting.signal) };
  } catch (error) {
    if (error === waiting.signal.reason && signal?.aborted !== true) return { cut: null };
    throw error;
  } finally {
    timer.cancel();
    offAbort(signal, abort);
  }
}

function withSignal(options: ChangeOptions, signal: AbortSignal | undefined): ChangeOptions {
  return signal === undefined ? options : { ...options, signal };
}

/** The first transaction is always kept, whatever its length. */
function bounded(page: HistoryPage): HistoryPage {
  let length = 0;
  for (const [i, transaction] of page.transactions.entries()) {
    length += JSON.stringify(transaction).length;
    if (length > pageMaxLength && i > 0)
      return { ...page, transactions: page.transactions.slice(0, i), next: transaction.position };
  }
  return page;
}
