/**
 * The traits of an error: which of Truba's classes it has, and its small plain members. They are
 * stored as JSON text, so that the node never takes a member for a field of the record.
 */
import { type ErrorCode, errorTable, TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { RecordedError } from "../protocol/workflow-history.ts";
import { FatalError } from "./fatal-error.ts";
import { RetryLater } from "./retry-later.ts";
import { Cancelled, TimeoutError } from "./workflows/errors.ts";

interface Traits {
  readonly class?: string | undefined;
  readonly members?: object | undefined;
}

const classes = Object.entries({ FatalError, RetryLater, TrubaError, TimeoutError, Cancelled });
const membersMaxDepth = 4;
const encoder = new TextEncoder();

/** At most `limits.errorTraitsMaxBytes`, or `undefined` if there are none. Never throws. */
export function traitsOf(thrown: unknown): string | undefined {
  if (typeof thrown !== "object" || thrown === null) return undefined;
  try {
    const [name] = classes.find(([, type]) => thrown instanceof type) ?? [];
    const space = limits.errorTraitsMaxBytes - jsonBytes({ class: name, members: {} });
    const members = smallMembers(thrown, space);
    return (name ?? members) === undefined ? undefined : JSON.stringify({ class: name, members });
  } catch {
    return undefined;
  }
}

/** Whether {@link restoreTraits} changes this error. */
export function hasTraits({ name, traitsJson }: RecordedError): boolean {
  return traitsJson !== undefined || impliedClass(name) !== undefined;
}

export function isOfFatalError(traitsJson: string | undefined): boolean {
  return parsedTraits(traitsJson).class === "FatalError";
}

export function restoreTraits(error: Error, traitsJson: string | undefined): void {
  const { class: name = impliedClass(error.name), members } = parsedTraits(traitsJson);
  const [, type] = classes.find(([each]) => each === name) ?? [];
  if (type !== undefined) Object.setPrototypeOf(error, type.prototype);
  if (error instanceof TrubaError) Object.assign(error, { retryable: isRetryable(error.code) });
  const kept = Object.entries(members ?? {}).filter(([member]) => isMemberName(member));
  Object.assign(error, Object.fromEntries(kept));
}

/** The node and old histories record only a name. Other libraries use the remaining names too. */
function impliedClass(name: string): string | undefined {
  return name === "TrubaError" || name === "FatalError" ? name : undefined;
}

function isRetryable(code: ErrorCode): boolean {
  return code in errorTable && errorTable[code].retryable;
}

function parsedTraits(json = "{}"): Traits {
  try {
    return Object(JSON.parse(json)) as Traits;
  } catch {
    // Any client may have written the error.
    return {};
  }
}

/** The smallest members go first, so that a response's body cannot displace its status. */
function smallMembers(error: object, maxBytes: number): object | undefined {
  const sized = dataEntries(error)
    .filter(([name, value]) => isMemberName(name) && isSmallAndPlain(value))
    .map((entry) => ({ entry, bytes: jsonBytes(entry) }))
    .sort((a, b) => a.bytes - b.bytes);
  let total = 0;
  const kept = sized.filter(({ bytes }) => (total += bytes) <= maxBytes);
  return kept.length === 0 ? undefined : Object.fromEntries(kept.map(({ entry }) => entry));
}

function isMemberName(name: string): boolean {
  return !(name in Error.prototype) && name !== "code" && name !== "stack" && name !== "cause";
}

/** Whether JSON keeps the value as it is. The walk ends early for a large value or a cycle. */
function isSmallAndPlain(member: unknown): boolean {
  let space: number = limits.errorTraitsMaxBytes;
  const fits = (value: unknown, depth: number): boolean => {
    space -= typeof value === "string" || Array.isArray(value) ? value.length + 1 : 1;
    if (space < 0) return false;
    if (value === null || typeof value === "string" || typeof value === "boolean") return true;
    if (typeof value !== "object") return Number.isFinite(value);
    if (depth === membersMaxDepth) return false;
    if (Array.isArray(value)) return Array.from(value).every((item) => fits(item, depth + 1));
    // A plain object of any realm has at most one prototype above it.
    if (Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value) !== null) return false;
    const entries = dataEntries(value);
    return (
      entries.length === Object.keys(value).length &&
      entries.every(([, part]) => part === undefined || fits(part, depth + 1))
    );
  };
  return fits(member, 0);
}

/** Like `Object.entries`, without running a getter. */
function dataEntries(object: object): [string, unknown][] {
  return Object.entries(Object.getOwnPropertyDescriptors(object))
    .filter(([, property]) => property.enumerable === true && "value" in property)
    .map(([name, { value }]) => [name, value]);
}

function jsonBytes(value: unknown): number {
  return encoder.encode(JSON.stringify(value)).length;
}
