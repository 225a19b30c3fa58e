/**
 * Document requests. They have no partition, run on the node that receives them, and cannot be part
 * of an atomic group.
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
