/** Checks a request against its route. The functions throw TrubaError. */
import { TrubaError } from "../../base/errors.ts";
import { requestIdProblem } from "../../machines/once/request-id.ts";
import { isDryRunOption } from "../../protocol/dry-run-option.ts";
import { withoutChecksum } from "../../protocol/request-id-spelling.ts";
import { isMediaType, parseJson } from "./bodies.ts";
import type { HttpCall, Route } from "./route.ts";
import { type Values, dryRunHint, fromQuery, fromWire } from "./wire.ts";

/** Checks what arrives before the body. */
export function checkedHead(
  route: Route,
  headers: HttpCall["headers"],
  given: Values,
): Pick<HttpCall, "query" | "requestId"> {
  // Documents have a dry-run option of their own.
  if (route.role !== "read" && !changesDocument(route)) refuseIgnoredLimits(route, headers, given);
  const query = fromQuery(route, given);
  const key = headers["idempotency-key"];
  const requestId = route.once === true ? requestIdOf(key) : undefined;
  if (route.once !== true && key !== undefined && changesDocument(route))
    throw idempotencyUnsupported(route);
  refuseUnknownConditions(route, headers);
  return { query, requestId };
}

/** `given` is `undefined` if the request has no body. */
export function checkedBody(
  { body }: Route,
  headers: HttpCall["headers"],
  given: Buffer | undefined,
): Pick<HttpCall, "json" | "bytes"> {
  if (body === undefined) return { json: undefined, bytes: undefined };
  const bytes = given ?? Buffer.alloc(0);
  if (body.ignoredWithout?.test(String(bytes)) === false) return { json: {}, bytes: undefined };
  const isJson = isMediaType(headers["content-type"], "application/json");
  if (body.json === undefined || (body.raw !== undefined && !isJson))
    return { json: undefined, bytes };
  if (given === undefined && body.optional !== true)
    throw new TrubaError(
      "BADJSON",
      "there is no body; it must be JSON, with content type application/json",
    );
  return {
    json: fromWire(body.json, bytes.length === 0 ? {} : parseJson(bytes)),
    bytes: undefined,
  };
}

/** Many writes ignore their query. They must not ignore a request to do less, or nothing. */
function refuseIgnoredLimits(route: Route, headers: HttpCall["headers"], query: Values): void {
  const { method, path, body } = route;
  let isDryRun = (headers["dry-run"] ?? headers["x-dry-run"]) !== undefined;
  for (const name in query) isDryRun ||= isDryRunOption(name);
  if (isDryRun)
    throw new TrubaError(
      "BADVALUE",
      `${method} ${path} has no dry-run parameter, and nothing was changed; ${dryRunHint}`,
    );
  for (const given in query) {
    const name = given.replace(/\[\]$/, "");
    if (route.query?.[name] === undefined && body?.json?.[name]?.facts?.isGuard === true)
      throw new TrubaError("BADVALUE", `${name} belongs in the JSON body; nothing was changed`);
  }
}

/** Other routes without `Idempotency-Key` are safe to retry: undelivered items are released. */
function changesDocument({ group, role }: Route): boolean {
  return (group === "documents" || group === "exercise") && role !== "read";
}

/** The error for an unsupported `Idempotency-Key`, which must not be silently ignored. */
function idempotencyUnsupported({ method, path }: Route): TrubaError {
  return new TrubaError(
    "BADVALUE",
    `${method} ${path} does not support Idempotency-Key, so a retry would repeat the change; use PUT or PATCH on /v1/documents/{name}. Nothing was changed`,
  );
}

/**
 * Rejects unsupported conditions on a write, since the client relies on them. Reads and resources
 * without entity tags may ignore conditions (RFC 9110 §13.1).
 */
function refuseUnknownConditions(
  { method, path, headers = [] }: Route,
  given: HttpCall["headers"],
) {
  if (method === "GET") return;
  for (const name of ["If-Match", "If-None-Match"]) {
    if (given[name.toLowerCase()] === undefined || headers.some((one) => one.name === name))
      continue;
    throw new TrubaError(
      "BADVALUE",
      `${method} ${path} does not support ${name}; nothing was changed`,
    );
  }
}

/** Parses a bare id or a structured-field string (RFC 9651 §3.3.3), and validates it as in RESP. */
function requestIdOf(header: string | readonly string[] | undefined): string | undefined {
  if (header === undefined) return undefined;
  const text = String(header).trim();
  const id = /^("(?:[^"\\]|\\["\\])*") *;/.exec(text)?.[1] ?? text;
  const bad = requestIdProblem(Buffer.from(withoutChecksum(id), "utf8"));
  if (bad === undefined) return id;
  throw new TrubaError("BADVALUE", `Idempotency-Key: ${bad}`);
}
