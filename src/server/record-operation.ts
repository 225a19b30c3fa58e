/**
 * A record operation parsed from a call. One object is reused for all requests.
 *
 *     SET key value [NX | XX | IFVERSION n] [EX seconds | PX milliseconds]
 *     DELETE key [IFVERSION n], CHECK key IFVERSION n, and GET inside a group
 */
import { must } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import { type OperationWriter, operationCodes } from "../machines/operation.ts";
import {
  type DeleteOptions,
  type Expiry,
  type SetOptions,
  encodeRecordCheck,
  encodeRecordDelete,
  encodeRecordExpire,
  encodeRecordGet,
  encodeRecordSet,
  flagXx,
  plainSet,
} from "../machines/records/record-encoding.ts";
import { type ErrorOutcome, errorOutcome } from "../machines/outcome.ts";
import { type Call, integerOf, isWord, quoted, syntaxError } from "./call.ts";
import type { Operation } from "../machines/operation.ts";
import { RecordKeyParser } from "../machines/records/record-key.ts";

type Condition = SetOptions["condition"];

const emptyBuffer = Buffer.alloc(0);
export const persistent: Expiry = { ms: undefined, isMoment: false, flags: flagXx };

export class RecordOperation implements Operation {
  code: number = operationCodes.recordSet;
  readonly key = new RecordKeyParser();
  #options: SetOptions = plainSet;
  #version: number | undefined;
  #deletion: DeleteOptions = {};
  #expiry: Expiry = persistent;
  readonly #value: { source: Buffer; start: number; end: number } = {
    source: emptyBuffer,
    start: 0,
    end: 0,
  };

  get slot(): number {
    return this.key.slot;
  }

  /** Takes key and value of a SET whose options are at argument 3 and on. */
  parseSet(call: Call): ErrorOutcome | undefined {
    this.code = operationCodes.recordSet;
    const bad = this.key.parse(call.buffer, call.start(1), call.end(1));
    if (bad !== undefined) return bad;
    return this.#takeValue(call.buffer, call.start(2), call.end(2)) ?? this.#parseSetOptions(call);
  }

  /** A SET without options: the line protocol's. */
  takeSet(line: {
    buffer: Buffer;
    keyStart: number;
    keyEnd: number;
    start: number;
    end: number;
  }): ErrorOutcome | undefined {
    this.code = operationCodes.recordSet;
    this.#options = plainSet;
    const bad = this.key.parseUuidOnly(line.buffer, line.keyStart, line.keyEnd);
    return bad ?? this.#takeValue(line.buffer, line.start, line.end);
  }

  /** Takes the key at argument `index` of a DEL, DELETE or GET. */
  parseKey(call: Call, index: number, code: number): ErrorOutcome | undefined {
    this.code = code;
    this.#version = undefined;
    this.#deletion = {};
    return this.key.parse(call.buffer, call.start(index), call.end(index));
  }

  /** A DELETE without options: the line protocol's. */
  takeDelete(line: Buffer, keyStart: number, keyEnd: number): ErrorOutcome | undefined {
    this.code = operationCodes.recordDelete;
    this.#version = undefined;
    this.#deletion = {};
    return this.key.parseUuidOnly(line, keyStart, keyEnd);
  }

  /** As {@link parseKey}, with `IFVERSION n` behind the key. */
  parseDelete(call: Call): ErrorOutcome | undefined {
    const bad = this.parseKey(call, 1, operationCodes.recordDelete);
    if (bad !== undefined || call.count === 2) return bad;
    return this.#parseVersion(call);
  }

  /** Takes the key at argument 1 and `IFVERSION n` behind it, of a CHECK. */
  parseCheck(call: Call): ErrorOutcome | undefined {
    return this.parseKey(call, 1, operationCodes.recordCheck) ?? this.#parseVersion(call);
  }

  /** Whether it answers with the value that was there. */
  get answersOld(): boolean {
    return this.#options.answersOld === true;
  }

  /** Takes key and value of a SET, the key at argument `key`, with these options. */
  parseSetWith(call: Call, value: number, options: SetOptions, key = 1): ErrorOutcome | undefined {
    this.#options = options;
    return (
      this.parseKey(call, key, operationCodes.recordSet) ??
      this.#takeValue(call.buffer, call.start(value), call.end(value))
    );
  }

  /** Takes the key at argument 1 of a deletion with these options. */
  parseDeleteWith(call: Call, options: DeleteOptions): ErrorOutcome | undefined {
    const bad = this.parseKey(call, 1, operationCodes.recordDelete);
    this.#deletion = options;
    return bad;
  }

  /** Takes the key at argument 1 of an EXPIRE; without an expiry it is a PERSIST. */
  parseExpire(call: Call, expiry: Expiry = persistent): ErrorOutcome | undefined {
    this.#expiry = expiry;
    return this.parseKey(call, 1, operationCodes.recordExpire);
  }

  encode(writer: OperationWriter): void {
    if (this.code === operationCodes.recordSet)
      encodeRecordSet(writer, this.key, this.#options, this.#value);
    else if (this.code === operationCodes.recordDelete)
      encodeRecordDelete(writer, this.key, this.#version, this.#deletion);
    else if (this.code === operationCodes.recordExpire)
      encodeRecordExpire(writer, this.key, this.#expiry);
    else if (this.code === operationCodes.recordCheck)
      encodeRecordCheck(writer, this.key, must(this.#version));
    else encodeRecordGet(writer, this.key);
  }

  #parseVersion(call: Call): ErrorOutcome | undefined {
    if (call.count !== 4 || !isWord(call, 2, "IFVERSION")) return syntaxError;
    const version = integerOf(call, 3);
    if (version === undefined || version < 0)
      return badNumber("IFVERSION", call, 3, "0 to 9007199254740991");
    this.#version = version;
    return undefined;
  }

  #takeValue(source: Buffer, start: number, end: number): ErrorOutcome | undefined {
    if (end - start > limits.valueMaxBytes) {
      return errorOutcome(
        "TOOLARGE",
        `the value is ${end - start} bytes; the limit is ${limits.valueMaxBytes}`,
      );
    }
    this.#value.source = source;
    this.#value.start = start;
    this.#value.end = end;
    return undefined;
  }

  #parseSetOptions(call: Call): ErrorOutcome | undefined {
    if (call.count === 3) {
      this.#options = plainSet;
      return undefined;
    }
    let condition: Condition = "none";
    let version = 0;
    let equalTo: Buffer | undefined;
    let expiryMs = 0;
    let isMoment = false;
    let keepsExpiry = false;
    let answersOld = false;
    for (let i = 3; i < call.count; i++) {
      const next = conditionAt(call, i);
      if (next !== "none") {
        if (condition !== "none") return syntaxError;
        condition = next;
        if (next === "nx" || next === "xx") continue;
        if (++i === call.count) return syntaxError;
        if (next === "equal") {
          equalTo = call.buffer.subarray(call.start(i), call.end(i));
          continue;
        }
        const number = integerOf(call, i);
        if (number === undefined || number < 0)
          return badNumber("IFVERSION", call, i, "0 to 9007199254740991");
        version = number;
        continue;
      }
      if (isWord(call, i, "GET") && !answersOld) {
        answersOld = true;
        continue;
      }
      if (expiryMs !== 0 || keepsExpiry) return syntaxError;
      if (isWord(call, i, "KEEPTTL")) {
        keepsExpiry = true;
        continue;
      }
      const unit = expiryUnits.find(({ name }) => isWord(call, i, name));
      if (unit === undefined || ++i === call.count) return syntaxError;
      const ms = expiryMsAt(call, i, unit);
      if (typeof ms !== "number") return ms;
      expiryMs = ms;
      isMoment = unit.isMoment;
    }
    if (answersOld && condition === "version")
      return errorOutcome("BADVALUE", "GET does not go with IFVERSION");
    this.#options = { condition, version, equalTo, expiryMs, isMoment, keepsExpiry, answersOld };
    return undefined;
  }
}

/** How an expiry is given. */
export interface ExpiryUnit {
  readonly name: string;
  readonly ms: number;
  /** Since 1970, not from now on. */
  readonly isMoment: boolean;
}

export const expiryUnits: readonly ExpiryUnit[] = [
  { name: "EX", ms: 1_000, isMoment: false },
  { name: "PX", ms: 1, isMoment: false },
  { name: "EXAT", ms: 1_000, isMoment: true },
  { name: "PXAT", ms: 1, isMoment: true },
];

/** An argument as an expiry in ms. `min`: the least number that it may be. */
export function expiryMsAt(
  call: Call,
  index: number,
  unit: ExpiryUnit,
  min = 1,
): number | ErrorOutcome {
  const number = integerOf(call, index);
  const max = (limits.expiryMaxSeconds * (unit.isMoment ? 2 : 1) * 1_000) / unit.ms;
  if (number === undefined || number < min || number > max)
    return badNumber(unit.name, call, index, `${min} to ${max}`);
  return number * unit.ms;
}

function conditionAt(call: Call, index: number): Condition {
  if (isWord(call, index, "NX")) return "nx";
  if (isWord(call, index, "XX")) return "xx";
  if (isWord(call, index, "IFEQ")) return "equal";
  return isWord(call, index, "IFVERSION") ? "version" : "none";
}

function badNumber(name: string, call: Call, index: number, range: string): ErrorOutcome {
  return errorOutcome(
    "BADVALUE",
    `${name} is ${quoted(call, index)}; it must be a whole number from ${range}`,
  );
}
