/** The rules of a push that involve several fields, but no state. */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { type BackoffRange, backoffRange } from "../base/time/backoff-range.ts";
import { durationText } from "../base/time/duration.ts";
import { fitsBytes } from "./text-formats.ts";
import type { RequestOf } from "./verbs/requests.ts";

export type PushFields = Omit<RequestOf<"queue.push">, "queue" | "payload">;

export const profileNames = [
  "name",
  "maxDeliveries",
  "backoffMs",
  "backoffMaxMs",
  "metadata",
  "keepDone",
  "keepDoneForMs",
  "keepDoneCount",
  "keepDead",
  "keepDeadForMs",
  "keepDeadCount",
  "maxLosses",
] as const;

/** A task's name and metadata, and the settings in which it overrides its queue and its worker. */
export type Profile = Pick<PushFields & ScheduledFields, (typeof profileNames)[number]>;

/** What only the pushes of a schedule can have. */
type ScheduledFields = Pick<RequestOf<"schedule.create">, "maxLosses">;

/** Throws TrubaError BADVALUE if the options contradict each other. */
export function checkPush(push: PushFields): void {
  const { key, ifExists, backoffMs = 0, backoffMaxMs = Infinity } = push;
  checkedAt(push);
  const problem = dedupProblem(push);
  if (problem !== undefined) throw new TrubaError("BADVALUE", problem);
  if (ifExists !== undefined && key === undefined)
    throw new TrubaError("BADVALUE", `ifExists is "${ifExists}", which requires a key`);
  if (backoffMs > backoffMaxMs)
    throw new TrubaError(
      "BADVALUE",
      `backoff begins at ${durationText(backoffMs)}, above its max of ${durationText(backoffMaxMs)}; raise the max, or leave it out`,
    );
  if (push.keepDone === false) checkNoLimit("keepDone", push.keepDoneForMs ?? push.keepDoneCount);
  if (push.keepDead === false) checkNoLimit("keepDead", push.keepDeadForMs ?? push.keepDeadCount);
}

function checkNoLimit(rule: string, limit: number | undefined): void {
  if (limit === undefined) return;
  const text = `${rule} is off, but ${rule}ForMs or ${rule}Count keeps the task; give only one of them`;
  throw new TrubaError("BADVALUE", text);
}

/** Whether the dedup id follows a rule of its own, instead of the queue's window. */
export function hasDedupRule({ dedupForMs, dedupUntilEnd }: PushFields): boolean {
  return dedupForMs !== undefined || dedupUntilEnd === true;
}

function dedupProblem(push: PushFields): string | undefined {
  const isTimed = push.dedupForMs !== undefined;
  if (push.dedupExtend && !isTimed) return "dedupExtend restarts a time, so it requires dedupForMs";
  if (!hasDedupRule(push))
    return push.dedupReplace ? "dedupReplace requires dedupForMs or dedupUntilEnd" : undefined;
  if (isTimed && push.dedupUntilEnd) return "specify either dedupForMs or dedupUntilEnd, not both";
  if (push.dedup === undefined)
    return `${isTimed ? "dedupForMs" : "dedupUntilEnd"} requires a dedup id`;
  return undefined;
}

/** Returns the absolute due time of a push or move, or 0 if it has none. Throws BADVALUE. */
export function checkedAt({ atMs, delayMs }: { atMs?: number; delayMs?: number }): number {
  if (atMs === undefined || delayMs === undefined) return atMs ?? 0;
  throw new TrubaError("BADVALUE", "specify either a delay or an absolute time (at), not both");
}

/** For a client that must refuse before the queue can. Throws TrubaError BADVALUE. */
export function checkExpiry(push: PushFields, nowMs: number): void {
  const { expiryMs = 0 } = push;
  const waitMs = dueInMs(push, nowMs);
  if (expiryMs > 0 && expiryMs <= waitMs)
    throw new TrubaError("BADVALUE", earlyExpiryText(expiryMs, waitMs));
}

/** The time until the task of a push is due. It is negative for a time in the past. */
export function dueInMs(
  { atMs = 0, delayMs = 0 }: { atMs?: number; delayMs?: number },
  nowMs: number,
): number {
  return atMs === 0 ? delayMs : atMs - nowMs;
}

export function earlyExpiryText(expiryMs: number, waitMs: number): string {
  return `expiry is ${durationText(expiryMs)} and counts from the push, but the task is due in ${durationText(waitMs)}, so it could never run; add that delay to expiry`;
}

/** Spells out the names, because every push calls it. */
export function hasProfile(push: Profile): boolean {
  const retries = push.maxDeliveries ?? push.backoffMs ?? push.backoffMaxMs ?? push.maxLosses;
  const done = push.keepDone ?? push.keepDoneForMs ?? push.keepDoneCount;
  const dead = push.keepDead ?? push.keepDeadForMs ?? push.keepDeadCount;
  return (push.name ?? push.metadata ?? retries ?? done ?? dead) !== undefined;
}

/** The part of a profile that a delivery has. */
export const deliveredProfileNames = [
  "name",
  "metadata",
  "maxDeliveries",
  "backoffMs",
  "backoffMaxMs",
] as const;

/** Picks the profile from a request or a schedule. */
export function profileIn(fields: Profile): Profile {
  const given = profileNames.filter((name) => fields[name] !== undefined);
  return Object.fromEntries(given.map((name) => [name, fields[name]]));
}

/** The task's own back-off with its defaults, or `undefined` if it has none. */
export function backoffOfPush({ backoffMs, backoffMaxMs }: Profile): BackoffRange | undefined {
  if (backoffMs !== undefined) return backoffRange(backoffMs, backoffMaxMs);
  if (backoffMaxMs === undefined) return undefined;
  return backoffRange(Math.min(limits.backoffDefaultFirstMs, backoffMaxMs), backoffMaxMs);
}

/** Whether a key or dedup id is stored in the long form. */
export function isLongKey(key: string | undefined): boolean {
  return key !== undefined && !fitsBytes(key, limits.shortKeyMaxBytes);
}
