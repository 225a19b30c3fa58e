/** Redis' other record writes: with an expiry, returning the old value, or comparing the value. */
import { operationCodes } from "../../machines/operation.ts";
import type { Outcome } from "../../machines/outcome.ts";
import {
  flagLater,
  flagNx,
  flagOld,
  flagSooner,
  flagXx,
  plainSet,
} from "../../machines/records/record-encoding.ts";
import type { RespWriter } from "../../protocol/resp-writer.ts";
import { type Call, isWord, syntaxError } from "../call.ts";
import type { WriteCommand } from "../command.ts";
import { type ExpiryUnit, expiryMsAt, expiryUnits, persistent } from "../record-operation.ts";

const facts = {
  kind: "write",
  flags: ["write"],
  role: "write",
  group: "records",
  since: "0.4.0",
  keys: [1, 1, 1],
} as const;

/** The old value, or nil. */
export function renderOld(outcome: Outcome, reply: RespWriter): void {
  if (outcome.kind !== "value" || outcome.value === undefined) reply.nullBulk();
  else reply.bulk(outcome.value, 0, outcome.value.length);
}

/** 1 if something was done. */
function renderDone(outcome: Outcome, reply: RespWriter): void {
  const done = outcome.kind === "record" && /^(?:created|updated|deleted)$/.test(outcome.status);
  reply.integer(done ? 1 : 0);
}

function setWithExpiry(name: string, unit: ExpiryUnit, words: string): WriteCommand {
  return {
    ...facts,
    name,
    arity: -4,
    flags: ["write", "denyoom"],
    usage: `key ${words} value [REQUEST id]`,
    help: `Sets a record that expires: SET key value ${unit.name} ${words}.`,
    parse(call, session) {
      const { operation } = session.context;
      if (call.count !== 4) return syntaxError;
      const expiryMs = expiryMsAt(call, 2, unit);
      if (typeof expiryMs !== "number") return expiryMs;
      return operation.parseSetWith(call, 3, { ...plainSet, expiryMs }) ?? operation;
    },
    render: (_outcome, reply) => reply.ok(),
  };
}

function expire(name: string, unit: ExpiryUnit, words: string): WriteCommand {
  return {
    ...facts,
    name,
    arity: -3,
    usage: `key ${words} [NX | XX | GT | LT] [REQUEST id]`,
    help: "Sets a record's expiry; 1 if so. NX: if it had none, XX: if it had one, GT: if later, LT: if sooner. A past time deletes it.",
    parse(call, session) {
      const { operation } = session.context;
      const flags = conditionsOf(call);
      if (flags === undefined) return syntaxError;
      const ms = expiryMsAt(call, 2, unit, -1_000_000_000);
      if (typeof ms !== "number") return ms;
      return operation.parseExpire(call, { ms, isMoment: unit.isMoment, flags }) ?? operation;
    },
    render: renderDone,
  };
}

const expiryConditions = Object.entries({ NX: flagNx, XX: flagXx, GT: flagLater, LT: flagSooner });

/** The flags of an EXPIRE; `undefined` for words that are unknown or exclude each other. */
function conditionsOf(call: Call): number | undefined {
  let flags = 0;
  for (let i = 3; i < call.count; i++) {
    const found = expiryConditions.find(([word]) => isWord(call, i, word));
    if (found === undefined) return undefined;
    flags |= found[1];
  }
  return flags === flagNx || [0, flagLater, flagSooner].includes(flags & ~flagXx)
    ? flags
    : undefined;
}

const getWithExpiry: WriteCommand = {
  ...facts,
  name: "GETEX",
  arity: -2,
  usage:
    "key [EX seconds | PX milliseconds | EXAT seconds-since-1970 | PXAT milliseconds-since-1970 | PERSIST] [REQUEST id]",
  help: "The value of a record, or nil; changes its expiry.",
  parse(call, { context: { operation } }) {
    if (call.count === 2) return operation.parseKey(call, 1, operationCodes.recordGet) ?? operation;
    if (call.count === 3 && isWord(call, 2, "PERSIST"))
      return operation.parseExpire(call, { ...persistent, flags: flagXx | flagOld }) ?? operation;
    const unit = expiryUnits.find(({ name }) => isWord(call, 2, name));
    if (unit === undefined || call.count !== 4) return syntaxError;
    const ms = expiryMsAt(call, 3, unit);
    if (typeof ms !== "number") return ms;
    return (
      operation.parseExpire(call, { ms, isMoment: unit.isMoment, flags: flagOld }) ?? operation
    );
  },
  render: renderOld,
};

/** Only a client that knows a lock's value can release it. */
function deleteIfEqual(name: string, word: "IFEQ" | undefined): WriteCommand {
  const at = word === undefined ? 2 : 3;
  return {
    ...facts,
    name,
    arity: -(at + 1),
    usage: `key ${word === undefined ? "" : `${word} `}value [REQUEST id]`,
    help: "Deletes a record if it has this value; 1 if so. A lock that SET key value NX PX took is given back so.",
    parse(call, session) {
      const { operation } = session.context;
      if (call.count !== at + 1 || (word !== undefined && !isWord(call, 2, word)))
        return syntaxError;
      const value = call.buffer.subarray(call.start(at), call.end(at));
      return operation.parseDeleteWith(call, { value }) ?? operation;
    },
    render: renderDone,
  };
}

export const recordWrites: readonly WriteCommand[] = [
  setWithExpiry("SETEX", { name: "EX", ms: 1_000, isMoment: false }, "seconds"),
  setWithExpiry("PSETEX", { name: "PX", ms: 1, isMoment: false }, "milliseconds"),
  {
    ...facts,
    name: "GETSET",
    arity: -3,
    flags: ["write", "denyoom"],
    usage: "key value [REQUEST id]",
    help: "Sets a record; answers the value that was there, or nil: SET key value GET.",
    parse(call, session) {
      const { operation } = session.context;
      if (call.count !== 3) return syntaxError;
      return operation.parseSetWith(call, 2, { ...plainSet, answersOld: true }) ?? operation;
    },
    render: renderOld,
  },
  {
    ...facts,
    name: "GETDEL",
    arity: -2,
    usage: "key [REQUEST id]",
    help: "Deletes a record; answers the value that was there, or nil.",
    parse(call, session) {
      const { operation } = session.context;
      if (call.count !== 2) return syntaxError;
      return operation.parseDeleteWith(call, { answersOld: true }) ?? operation;
    },
    render: renderOld,
  },
  getWithExpiry,
  {
    ...facts,
    name: "SETNX",
    arity: -3,
    flags: ["write", "denyoom"],
    usage: "key value [REQUEST id]",
    help: "Sets a record if there is none; 1 if so.",
    parse(call, { context: { operation } }) {
      if (call.count !== 3) return syntaxError;
      return operation.parseSetWith(call, 2, { ...plainSet, condition: "nx" }) ?? operation;
    },
    render: renderDone,
  },
  deleteIfEqual("DELEX", "IFEQ"),
  deleteIfEqual("DELIFEQ", undefined),
  expire("EXPIRE", { name: "seconds", ms: 1_000, isMoment: false }, "seconds"),
  expire("PEXPIRE", { name: "milliseconds", ms: 1, isMoment: false }, "milliseconds"),
  expire("EXPIREAT", { name: "seconds", ms: 1_000, isMoment: true }, "seconds-since-1970"),
  expire("PEXPIREAT", { name: "milliseconds", ms: 1, isMoment: true }, "milliseconds-since-1970"),
  {
    ...facts,
    name: "PERSIST",
    arity: -2,
    usage: "key [REQUEST id]",
    help: "Takes a record's expiry away; 1 if it had one.",
    parse(call, session) {
      const { operation } = session.context;
      if (call.count !== 2) return syntaxError;
      return operation.parseExpire(call) ?? operation;
    },
    render: renderDone,
  },
];
