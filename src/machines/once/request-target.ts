/**
 * The target of an operation, to which a program's request id belongs. A target lies in one
 * partition or in all, so the number of partitions never decides whether an id is known.
 *
 * A target is part of a row's key, so it is frozen like any rule of a state machine. It contains
 * nothing that may differ in a retry, such as a trace, an owner or a value.
 */
import { declarationLayout } from "../definitions/declaration-operation.ts";
import { OperationReader, codesOf, operationCodes, operationsIn } from "../operation.ts";
import { readPushHeader } from "../queues/operations/push.ts";
import { type NameRange, nameText, readName } from "../queues/operations/queue-admin.ts";
import { ownerBytes } from "../owner.ts";
import { readReplyAddress } from "../reply-address.ts";
import { decodeSchedule, keyOf } from "../schedules/schedule-row.ts";
import { kindsLayout } from "../sessions/kind-rows.ts";

/** Reads from the start of an operation's body. */
type TargetReader = (body: OperationReader) => string;

const codes = operationCodes;

const record: TargetReader = (body) => `record ${short(past(body, 1))}`;
const queue: TargetReader = (body) => `queue ${short(body)}`;
const push: TargetReader = (body) => `queue ${quoted(readPushHeader(body).name)}`;
const foundTasks: TargetReader = (body) => queue(past(body, 8 * past(body, 8).u16()));
const taskOfRun: TargetReader = (body) => `task ${readReplyAddress(body).bytes.toString("latin1")}`;
const session: TargetReader = (body) => `session ${short(body)} ${hex(body, 8)}`;
const sessionOfKind: TargetReader = (body) => session(pastShort(body));
const workflow: TargetReader = (body) => `workflow ${short(body)}`;
const run: TargetReader = (body) => `run ${short(body)} ${short(body)}`;

/** Without a tag from the program, the node has derived one from the request id. */
const newSession: TargetReader = (body) => `new session ${short(past(body, 1))} ${short(body)}`;

const start: TargetReader = (body) => {
  const [name, id] = [short(pastShort(body)), short(body)];
  return id === '""' ? `new run ${name} ${short(body)}` : `run ${name} ${id}`;
};

const newKind: TargetReader = (body) =>
  `kind ${JSON.stringify(kindsLayout.read(past(body, 1))[0]?.name)}`;

const newSchedule: TargetReader = ({ buffer, at, end }) =>
  `schedule ${keyOf(decodeSchedule(buffer.subarray(at, end))).toString("latin1")}`;

const declared: TargetReader = (body) => {
  const { type, name } = declarationLayout.read(body).head.target;
  return `${type} ${JSON.stringify(name)}`;
};

/** Most bodies of a machine begin alike. The later rows are the exceptions. */
const readers = new Map<number, TargetReader>(
  (
    [
      [codesOf("record"), record],
      [codesOf("queue"), queue],
      [codesOf("session"), session],
      [codesOf("workflow"), run],
      [
        codesOf("schedule"),
        ({ buffer, at, end }) => `schedule ${buffer.toString("latin1", at, end)}`,
      ],

      [[codes.queuePush, codes.queuePushTraced, codes.queuePushBatch], push],
      [[codes.queueReviveFound, codes.queueReviveFoundCounted], foundTasks],
      [[codes.queuePushForRun], (body) => taskOfRun(pastShort(body))],
      [[codes.queueCheckForRun, codes.queueCancelForRun, codes.queueStopForRun], taskOfRun],

      [[codes.sessionNew], (body) => newSession(past(body, ownerBytes))],
      [[codes.sessionOpen], (body) => newSession(pastShort(past(body, ownerBytes)))],
      [[codes.sessionSignalOfKind, codes.sessionRemove], sessionOfKind],
      [[codes.sessionCreateKind], newKind],
      [[codes.sessionCloseKind], (body) => `kind ${short(body)}`],

      [[codes.workflowStart], start],
      [[codes.workflowDefine, codes.workflowDelete], workflow],
      [[codes.workflowTurn, codes.workflowCarry, codes.workflowFail], session],
      [[codes.workflowReceipt], (body) => `receipt ${short(body)} ${hex(body, 2)}`],

      [[codes.scheduleCreate], newSchedule],
      [[codes.definitionDeclare], declared],
    ] satisfies [readonly number[], TargetReader][]
  ).flatMap(([group, reader]) => group.map((code) => [code, reader] as const)),
);

/** The operation's reader stays as it is. */
export function targetOf({ buffer, code, bodyStart, end }: OperationReader): string {
  if (code === codes.group) return targetOfAll(buffer.subarray(bodyStart + 2, end));
  const body = OperationReader.over(buffer, bodyStart, end);
  body.code = code;
  return readers.get(code)?.(body) ?? "";
}

/**
 * The target of a group is the set of its writes' targets, or without writes that of its reads. So a
 * repeat is found although it watches other records, or has its keys from an unordered map.
 */
export function targetOfAll(operations: Buffer): string {
  const [written, read] = [new Set<string>(), new Set<string>()];
  for (const operation of operationsIn(operations))
    (reads.has(operation.code) ? read : written).add(targetOf(operation));
  return [...(written.size > 0 ? written : read)].sort().join("\n");
}

const reads: ReadonlySet<number> = new Set([codes.recordGet, codes.recordCheck, codes.queueCheck]);

/** Reads a u8 length and as many bytes. */
function short(body: OperationReader): string {
  return quoted(readName(body));
}

/** The quotes keep the parts of a target apart. */
function quoted(name: NameRange): string {
  return JSON.stringify(nameText(name));
}

function hex(body: OperationReader, bytes: number): string {
  return body.bytes(bytes).toString("hex");
}

function pastShort(body: OperationReader): OperationReader {
  return past(body, body.u8());
}

function past(body: OperationReader, bytes: number): OperationReader {
  body.skip(bytes);
  return body;
}
