/** Validates queue requests before they are logged. Each error names the field, value and limit. */
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { canonicalInt64, int64Max, int64Min } from "../../protocol/int64.ts";
import { timeMsOf } from "../../protocol/moment.ts";
import type { Int64, Lease } from "../../protocol/requests.ts";
import { checkedCount, checkedMilliseconds } from "../checked-count.ts";

export const queueNamePattern = /^[\x21-\x7e]{1,255}$/;

/** Throws BADQUEUENAME. */
export function checkedQueueName(field: string, name: unknown): string {
  if (typeof name === "string" && queueNamePattern.test(name)) return name;
  const bytes = typeof name === "string" ? `, ${Buffer.byteLength(name)} bytes` : "";
  throw new TrubaError(
    "BADQUEUENAME",
    `${field} is ${shown(name)}${bytes}; it must be 1 to ${limits.queueNameMaxBytes} printable ASCII characters without spaces`,
  );
}

/** Throws BADVALUE. */
export function checkedInt64(field: string, value: Int64): Int64 {
  const fits =
    typeof value === "bigint"
      ? value >= int64Min && value <= int64Max
      : Number.isSafeInteger(value);
  if (fits) return canonicalInt64(value);
  throw new TrubaError(
    "BADVALUE",
    `${field} is ${shown(value)}; it must be a whole number from ${int64Min} to ${int64Max} (use a bigint beyond ±${Number.MAX_SAFE_INTEGER})`,
  );
}

/** Throws BADVALUE. */
export function checkedLeases(leases: readonly Lease[]): readonly Lease[] {
  if (!Array.isArray(leases) || leases.length < 1 || leases.length > limits.takeMaxCount)
    throw new TrubaError(
      "BADVALUE",
      `leases must be a list of 1 to ${limits.takeMaxCount} items; got ${Array.isArray(leases) ? leases.length : typeof leases}`,
    );
  for (const { task, lease } of leases) {
    checkedCount("task", task, 1, Number.MAX_SAFE_INTEGER);
    checkedCount("lease", lease, 1, Number.MAX_SAFE_INTEGER);
  }
  return leases;
}

/** Throws BADVALUE. */
export function checkedDelay(field: string, value: number): number {
  return checkedMilliseconds(field, value, 0, limits.delayMaxMs);
}

/** Throws BADVALUE. */
export function checkedLeaseMs(value: number): number {
  return checkedMilliseconds("leaseMs", value, limits.leaseMinMs, limits.leaseMaxMs);
}

/** Throws BADVALUE if the payload is not bytes, or PAYLOADTOOLARGE above the global size limit. */
export function checkedPayload(queue: string, payload: Uint8Array): Buffer {
  if (!(payload instanceof Uint8Array))
    throw new TrubaError("BADVALUE", "payload must be a Buffer or Uint8Array");
  if (payload.length > limits.valueMaxBytes)
    throw new TrubaError(
      "PAYLOADTOOLARGE",
      `payload is ${payload.length} bytes; queue "${queue}" cannot accept more than the global limit of ${limits.valueMaxBytes}`,
    );
  return asBuffer(payload);
}

/** Throws BADVALUE, PAYLOADTOOLARGE or TOOLARGE. */
export function checkedPayloads(queue: string, payloads: readonly Uint8Array[]): Buffer[] {
  checkedCount("the number of payloads", payloads.length, 1, limits.pushMaxCount);
  const checked = payloads.map((payload) => checkedPayload(queue, payload));
  const bytes = checked.reduce((sum, payload) => sum + payload.length, 0);
  if (bytes <= limits.pushMaxBytes) return checked;
  throw new TrubaError(
    "TOOLARGE",
    `the payloads total ${bytes} bytes; the limit for one push is ${limits.pushMaxBytes}`,
  );
}

/** Encodes the text as UTF-8. Throws BADVALUE if it is empty or too long. */
export function checkedText(field: string, text: string, maxBytes: number): Buffer {
  const bytes = Buffer.from(text, "utf8");
  if (bytes.length >= 1 && bytes.length <= maxBytes) return bytes;
  throw new TrubaError(
    "BADVALUE",
    `${field} is ${bytes.length} bytes; it must be 1 to ${maxBytes}`,
  );
}

/** Returns the absolute due time of a push or move, or 0 if it has none. Throws BADVALUE. */
export function checkedAt({ atMs, delayMs }: { atMs?: number; delayMs?: number }): number {
  if (atMs === undefined) return 0;
  if (delayMs === undefined) return timeMsOf(String(atMs), "atMs");
  throw new TrubaError("BADVALUE", "specify either a delay or an absolute time (at), not both");
}

/** Throws BADVALUE. */
export function checkedTask(task: number): number {
  return checkedCount("task", task, 1, Number.MAX_SAFE_INTEGER);
}
