/**
 * `/v1/records`: raw values with HTTP conditions (RFC 9110 §13). A record's ETag is its version. A
 * failed condition gives 412 with the error table's code.
 */
import { must } from "../../../base/assert.ts";
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { detached } from "../../../machines/owner.ts";
import type { Node } from "../../../node/node.ts";
import type { Requests } from "../../../node/requests/requests.ts";
import { type ValuesOf, count, list, text } from "../../../protocol/verbs/field.ts";
import type { RecordStatusResponse } from "../../../protocol/verbs/requests.ts";
import { RecordScan, isCursor } from "../../../node/requests/record-scan.ts";
import { verbs } from "../../../protocol/verbs/verbs.ts";
import { globMatches } from "../../resp/glob.ts";
import { Refusal } from "../problem.ts";
import { recordConditions, writeRecordIf } from "../record-conditions.ts";
import { type Answer, type Route, type RouteHeader, bytesAnswer, jsonAnswer } from "../route.ts";
import { isKnown } from "../static-files.ts";
import { consistencyOf, consistencyQuery } from "../verb-routes.ts";

const octets = "application/octet-stream";
const path = "/v1/records/{key}";
const parameters = { key: verbs["record.get"].request.key };
const status = verbs["record.set"].response;
const etag = { ETag: "version of the record, in quotes" };

const ifMatch: RouteHeader = {
  name: "If-Match",
  description: "only if the record has one of these versions; * means only if it exists",
  example: '"12"',
};
const ifNoneMatch: RouteHeader = {
  name: "If-None-Match",
  description: "only if the record has none of these versions; * means only if it does not exist",
  example: "*",
};

export function recordRoutes(requests: Requests, node: Node): readonly Route[] {
  return [
    listRoute(node),
    getRoute(requests),
    putRoute(requests),
    {
      method: "DELETE",
      path,
      group: "records",
      role: "write",
      summary: "Delete a record",
      parameters,
      headers: [ifMatch, ifNoneMatch],
      once: true,
      answers: { 200: { description: "deleted", json: status } },
      errors: ["BADKEY", "EXISTS", "NOTFOUND", "VERSIONCONFLICT"],
      handle: async (call) => {
        const key = must(call.parameters["key"]);
        const context = { owner: detached, requestId: call.requestId };
        const response = await writeRecordIf(
          requests,
          { key, call },
          async ({ ifAbsent, ifPresent, ifVersion = ifAbsent === true ? 0 : undefined }) => {
            const request = ifVersion === undefined ? { key } : { key, ifVersion };
            const deleted = await requests.call("record.delete", request, context);
            const failed = ifPresent === true && deleted.status === "missing";
            return failed ? { ...deleted, status: "notfound" } : deleted;
          },
        );
        return written(key, response);
      },
    },
  ];
}

function getRoute(requests: Requests): Route {
  return {
    method: "GET",
    path,
    group: "records",
    role: "read",
    summary: "Get a record's value",
    parameters,
    query: consistencyQuery,
    ignoresUnknownQuery: true,
    headers: [
      {
        ...ifNoneMatch,
        description: "respond with 304 if the record still has this version",
        example: '"12"',
      },
      ifMatch,
    ],
    answers: {
      200: { description: "the raw value", mediaType: octets, headers: etag },
      304: { description: "the record has the version that If-None-Match names", headers: etag },
    },
    errors: ["BADKEY", "NOTFOUND", "VERSIONCONFLICT"],
    handle: async (call) => {
      const key = must(call.parameters["key"]);
      const wanted = recordConditions({ "if-match": call.headers["if-match"] }, key);
      const context = { owner: detached, consistency: consistencyOf(call) };
      const { version, value } = await requests.call("record.get", { key }, context);
      if (value === null) throw notFound(key);
      wanted.checkWrite(String(version));
      const headers = { etag: `"${version}"` };
      if (isKnown(call, headers.etag)) return { status: 304, headers, body: { kind: "none" } };
      return bytesAnswer(value, octets, headers);
    },
  };
}

const putQuery = { expiryMs: verbs["record.set"].request.expiryMs };

function putRoute(requests: Requests): Route {
  return {
    method: "PUT",
    path,
    group: "records",
    role: "write",
    summary: "Create or update a record",
    description: "The body is the value, whatever its content type.",
    parameters,
    query: putQuery,
    headers: [ifMatch, ifNoneMatch],
    body: { raw: "the value", maxBytes: limits.valueMaxBytes },
    once: true,
    answers: {
      201: { description: "created", json: status, headers: etag },
      200: { description: "updated", json: status, headers: etag },
    },
    errors: ["BADKEY", "TOOLARGE", "EXISTS", "NOTFOUND", "VERSIONCONFLICT"],
    handle: async (call) => {
      const key = must(call.parameters["key"]);
      const value = call.bytes ?? Buffer.alloc(0);
      const query = call.query as { expiryMs?: number };
      const context = { owner: detached, requestId: call.requestId };
      const response = await writeRecordIf(requests, { key, call }, (condition) =>
        requests.call("record.set", { key, value, ...query, ...condition }, context),
      );
      return written(key, response);
    },
  };
}

const listQuery = {
  cursor: count("cursor from the previous page; 0 starts a new scan").optional(),
  count: count("approximate number of keys to visit", {
    min: 1,
    max: limits.scanMaxCount,
  }).optional(),
  match: text("a glob, as in SCAN. It filters the keys that were visited, so a page may be empty", {
    max: limits.recordKeyMaxBytes,
  }).optional(),
  ...consistencyQuery,
};

const listed = {
  cursor: count("cursor for the next page; 0 if the scan is complete"),
  keys: list(parameters.key, "in no particular order"),
};

/** As in SCAN, a record that exists throughout is listed exactly once. */
function listRoute(node: Node): Route {
  return {
    method: "GET",
    path: "/v1/records",
    group: "records",
    role: "read",
    summary: "List record keys, one page at a time",
    query: listQuery,
    answers: { 200: { description: "a page of keys and the next cursor", json: listed } },
    handle: async (call) => {
      const {
        cursor = 0,
        count: wanted = 100,
        match = "*",
      } = call.query as ValuesOf<typeof listQuery>;
      if (!isCursor(cursor, node))
        throw new TrubaError(
          "BADVALUE",
          `cursor is ${cursor}; it must be 0 or a cursor from a previous page`,
        );
      const scan = new RecordScan(node, { cursor, count: wanted });
      await scan.query(consistencyOf(call) === "local");
      const pattern = Buffer.from(match, "utf8").toString("latin1");
      const keys = scan.keys
        .filter((key) => globMatches(pattern, key))
        .map((key) => Buffer.from(key, "latin1").toString("utf8"));
      return jsonAnswer({ cursor: scan.cursor, keys });
    },
  };
}

function written(key: string, response: RecordStatusResponse): Answer {
  const { status: done, version } = response;
  const headers = { etag: `"${version}"` };
  switch (done) {
    case "created":
      return { ...jsonAnswer(response, 201), headers };
    case "updated":
      return { ...jsonAnswer(response), headers };
    case "deleted":
      return jsonAnswer(response);
    case "missing":
      throw notFound(key);
    case "exists":
      throw new Refusal("EXISTS", `the record ${key} exists, with version ${version}`, {
        status: 412,
        headers,
      });
    case "notfound":
      throw new Refusal("NOTFOUND", `there is no record ${key}`, { status: 412 });
    case "conflict":
      throw new Refusal("VERSIONCONFLICT", `the record ${key} has version ${version}`, {
        status: 412,
        ...(version === 0 ? {} : { headers }),
      });
    default:
      return done satisfies never;
  }
}

function notFound(key: string): TrubaError {
  return new TrubaError("NOTFOUND", `there is no record ${key}`);
}
