/**
 * A task's profile: its name, and the overrides of its queue's limit and its worker's back-off. Many
 * tasks have the same profile, so a bundle stores it once. Profiles exist from feature level 4 on.
 *
 *     0  u8   flags: 1 has a limit, 2 has a back-off
 *     1       [u24 most deliveries], [u40 first and u40 longest delay, ms], name (empty = none)
 */
import { type Profile, backoffOfPush, hasProfile } from "../../../protocol/push-rules.ts";

const flagLimit = 1;
const flagBackoff = 2;
const limitBytes = 3;
const delayBytes = 5;

/** Returns `undefined` if no field is given. */
export function encodeProfile(profile: Profile): Buffer | undefined {
  if (!hasProfile(profile)) return undefined;
  const { name = "", maxDeliveries } = profile;
  const backoff = backoffOfPush(profile);
  const flags = (maxDeliveries === undefined ? 0 : flagLimit) | (backoff ? flagBackoff : 0);
  const bytes = Buffer.allocUnsafe(nameOffset(flags) + Buffer.byteLength(name));
  let at = bytes.writeUInt8(flags);
  if (maxDeliveries !== undefined) at = bytes.writeUIntLE(maxDeliveries, at, limitBytes);
  if (backoff !== undefined) {
    at = bytes.writeUIntLE(backoff.firstMs, at, delayBytes);
    at = bytes.writeUIntLE(backoff.maxMs, at, delayBytes);
  }
  bytes.write(name, at);
  return bytes;
}

export function profileOf(bytes: Buffer): Profile {
  const flags = bytes.readUInt8(0);
  const nameAt = nameOffset(flags);
  const profile: { -readonly [Name in keyof Profile]: Profile[Name] } = {};
  if (nameAt < bytes.length) profile.name = bytes.toString("utf8", nameAt);
  const limit = limitIn(bytes);
  if (limit !== undefined) profile.maxDeliveries = limit;
  if ((flags & flagBackoff) !== 0) {
    profile.backoffMs = bytes.readUIntLE(nameAt - 2 * delayBytes, delayBytes);
    profile.backoffMaxMs = bytes.readUIntLE(nameAt - delayBytes, delayBytes);
  }
  return profile;
}

export function limitIn(profile: Buffer | undefined): number | undefined {
  if (profile === undefined || (profile.readUInt8(0) & flagLimit) === 0) return undefined;
  return profile.readUIntLE(1, limitBytes);
}

/** Returns the name without a copy. */
export function nameIn(profile: Buffer | undefined): Buffer | undefined {
  const name = profile?.subarray(nameOffset(profile.readUInt8(0)));
  return name?.length === 0 ? undefined : name;
}

function nameOffset(flags: number): number {
  return (
    1 +
    ((flags & flagLimit) === 0 ? 0 : limitBytes) +
    ((flags & flagBackoff) === 0 ? 0 : 2 * delayBytes)
  );
}
