/** `/v1/documents`: the REST routes that list, read and change documents. */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import { checkedJson, checkedPatch } from "../../../documents/document-change.ts";
import type { Documents } from "../../../documents/documents.ts";
import { replacement } from "../../../documents/request-index.ts";
import type { Accepted, ChangeOptions } from "../../../documents/vocabulary.ts";
import {
  accepted as acceptedResponse,
  document as documentName,
} from "../../../protocol/verbs/document-results.ts";
import { documentVerbs } from "../../../protocol/verbs/document-verbs.ts";
import { momentOf } from "../../../protocol/moment.ts";
import { patchMediaType, textOf } from "../bodies.ts";
import { Conditions, ifMatch, ifNoneMatch } from "../document-conditions.ts";
import {
  type Changed,
  acceptedAnswer,
  changeIf,
  changeOptionsOf,
  isConflict,
  viewAnswer,
} from "../document-forms.ts";
import { listQuery, listedResponse, readQuery, writeQuery } from "../document-route-fields.ts";
import { type Route, jsonAnswer } from "../route.ts";

const path = "/v1/documents/{name}";
const parameters = { name: documentName };

const etag = { ETag: "hash of the canonical JSON, in quotes" };

const changing = {
  path,
  group: "documents",
  role: "write",
  parameters,
  query: writeQuery,
  headers: [ifMatch, ifNoneMatch],
  once: true,
} as const;

export function documentRoutes(documents: Documents): readonly Route[] {
  return [listRoute(documents), getRoute(documents), putRoute(documents), patchRoute(documents)];
}

function listRoute(documents: Documents): Route {
  return {
    method: "GET",
    path: "/v1/documents",
    group: "documents",
    role: "read",
    summary: "Lists documents by name, a page at a time",
    query: listQuery,
    answers: { 200: { description: "a page of documents", json: listedResponse } },
    handle: (call) => {
      const { after, count = 100 } = call.query as { after?: string; count?: number };
      const names = documents.list(after, count);
      const listed = names.map((name) => {
        const { vclock = {}, hash, tentative = false } = documents.head(name) ?? {};
        return { name, vclock, ...(hash === undefined ? {} : { hash }), tentative };
      });
      const isFullPage = names.length === Math.min(count, limits.listMaxCount);
      return jsonAnswer({ documents: listed, next: isFullPage ? names.at(-1) : undefined });
    },
  };
}

function getRoute(documents: Documents): Route {
  return {
    method: "GET",
    path,
    group: "documents",
    role: "read",
    summary: "Returns the current or an earlier version of a document",
    description:
      "Canonical JSON (RFC 8785): members sorted by name, no whitespace. Only durable changes are visible.",
    parameters,
    query: readQuery,
    headers: [
      {
        ...ifNoneMatch,
        description: "respond with 304 if the document still has one of these hashes",
      },
      ifMatch,
    ],
    answers: {
      200: {
        description: "the document",
        mediaType: "application/json",
        headers: {
          ...etag,
          "Truba-Vclock":
            "vector clock, as JSON in ASCII; omitted if it is long (see the parameter whole)",
          "Truba-Transactions": "number of transactions",
          "Truba-Final": "number of final transactions",
          "Truba-Rejected": "number of rejected transactions",
          "Accept-Patch": "media type that PATCH accepts",
        },
      },
      304: { description: "not modified", headers: etag },
    },
    errors: ["HASHCONFLICT", ...documentVerbs["doc.get"].errors],
    handle: async (call) => {
      const { at, whole = false } = call.query as { at?: string; whole?: boolean };
      const conditions = new Conditions(call.headers);
      const name = must(call.parameters["name"]);
      const view = await documents.read(name, at === undefined ? undefined : momentOf(at));
      return whole ? jsonAnswer(view) : viewAnswer(view, conditions);
    },
  };
}

function putRoute(documents: Documents): Route {
  return {
    ...changing,
    method: "PUT",
    summary: "Replaces the whole document with any JSON value",
    description: "One transaction that replaces everything. Use PATCH to change a part.",
    body: {
      raw: "the value",
      mediaType: "application/json",
      example: { "0": ["Hello", "World"] },
      maxBytes: limits.documentPatchMaxBytes,
    },
    answers: {
      200: { description: "the document was replaced", json: acceptedResponse, headers: etag },
      201: { description: "the document was created", json: acceptedResponse, headers: etag },
    },
    errors: ["BADCONTENTTYPE", ...documentVerbs["doc.put"].errors],
    handle: async (call) => {
      const name = must(call.parameters["name"]);
      const value = textOf(must(call.bytes));
      const options = changeOptionsOf(call);
      const conditions = new Conditions(call.headers);
      let status = 200;
      const put = async (change: (more: ChangeOptions) => Promise<Accepted>): Promise<Accepted> => {
        const { accepted, made } = await (conditions.simple === "any"
          ? putOrMake(change)
          : changeIf(documents, name, conditions, change));
        if (made && options.dryRun !== true) status = 201;
        return accepted;
      };
      // The id is looked up first, since the conditions of a repeat may have ceased to hold.
      const putOnce = (requestId: string): Promise<Accepted> => {
        const operations = replacement(checkedJson(value, "the document"));
        return documents.requestIndex.once({ ...options, name, requestId, operations }, (patch) =>
          put((more) => documents.patch(name, patch, { ...options, ...more })),
        );
      };
      const accepted = await (call.requestId === undefined
        ? put((more) => documents.put(name, value, { ...options, ...more }))
        : putOnce(call.requestId));
      return acceptedAnswer(accepted, status);
    },
  };
}

/** Of concurrent PUTs of a new document, exactly one reports its creation. */
async function putOrMake(put: (more: ChangeOptions) => Promise<Accepted>): Promise<Changed> {
  try {
    return { accepted: await put({ ifHash: "none" }), made: true };
  } catch (error) {
    if (!isConflict(error)) throw error;
    return { accepted: await put({}), made: false };
  }
}

function patchRoute(documents: Documents): Route {
  return {
    ...changing,
    method: "PATCH",
    summary: "Applies a JSON Patch (RFC 6902) atomically",
    description:
      "A document that does not exist begins as {}. Responds when the transaction is on disk. With wait=stable it responds when the verdict, possibly a rejection, is final.",
    body: {
      raw: "a JSON Patch",
      mediaType: patchMediaType,
      example: [{ op: "add", path: "/0", value: ["Hello"] }],
      maxBytes: limits.documentPatchMaxBytes,
    },
    answers: { 200: { description: "accepted", json: acceptedResponse, headers: etag } },
    errors: ["BADCONTENTTYPE", ...documentVerbs["doc.patch"].errors],
    handle: async (call) => {
      const name = must(call.parameters["name"]);
      const patch = textOf(must(call.bytes));
      const options = changeOptionsOf(call);
      const conditions = new Conditions(call.headers);
      const apply = (text: string): Promise<Accepted> =>
        changeIf(documents, name, conditions, (more) =>
          documents.patch(name, text, { ...options, ...more }),
        ).then(({ accepted }) => accepted);
      const { requestId } = call;
      if (requestId === undefined) return acceptedAnswer(await apply(patch));
      const change = { ...options, name, requestId, operations: checkedPatch(patch) };
      return acceptedAnswer(await documents.requestIndex.once(change, apply));
    },
  };
}
