/**
 * What a caller can ask of documents. They have no partition and take no request id: a request is done by the node that is asked, and takes no part in an atomic group.
 */
import type { documentVerbs } from "./document-verbs.ts";
import type { TypesOf } from "./verb-facts.ts";

export type DocumentVerb = keyof typeof documentVerbs;

interface DocumentRequests extends TypesOf<typeof documentVerbs> {}

export type DocumentRequestOf<V extends DocumentVerb> = DocumentRequests[V]["request"];
export type DocumentResponseOf<V extends DocumentVerb> = DocumentRequests[V]["response"];

/** A verb with its request. */
export type AnyDocumentRequest = {
  readonly [V in DocumentVerb]: { readonly verb: V; readonly request: DocumentRequestOf<V> };
}[DocumentVerb];
