/** Runs a document verb for a network client, over RESP or HTTP. */
import { type DocumentNode, callDocument } from "../node/document-call.ts";
import type { AnyDocumentRequest, DocumentVerb } from "../protocol/document-requests.ts";
import type { HistoryPage } from "../protocol/documents.ts";

/** The JSON length at which a page of history ends, since each transaction may be 1 MiB. */
const pageMaxLength = 4_194_304;

/** `fields` must have been checked against the verb table. Rejects as {@link callDocument} does. */
export async function serveDocument(
  node: DocumentNode,
  verb: DocumentVerb,
  fields: Readonly<Record<string, unknown>>,
  signal: AbortSignal,
): Promise<object> {
  // A large 64-bit number arrives as a bigint or as text.
  const request = "from" in fields ? { ...fields, from: Number(fields["from"]) } : fields;
  const response = await callDocument(node, { verb, request } as AnyDocumentRequest, signal);
  return verb === "doc.history" ? bounded(response as HistoryPage) : response;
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
