/**
 * Record write commands: the Redis commands, and RECORD.*, which return status, copies and version.
 */
import { assert } from "../../../base/assert.ts";
import { type Outcome, outcomeOf } from "../../../machines/outcome.ts";
import {
  type Expiry,
  flagOld,
  flagXx,
  plainSet,
} from "../../../machines/records/record-encoding.ts";
import {
  type RecordOperation,
  isWritten,
  recordResponse,
} from "../../../machines/records/record-request.ts";
import type { VerbOf } from "../../../protocol/verbs/requests.ts";
import type { RespWriter } from "../../../protocol/resp/resp-writer.ts";
import { type Call, bytesOf, checkSyntax, isWord } from "../call.ts";
import { type ManyCommand, type WriteCommand, wrongArity } from "../command.ts";
import { writeResponse } from "../response-writer.ts";
import type { RespClient } from "../resp-client.ts";
import {
  type ExpiryUnit,
  amountOf,
  expiryFlagsOf,
  expiryMsAt,
  expiryUnitAt,
  ifVersionOf,
  isComparedValue,
  setOptionsOf,
} from "./record-options.ts";

const facts = {
  kind: "write",
  flags: ["write"],
  role: "write",
  group: "records",
  since: "0.4.0",
  keys: [1, 1, 1],
} as const;
const setting = { ...facts, arity: -3, flags: ["write", "denyoom"] };
const persistent: Expiry = { ms: undefined, isMoment: false, flags: flagXx };

/** Starts an operation on the key at argument `key`. It is valid until the next one starts. */
export function recordAt(call: Call, { context }: RespClient, key = 1): RecordOperation {
  return context.operation.at(call.buffer, call.start(key), call.end(key));
}

function setAt(call: Call, client: RespClient, key = 1, value = key + 1): RecordOperation {
  return recordAt(call, client, key).set(call.buffer, call.start(value), call.end(value));
}

/** The old value, or nil. */
export function renderOld(outcome: Outcome, reply: RespWriter): void {
  if (outcome.kind !== "value" || outcome.value === undefined) reply.nullBulk();
  else reply.bulk(outcome.value, 0, outcome.value.length);
}

function renderDone(outcome: Outcome, reply: RespWriter): void {
  reply.integer(isWritten(outcome) ? 1 : 0);
}

/** Renders a verb's response. RESP2 clients rely on this field order. */
function renderResponse(verb: VerbOf<"record">): WriteCommand["render"] {
  return (outcome, reply, client) => {
    try {
      const { version, ...rest } = recordResponse(
        verb,
        outcome,
        client.context.node.cluster.replicas,
      );
      writeResponse({ ...rest, version }, reply);
    } catch (error) {
      client.writeError(outcomeOf(error));
    }
  };
}

export const setCommand: WriteCommand = {
  ...setting,
  name: "SET",
  since: "0.1.0",
  usage:
    "key value [NX | XX | IFVERSION version | IFEQ old-value] [GET] [EX seconds | PX milliseconds | EXAT seconds-since-1970 | PXAT milliseconds-since-1970 | KEEPTTL] [REQUEST id]",
  help: "Set a record. Returns nil if the condition fails. With GET, returns the previous value or nil.",
  isValueAt: isComparedValue,
  parse(call, { context: { operation } }) {
    operation.at(call.buffer, call.start(1), call.end(1));
    operation.set(call.buffer, call.start(2), call.end(2));
    return call.count === 3 ? operation : operation.with(setOptionsOf(call));
  },
  render: (outcome, reply) => (isWritten(outcome) ? reply.ok() : renderOld(outcome, reply)),
};

const deleteMany: ManyCommand = {
  ...facts,
  kind: "many",
  name: "DEL",
  arity: -2,
  since: "0.1.0",
  usage: "key [key ...] [REQUEST id]",
  help: "Delete records and return how many existed. Multiple keys are not deleted atomically.",
  keys: [1, -1, 1],
  isAtomic: false,
  parse: (call, index, client) => recordAt(call, client, index).delete(),
  render: (outcomes, reply) => reply.integer(outcomes.filter(isWritten).length),
};

const setMany: ManyCommand = {
  ...setting,
  kind: "many",
  name: "MSET",
  usage: "key value [key value ...] [REQUEST id]",
  help: "Set several records atomically.",
  keys: [1, -1, 2],
  isAtomic: true,
  parse(call, index, client) {
    if (call.count % 2 === 0) throw wrongArity("MSET");
    return setAt(call, client, index);
  },
  render: (_outcomes, reply) => reply.ok(),
};

export const manyKeyWrites = [setMany, deleteMany, { ...deleteMany, name: "UNLINK" }];

/** A write without options: it accepts exactly the arguments in `usage`, plus a request id. */
function exact(command: Omit<WriteCommand, "arity">): WriteCommand {
  const count = 1 + command.usage.split(" ").length;
  return {
    ...command,
    arity: -count,
    usage: `${command.usage} [REQUEST id]`,
    parse(call, client) {
      if (call.count !== count) throw wrongArity(command.name);
      return command.parse(call, client);
    },
  };
}

function setWithExpiry(name: string, unit: ExpiryUnit, words: string): WriteCommand {
  return exact({
    ...setting,
    name,
    usage: `key ${words} value`,
    help: `Set a record with an expiry, like SET key value ${unit.name} ${words}.`,
    parse(call, client) {
      const expiryMs = expiryMsAt(call, 2, unit);
      return setAt(call, client, 1, 3).with({ ...plainSet, expiryMs });
    },
    render: (_outcome, reply) => reply.ok(),
  });
}

function expire(name: string, unit: ExpiryUnit): WriteCommand {
  return {
    ...facts,
    name,
    arity: -3,
    usage: `key ${unit.name}${unit.isMoment ? "-since-1970" : ""} [NX | XX | GT | LT] [REQUEST id]`,
    help: "Set a record's expiry and return 1 on success. NX: only if it has none; XX: only if it has one; GT: only if later; LT: only if sooner. A time in the past deletes the record.",
    parse(call, client) {
      const flags = expiryFlagsOf(call);
      const ms = expiryMsAt(call, 2, unit, true);
      return recordAt(call, client).expire({ ms, isMoment: unit.isMoment, flags });
    },
    render: renderDone,
  };
}

/** Only a client that knows a lock's value can release it. */
function deleteIfEqual(name: string, usage: string): WriteCommand {
  return exact({
    ...facts,
    name,
    usage,
    help: "Delete a record if it has the given value, and return 1 if it was deleted. Use this to release a lock acquired with SET key value NX PX.",
    parse(call, client) {
      checkSyntax(call.count === 3 || isWord(call, 2, "IFEQ"));
      return recordAt(call, client).delete(undefined, { value: bytesOf(call, call.count - 1) });
    },
    render: renderDone,
  });
}

function increment(name: string, usage: string, sign: bigint): WriteCommand {
  return exact({
    ...setting,
    name,
    since: "0.5.0",
    usage,
    help: `${sign > 0n ? "Increment" : "Decrement"} a signed 64-bit integer and return the result. A missing record counts as 0; an expiry is kept.`,
    parse: (call, client) =>
      recordAt(call, client).increment(call.count === 2 ? sign : amountOf(call, sign)),
    render(outcome, reply) {
      assert(outcome.kind === "integer", "an increment must return an integer");
      reply.integer(outcome.value);
    },
  });
}

export const recordWrites: readonly WriteCommand[] = [
  setWithExpiry("SETEX", { name: "EX", ms: 1_000, isMoment: false }, "seconds"),
  setWithExpiry("PSETEX", { name: "PX", ms: 1, isMoment: false }, "milliseconds"),
  exact({
    ...setting,
    name: "GETSET",
    usage: "key value",
    help: "Set a record and return its previous value or nil, like SET key value GET.",
    parse: (call, client) => setAt(call, client).with({ ...plainSet, answersOld: true }),
    render: renderOld,
  }),
  exact({
    ...facts,
    name: "GETDEL",
    usage: "key",
    help: "Delete a record and return its value, or nil.",
    parse: (call, client) => recordAt(call, client).delete(undefined, { answersOld: true }),
    render: renderOld,
  }),
  {
    ...facts,
    name: "GETEX",
    arity: -2,
    usage:
      "key [EX seconds | PX milliseconds | EXAT seconds-since-1970 | PXAT milliseconds-since-1970 | PERSIST] [REQUEST id]",
    help: "Return a record's value or nil, and optionally change its expiry.",
    parse(call, client) {
      if (call.count === 2) return recordAt(call, client);
      if (call.count === 3 && isWord(call, 2, "PERSIST"))
        return recordAt(call, client).expire({ ...persistent, flags: flagXx | flagOld });
      checkSyntax(call.count === 4);
      const unit = expiryUnitAt(call, 2);
      const ms = expiryMsAt(call, 3, unit);
      return recordAt(call, client).expire({ ms, isMoment: unit.isMoment, flags: flagOld });
    },
    render: renderOld,
  },
  exact({
    ...setting,
    name: "SETNX",
    usage: "key value",
    help: "Set a record only if it does not exist, and return 1 if it was set.",
    parse: (call, client) => setAt(call, client).with({ ...plainSet, condition: "nx" }),
    render: renderDone,
  }),
  increment("INCR", "key", 1n),
  increment("DECR", "key", -1n),
  increment("INCRBY", "key amount", 1n),
  increment("DECRBY", "key amount", -1n),
  deleteIfEqual("DELEX", "key IFEQ value"),
  deleteIfEqual("DELIFEQ", "key value"),
  expire("EXPIRE", { name: "seconds", ms: 1_000, isMoment: false }),
  expire("PEXPIRE", { name: "milliseconds", ms: 1, isMoment: false }),
  expire("EXPIREAT", { name: "seconds", ms: 1_000, isMoment: true }),
  expire("PEXPIREAT", { name: "milliseconds", ms: 1, isMoment: true }),
  exact({
    ...facts,
    name: "PERSIST",
    usage: "key",
    help: "Remove a record's expiry, and return 1 if it had one.",
    parse: (call, client) => recordAt(call, client).expire(persistent),
    render: renderDone,
  }),
  {
    ...setCommand,
    name: "RECORD.SET",
    usage: setCommand.usage.replace(" [GET]", ""),
    help: "Set a record and return the status (created, updated, exists, notfound, conflict), replica count (copies) and version.",
    parse(call, client) {
      const operation = setAt(call, client);
      const options = setOptionsOf(call);
      checkSyntax(options.answersOld !== true);
      return operation.with(options);
    },
    render: renderResponse("record.set"),
  },
  {
    ...facts,
    name: "RECORD.DELETE",
    arity: -2,
    since: "0.1.0",
    usage: "key [IFVERSION version] [REQUEST id]",
    help: "Delete a record and return the status (deleted, missing, notfound, conflict), replica count (copies) and version.",
    parse: (call, client) =>
      recordAt(call, client).delete(call.count === 2 ? undefined : ifVersionOf(call)),
    render: renderResponse("record.delete"),
  },
  {
    ...facts,
    name: "RECORD.CHECK",
    arity: -4,
    since: "0.2.0",
    usage: "key IFVERSION version [REQUEST id]",
    help: "In MULTI: abort the group unless the record has this version. Version 0 means that it must not exist.",
    answer: "version; or the error VERSIONCONFLICT or NOTFOUND",
    parse: (call, client) => recordAt(call, client).check(ifVersionOf(call)),
    render: renderResponse("record.check"),
  },
];
