/**
 * A task's profile: its name, its metadata, and the settings in which it overrides its queue and its
 * worker. Many tasks have the same profile, so a bundle stores it once. Profiles exist from feature
 * level 4 on.
 *
 *     0  u8   flags: 1 has a limit, 2 a back-off, 4 `keepDone`, 8 `keepDead`, 16 metadata,
 *             32 `maxLosses`
 *     1       [u24 most deliveries], [u40 first and u40 longest delay, ms],
 *             [rule], [rule], [metadata] and [most losses, in decimal] as in `short-text.ts`,
 *             name (empty = none)
 *
 * A rule is empty for `false`, one byte for `true`, or u40 ms and u40 count (all ones = no limit).
 */
import { present } from "../../../base/present.ts";
import { type Profile, backoffOfPush, hasProfile } from "../../../protocol/push-rules.ts";
import { textBytes, textEnd, textStart, writeText } from "./short-text.ts";

const flagLimit = 1;
const flagBackoff = 2;
/** This and all higher flags stand for texts. */
const firstTextFlag = 4;
const ruleFlags = { done: 4, dead: 8 } as const;
const flagMetadata = 16;
const flagLosses = 32;
/** A pseudo-flag that locates the name, which follows all optional parts. */
const flagName = 256;
const limitBytes = 3;
const numberBytes = 5;
const noLimit = 2 ** 40 - 1;

/** How long a task is kept, and how many of the queue's done or dead tasks. Infinity = no limit. */
export interface KeepLimits {
  readonly forMs: number;
  readonly count: number;
}

type Fields = { -readonly [Name in keyof Profile]: Profile[Name] };

/** Returns `undefined` if no field is given. */
export function encodeProfile(profile: Profile): Buffer | undefined {
  if (!hasProfile(profile)) return undefined;
  const { name = "", maxDeliveries, metadata, maxLosses } = profile;
  const backoff = backoffOfPush(profile);
  // In the order of their flags.
  const texts = [
    encodeRule(profile.keepDone, profile.keepDoneForMs, profile.keepDoneCount),
    encodeRule(profile.keepDead, profile.keepDeadForMs, profile.keepDeadCount),
    metadata === undefined ? undefined : Buffer.from(metadata),
    maxLosses === undefined ? undefined : Buffer.from(String(maxLosses)),
  ];
  let flags = (maxDeliveries === undefined ? 0 : flagLimit) | (backoff ? flagBackoff : 0);
  const nameAt = texts.reduce((sum, text) => sum + textBytes(text), textsOffset(flags));
  const bytes = Buffer.allocUnsafe(nameAt + Buffer.byteLength(name));
  let at = 1;
  if (maxDeliveries !== undefined) at = bytes.writeUIntLE(maxDeliveries, at, limitBytes);
  if (backoff !== undefined) {
    at = bytes.writeUIntLE(backoff.firstMs, at, numberBytes);
    at = bytes.writeUIntLE(backoff.maxMs, at, numberBytes);
  }
  texts.forEach((text, index) => {
    if (text === undefined) return;
    flags |= firstTextFlag << index;
    at = writeText(bytes, at, text);
  });
  bytes.writeUInt8(flags);
  bytes.write(name, at);
  return bytes;
}

/** A copy of a profile with other metadata. */
export function withMetadata(profile: Buffer | undefined, metadata: string): Buffer | undefined {
  const others = { ...keepFieldsOf(profile), ...present({ maxLosses: maxLossesIn(profile) }) };
  return encodeProfile({ ...(profile && profileOf(profile)), ...others, metadata });
}

/** The name and the metadata, which also a dead letter keeps. */
export function descriptionOf(bytes: Buffer): Fields {
  const fields: Fields = {};
  const nameAt = offsetOf(bytes, flagName);
  if (nameAt < bytes.length) fields.name = bytes.toString("utf8", nameAt);
  const metadata = textIn(bytes, flagMetadata);
  if (metadata !== undefined) fields.metadata = metadata;
  return fields;
}

/** What a consumer receives: all but the keep rules and `maxLosses`. */
export function profileOf(bytes: Buffer): Profile {
  const flags = bytes.readUInt8(0);
  const profile = descriptionOf(bytes);
  const limit = limitIn(bytes);
  if (limit !== undefined) profile.maxDeliveries = limit;
  if ((flags & flagBackoff) !== 0) {
    profile.backoffMs = bytes.readUIntLE(textsOffset(flags) - 2 * numberBytes, numberBytes);
    profile.backoffMaxMs = bytes.readUIntLE(textsOffset(flags) - numberBytes, numberBytes);
  }
  return profile;
}

/** The keep rules as fields of a response. */
export function keepFieldsOf(profile: Buffer | undefined): Profile {
  const [keepDone, keepDoneForMs, keepDoneCount] = fieldsOfRule(keepRuleIn(profile, "done"));
  const [keepDead, keepDeadForMs, keepDeadCount] = fieldsOfRule(keepRuleIn(profile, "dead"));
  return present({
    keepDone,
    keepDoneForMs,
    keepDoneCount,
    keepDead,
    keepDeadForMs,
    keepDeadCount,
  });
}

export function limitIn(profile: Buffer | undefined): number | undefined {
  if (profile === undefined || (profile.readUInt8(0) & flagLimit) === 0) return undefined;
  return profile.readUIntLE(1, limitBytes);
}

export function maxLossesIn(profile: Buffer | undefined): number | undefined {
  const digits = profile && textIn(profile, flagLosses);
  return digits === undefined ? undefined : Number(digits);
}

/** The task's own `keepDone` or `keepDead`, if it has one. */
export function keepRuleIn(
  profile: Buffer | undefined,
  end: keyof typeof ruleFlags,
): KeepLimits | boolean | undefined {
  if (profile === undefined || (profile.readUInt8(0) & ruleFlags[end]) === 0) return undefined;
  const at = offsetOf(profile, ruleFlags[end]);
  const start = textStart(profile, at);
  const length = textEnd(profile, at) - start;
  if (length <= 1) return length === 1;
  return { forMs: limitAt(profile, start), count: limitAt(profile, start + numberBytes) };
}

/** How long after its end the rule removes a task that it keeps, or Infinity. */
export function keepTimeOf(rule: KeepLimits | boolean | undefined): number {
  // A task whose time is 0 is kept only by something else than its rule.
  return (typeof rule === "object" && rule.forMs) || Infinity;
}

/** Whether a task counts towards the `count` of other tasks' rules. With only a time it does not. */
export function isCounted(rule: KeepLimits | boolean | undefined): boolean {
  return typeof rule !== "object" || rule.count < Infinity || keepTimeOf(rule) === Infinity;
}

/** Returns the name without a copy. */
export function nameIn(profile: Buffer | undefined): Buffer | undefined {
  const name = profile?.subarray(offsetOf(profile, flagName));
  return name?.length === 0 ? undefined : name;
}

function encodeRule(keeps?: boolean, forMs?: number, count?: number): Buffer | undefined {
  if (count === 0) return encodeRule(false);
  if ((forMs ?? count) === undefined)
    return keeps === undefined ? undefined : Buffer.alloc(Number(keeps));
  const bytes = Buffer.allocUnsafe(2 * numberBytes);
  bytes.writeUIntLE(forMs ?? noLimit, 0, numberBytes);
  bytes.writeUIntLE(count ?? noLimit, numberBytes, numberBytes);
  return bytes;
}

function fieldsOfRule(
  rule: KeepLimits | boolean | undefined,
): [keeps: boolean | undefined, ...limits: (number | undefined)[]] {
  if (typeof rule !== "object") return [rule];
  return [true, ...[rule.forMs, rule.count].map((each) => (each === Infinity ? undefined : each))];
}

function limitAt(profile: Buffer, at: number): number {
  const limit = profile.readUIntLE(at, numberBytes);
  return limit === noLimit ? Infinity : limit;
}

function textIn(profile: Buffer, flag: number): string | undefined {
  if ((profile.readUInt8(0) & flag) === 0) return undefined;
  const at = offsetOf(profile, flag);
  return profile.toString("utf8", textStart(profile, at), textEnd(profile, at));
}

/** Returns the offset of the text with this flag. */
function offsetOf(profile: Buffer, flag: number): number {
  const before = profile.readUInt8(0) & (flag - 1);
  let at = textsOffset(before);
  for (let each = firstTextFlag; each <= before; each *= 2)
    if ((before & each) !== 0) at = textEnd(profile, at);
  return at;
}

function textsOffset(flags: number): number {
  return (
    1 +
    ((flags & flagLimit) === 0 ? 0 : limitBytes) +
    ((flags & flagBackoff) === 0 ? 0 : 2 * numberBytes)
  );
}
