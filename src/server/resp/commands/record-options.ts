/** Parses the options of Redis' record writes. Every function throws TrubaError ERR or BADVALUE. */
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { errorOf } from "../../../machines/outcome.ts";
import { counterOf, notInteger } from "../../../machines/records/counter.ts";
import {
  type SetFields,
  flagLater,
  flagNx,
  flagSooner,
  flagXx,
  plainSet,
} from "../../../machines/records/record-encoding.ts";
import { int64Max, int64Min, parseInt64 } from "../../../protocol/int64.ts";
import { type Call, bytesOf, checkSyntax, integerOf, isWord, quoted, textOf } from "../call.ts";

/** The unit and base of an expiry argument. */
export interface ExpiryUnit {
  /** The option's name in error messages. */
  readonly name: string;
  readonly ms: number;
  /** Whether the value is a Unix timestamp instead of a duration. */
  readonly isMoment: boolean;
}

const expiryUnits: readonly ExpiryUnit[] = [
  { name: "EX", ms: 1_000, isMoment: false },
  { name: "PX", ms: 1, isMoment: false },
  { name: "EXAT", ms: 1_000, isMoment: true },
  { name: "PXAT", ms: 1, isMoment: true },
];
const aboutNowMs = BigInt(Date.UTC(2026, 0));
const setConditions = Object.entries({
  NX: "nx",
  XX: "xx",
  IFEQ: "equal",
  IFVERSION: "version",
} as const);
const expiryConditions = Object.entries({ NX: flagNx, XX: flagXx, GT: flagLater, LT: flagSooner });

/** Parses the options after `SET key value`. */
export function setOptionsOf(call: Call): SetFields {
  const options = { ...plainSet };
  for (let i = 3; i < call.count; i++) {
    const condition = setConditions.find(([word]) => isWord(call, i, word))?.[1];
    if (condition !== undefined) {
      checkSyntax(options.condition === "none");
      options.condition = condition;
      if (condition === "nx" || condition === "xx") continue;
      checkSyntax(++i < call.count);
      if (condition === "equal") options.equalTo = bytesOf(call, i);
      else options.version = numberAt(call, i, "IFVERSION", 0, Number.MAX_SAFE_INTEGER);
    } else if (isWord(call, i, "GET") && options.answersOld !== true) options.answersOld = true;
    else {
      checkSyntax(options.expiryMs === 0 && options.keepsExpiry !== true);
      options.keepsExpiry = isWord(call, i, "KEEPTTL");
      if (options.keepsExpiry) continue;
      const unit = expiryUnitAt(call, i);
      options.expiryMs = expiryMsAt(call, ++i, unit);
      options.isMoment = unit.isMoment;
    }
  }
  if (options.answersOld === true && options.condition === "version")
    throw new TrubaError("BADVALUE", "GET cannot be combined with IFVERSION");
  return options;
}

/** Whether an argument of SET is the value of IFEQ, its only option that takes any text. */
export function isComparedValue(call: Call, index: number): boolean {
  let at = 3;
  while (at < index) at += isWord(call, at, "IFEQ") ? 2 : 1;
  return at > index;
}

/** The version in `COMMAND key IFVERSION version`. */
export function ifVersionOf(call: Call): number {
  checkSyntax(call.count === 4 && isWord(call, 2, "IFVERSION"));
  return numberAt(call, 3, "IFVERSION", 0, Number.MAX_SAFE_INTEGER);
}

/** Parses the conditions after `EXPIRE key time` into flags. */
export function expiryFlagsOf(call: Call): number {
  let flags = 0;
  for (let i = 3; i < call.count; i++) {
    const found = expiryConditions.find(([word]) => isWord(call, i, word));
    if (found === undefined) refuse(`Unsupported option ${quoted(call, i).slice(1, -1)}`);
    flags |= found[1];
  }
  if ((flags & flagNx) !== 0 && flags !== flagNx)
    refuse("NX and XX, GT or LT options at the same time are not compatible");
  if ((flags & flagLater) !== 0 && (flags & flagSooner) !== 0)
    refuse("GT and LT options at the same time are not compatible");
  return flags;
}

/** The unit that an argument names. A number must follow it. */
export function expiryUnitAt(call: Call, index: number): ExpiryUnit {
  const unit = expiryUnits.find(({ name }) => isWord(call, index, name));
  checkSyntax(unit !== undefined && index + 1 < call.count);
  return unit;
}

/**
 * Parses an expiry argument into ms. Invalid values get Redis' errors, except in RECORD.SET, whose
 * errors are shown to library users. `allowsPast`: the number may be 0 or negative.
 */
export function expiryMsAt(
  call: Call,
  index: number,
  unit: ExpiryUnit,
  allowsPast = false,
): number {
  const max = (limits.expiryMaxSeconds * (unit.isMoment ? 2 : 1) * 1_000) / unit.ms;
  const usual = integerOf(call, index) ?? 0;
  if (usual >= 1 && usual <= max) return usual * unit.ms;
  if (!isWord(call, 0, "RECORD.SET")) {
    const number = parseInt64(textOf(call, index).replace(/^\+(?=\d)/, ""));
    if (number === undefined) throw errorOf(notInteger);
    const ms = BigInt(number) * BigInt(unit.ms);
    // Redis adds the current time to a duration, and the sum must fit in 64 bits.
    const overflows = ms < int64Min || ms > int64Max - (unit.isMoment ? 0n : aboutNowMs);
    if (overflows || (ms <= 0n && !allowsPast))
      refuse(`invalid expire time in '${textOf(call, 0).toLowerCase()}' command`);
    if (ms <= 0n) return Number(ms);
  }
  return numberAt(call, index, unit.name, 1, max) * unit.ms;
}

/** The amount in `INCRBY key amount`; with `sign` -1, in DECRBY. */
export function amountOf(call: Call, sign: bigint): bigint {
  const amount = counterOf(bytesOf(call, 2));
  if (amount === undefined) throw errorOf(notInteger);
  if (amount * sign > int64Max) refuse("decrement would overflow");
  return amount * sign;
}

function refuse(text: string): never {
  throw new TrubaError("ERR", text);
}

function numberAt(call: Call, index: number, name: string, min: number, max: number): number {
  const number = integerOf(call, index);
  if (number !== undefined && number >= min && number <= max) return number;
  throw new TrubaError(
    "BADVALUE",
    `${name} is ${quoted(call, index)}; it must be a whole number from ${min} to ${max}`,
  );
}
