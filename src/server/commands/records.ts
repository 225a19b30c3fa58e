/** Record commands: Redis' own, with its replies, and RECORD.*, with status, copies and version. */
import { operationCodes } from "../../machines/operation.ts";
import {
  type ErrorOutcome,
  type Outcome,
  type RecordOutcome,
  errorOutcome,
  outcomeOf,
} from "../../machines/outcome.ts";
import { plainSet } from "../../machines/records/record-encoding.ts";
import { recordResponse } from "../../machines/records/record-request.ts";
import type { RespWriter } from "../../protocol/resp-writer.ts";
import { type Call, syntaxError } from "../call.ts";
import { type Command, type ManyCommand, type WriteCommand, isRefused } from "../command.ts";
import type { Operation } from "../../machines/operation.ts";
import { writeResponse } from "../resp/response-writer.ts";
import { type CommandSession, writeError } from "../resp/session.ts";
import { keyspaceCommands } from "./keyspace.ts";
import { recordReads } from "./record-reads.ts";
import { recordWrites, renderOld } from "./record-writes.ts";
import { scanCommand } from "./scan.ts";

function parseSet(call: Call, session: CommandSession): Operation | ErrorOutcome {
  const operation = session.context.operation;
  return operation.parseSet(call) ?? operation;
}

function parseDelete(call: Call, session: CommandSession): Operation | ErrorOutcome {
  const operation = session.context.operation;
  return operation.parseDelete(call) ?? operation;
}

function isWritten(outcome: RecordOutcome): boolean {
  return (
    outcome.status === "created" || outcome.status === "updated" || outcome.status === "deleted"
  );
}

function renderStatus(outcome: Outcome, reply: RespWriter, { context }: CommandSession): void {
  if (outcome.kind !== "record") return;
  reply.map(3);
  reply.bulkText("status");
  reply.bulkText(outcome.status);
  reply.bulkText("copies");
  reply.integer(isWritten(outcome) ? context.node.cluster.replicas : 0);
  reply.bulkText("version");
  reply.integer(outcome.version);
}

const set: WriteCommand = {
  kind: "write",
  name: "SET",
  arity: -3,
  flags: ["write", "denyoom"],
  role: "write",
  group: "records",
  since: "0.1.0",
  usage:
    "key value [NX | XX | IFVERSION version | IFEQ old-value] [GET] [EX seconds | PX milliseconds | EXAT seconds-since-1970 | PXAT milliseconds-since-1970 | KEEPTTL] [REQUEST id]",
  help: "Sets a record. Nil if the condition does not hold. GET: answers the value that was there, or nil.",
  keys: [1, 1, 1],
  parse: parseSet,
  render(outcome, reply) {
    if (outcome.kind === "value") renderOld(outcome, reply);
    else if (outcome.kind === "record" && isWritten(outcome)) reply.ok();
    else reply.nullBulk();
  },
};

function deleteMany(name: string): ManyCommand {
  return {
    kind: "many",
    name,
    arity: -2,
    flags: ["write"],
    role: "write",
    group: "records",
    since: "0.1.0",
    usage: "key [key ...] [REQUEST id]",
    help: "Deletes records; says how many there were. Several keys are deleted one by one, not as a group.",
    keys: [1, -1, 1],
    parse(call, index, session) {
      const operation = session.context.operation;
      return operation.parseKey(call, index, operationCodes.recordDelete) ?? operation;
    },
    isAtomic: false,
    render: (outcomes, reply) =>
      reply.integer(outcomes.filter((each) => each.kind === "record" && isWritten(each)).length),
  };
}

const recordSet: WriteCommand = {
  ...set,
  name: "RECORD.SET",
  usage: set.usage.replace(" [GET]", ""),
  parse(call, session) {
    const parsed = parseSet(call, session);
    return session.context.operation.answersOld && !isRefused(parsed) ? syntaxError : parsed;
  },
  help: "Sets a record; answers status (created, updated, exists, notfound, conflict), copies that hold it, version.",
  render: renderStatus,
};

const recordDelete: WriteCommand = {
  kind: "write",
  name: "RECORD.DELETE",
  arity: -2,
  flags: ["write"],
  role: "write",
  group: "records",
  since: "0.1.0",
  usage: "key [IFVERSION version] [REQUEST id]",
  help: "Deletes a record; answers status (deleted, missing, notfound, conflict), copies, version.",
  keys: [1, 1, 1],
  parse: parseDelete,
  render: renderStatus,
};

/** In a group it is a condition; by itself it says whether the condition holds. */
const recordCheck: WriteCommand = {
  kind: "write",
  name: "RECORD.CHECK",
  arity: -4,
  flags: ["write"],
  role: "write",
  group: "records",
  since: "0.2.0",
  usage: "key IFVERSION version [REQUEST id]",
  help: "In MULTI: nothing is applied unless the record has this version; 0 = it must not exist.",
  answer: "version; or the error VERSIONCONFLICT or NOTFOUND",
  keys: [1, 1, 1],
  parse(call, session) {
    const operation = session.context.operation;
    return operation.parseCheck(call) ?? operation;
  },
  render(outcome, reply) {
    try {
      writeResponse(recordResponse("record.check", outcome), reply);
    } catch (error) {
      writeError(reply, outcomeOf(error));
    }
  },
};

const setMany: ManyCommand = {
  ...deleteMany("MSET"),
  arity: -3,
  flags: set.flags,
  since: "0.4.0",
  usage: "key value [key value ...] [REQUEST id]",
  help: "Sets records as one group. All keys must be on one partition.",
  keys: [1, -1, 2],
  isAtomic: true,
  parse(call, index, { context: { operation } }) {
    if (call.count % 2 === 0)
      return errorOutcome("ERR", "wrong number of arguments for 'mset' command");
    return operation.parseSetWith(call, index + 1, plainSet, index) ?? operation;
  },
  render: (_outcomes, reply) => reply.ok(),
};

export const recordCommands: readonly Command[] = [
  set,
  ...recordReads,
  setMany,
  deleteMany("DEL"),
  deleteMany("UNLINK"),
  scanCommand,
  ...keyspaceCommands,
  ...recordWrites,
  recordSet,
  recordDelete,
  recordCheck,
];
