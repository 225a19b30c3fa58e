/**
 * `If-Match` and `If-None-Match` for records, parsed by document-conditions.ts. A record's tag is
 * its version in quotes.
 *
 * Native conditions (exists, is absent, has this version) are checked as the write is applied, so a
 * retry with its `Idempotency-Key` gets the same response. Other conditions use compare-and-set on
 * the current version.
 */
import type { IncomingHttpHeaders } from "node:http";
import { TrubaError } from "../../base/errors.ts";
import { detached } from "../../machines/owner.ts";
import type { Requests } from "../../node/requests/requests.ts";
import type { RecordStatusResponse, RequestOf } from "../../protocol/verbs/requests.ts";
import { Conditions, type ConflictOf, weakNeverMatches } from "./document-conditions.ts";
import { Refusal } from "./problem.ts";
import type { HttpCall } from "./route.ts";

export type RecordCondition = Pick<RequestOf<"record.set">, "ifAbsent" | "ifPresent" | "ifVersion">;

/** Compare-and-set attempts on a contended record before the condition counts as failed. */
const triesMaxCount = 8;

/** Throws TrubaError BADVALUE for a malformed condition. */
export function recordConditions(headers: IncomingHttpHeaders, key: string): Conditions {
  return new Conditions(headers, recordConflict(key));
}

/** Calls `write` if the conditions hold. Throws its errors, or a Refusal with status 412. */
export async function writeRecordIf(
  requests: Requests,
  { key, call }: { readonly key: string; readonly call: HttpCall },
  write: (condition: RecordCondition) => Promise<RecordStatusResponse>,
): Promise<RecordStatusResponse> {
  const conditions = recordConditions(call.headers, key);
  const own = nativeCondition(conditions);
  if (own !== undefined) return write(own);
  for (let tries = 1; ; tries++) {
    const version = await versionOf(requests, key);
    conditions.checkWrite(version === 0 ? undefined : String(version));
    // A retry would be compared against the version that its first attempt wrote.
    if (call.requestId !== undefined)
      throw new TrubaError(
        "BADVALUE",
        "a request with an Idempotency-Key may have only one condition: If-None-Match: *, or If-Match with * or one version; nothing was changed",
      );
    const response = await write({ ifVersion: version });
    if (response.status !== "conflict" || tries >= triesMaxCount) return response;
  }
}

/** The condition as a native record condition, if there is one. */
function nativeCondition({ simple, only }: Conditions): RecordCondition | undefined {
  if (simple === "any") return {};
  if (simple === "*") return { ifPresent: true };
  if (simple === "none") return { ifAbsent: true };
  const version = /^(0|[1-9]\d{0,15})$/.test(only ?? "") ? Number(only) : Number.NaN;
  return Number.isSafeInteger(version) ? { ifVersion: version } : undefined;
}

/** Returns 0 if the record does not exist. */
async function versionOf(requests: Requests, key: string): Promise<number> {
  const { version, value } = await requests.call("record.get", { key }, { owner: detached });
  return value === null ? 0 : version;
}

function recordConflict(key: string): ConflictOf {
  return (header, version, isWeak) => {
    if (version === undefined)
      return new Refusal("NOTFOUND", `there is no record ${key}`, { status: 412 });
    const code = header === "If-Match" ? "VERSIONCONFLICT" : "EXISTS";
    const why = isWeak ? `, ${weakNeverMatches}` : "";
    return new Refusal(code, `${header} failed: the record ${key} has version ${version}${why}`, {
      status: 412,
      headers: { etag: `"${version}"` },
    });
  };
}
