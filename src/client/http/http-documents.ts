/**
 * Documents over HTTP at `/v1/documents/NAME`: JSON as body, hash as ETag, counts in headers. Unlike
 * with `POST /v1/doc.*`, a browser can revalidate a document that it has cached, and a proxy can
 * grant access by the name in the path.
 */
import type { DocumentView } from "../../protocol/documents.ts";
import type { DocumentRequest, RequestOf } from "../../protocol/verbs/requests.ts";
import { checkDocumentName } from "../../protocol/text-formats.ts";
import { badAnswer, type HttpExchange, queryText } from "./http-wire.ts";

/** Throws TrubaError BADDOCUMENTNAME, since a name such as ".." would lead to another route. */
export function documentPath(document: string): string {
  checkDocumentName(document);
  return `/v1/documents/${document}`;
}

export function documentExchange(asked: DocumentRequest): HttpExchange {
  const { verb, request } = asked;
  if (verb === "doc.list") return read(`/v1/documents${queryText({ ...request })}`);
  const path = documentPath(request.document);
  switch (verb) {
    case "doc.get":
      return read(path + queryText({ at: request.at }));
    case "doc.history": {
      const { document: _, ...query } = request;
      return read(`${path}/history${queryText(query)}`);
    }
    case "doc.conflicts":
      return read(`${path}/conflicts${queryText({ count: request.count })}`);
    case "doc.status":
      return read(`${path}/status`);
    case "doc.put":
      return { ...change(path, request, "json"), method: "PUT", body: request.value };
    case "doc.patch":
      return { ...change(path, request, "json-patch+json"), method: "PATCH", body: request.patch };
    case "doc.evict": {
      const { source, waitMs = 0 } = request;
      const body = JSON.stringify({ source });
      return { method: "POST", path: `${path}/evict`, body, waitMs, changes: true };
    }
    default:
      return verb satisfies never;
  }
}

/** The fallback request if the vector clock header is missing: too long, or cut by a proxy. */
export function wholeExchange(
  { verb, request }: DocumentRequest,
  { headers }: Response,
): HttpExchange | undefined {
  if (verb !== "doc.get" || headers.has("truba-vclock")) return undefined;
  return read(documentPath(request.document) + queryText({ at: request.at, whole: "true" }));
}

/** Converts an HTTP response to the verb's response. Rejects with TrubaError BADANSWER. */
export async function answerOf(asked: DocumentRequest, response: Response): Promise<object> {
  const text = await response.text();
  if (asked.verb === "doc.get") return viewOf(asked.request.document, text, response.headers);
  const answer = objectIn(text);
  if (asked.verb !== "doc.list") return answer;
  const { documents } = answer as { readonly documents?: unknown };
  if (!Array.isArray(documents)) throw badAnswer("a list without documents");
  return { names: (documents as readonly { readonly name: string }[]).map(({ name }) => name) };
}

function objectIn(text: string): object {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw badAnswer("a body that is not JSON");
  }
  if (typeof value !== "object" || value === null) throw badAnswer("JSON that is not an object");
  return value;
}

function viewOf(name: string, text: string, headers: Headers): DocumentView {
  const header = (of: string): string => {
    const value = headers.get(of);
    if (value === null) throw badAnswer(`a document without ${of}, or its header is not exposed`);
    return value;
  };
  return {
    name,
    text,
    hash: header("etag").replace(/^(?:W\/)?"|"$/g, ""),
    vclock: objectIn(header("truba-vclock")) as DocumentView["vclock"],
    transactions: Number(header("truba-transactions")),
    final: Number(header("truba-final")),
    rejected: Number(header("truba-rejected")),
  };
}

function read(path: string): HttpExchange {
  return { method: "GET", path };
}

function change(
  path: string,
  { ifHash, untilFinal = false, dryRun = false, requestId }: Omit<RequestOf<"doc.put">, "value">,
  subtype: string,
): Pick<HttpExchange, "path" | "headers" | "changes" | "requestId"> {
  const query = queryText({
    wait: untilFinal ? "stable" : undefined,
    "dry-run": dryRun ? "true" : undefined,
  });
  const headers = { ...condition(ifHash), "content-type": `application/${subtype}` };
  return { path: path + query, headers, changes: !dryRun, requestId };
}

function condition(ifHash: string | undefined): Readonly<Record<string, string>> {
  if (ifHash === undefined) return {};
  if (ifHash === "none") return { "if-none-match": "*" };
  // Text that an entity tag cannot hold is not a hash, and must fail like any other mismatch.
  return { "if-match": ifHash === "*" ? "*" : `"${ifHash.replaceAll(/[^!#-~]/g, "?")}"` };
}
