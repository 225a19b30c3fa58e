/**
 * Recognizes the writes that a partition still admits after it has begun to refuse results. A
 * refused worker keeps its slot, so the sessions that could end and free their data would never get
 * one. The growth is bounded at the deliveries instead (`sessions/pacing.ts`).
 */
import { limits } from "../base/limits.ts";
import { OperationReader, operationCodes } from "./operation.ts";
import { pushMany, readProfile } from "./queues/operations/push.ts";
import { readName } from "./queues/operations/queue-admin.ts";
import { type SessionRow, isUndelivered } from "./sessions/session-row.ts";
import { readTurn } from "./sessions/turn-operation.ts";
import type { MachineStack } from "./stack.ts";
import { readRunTurn } from "./workflows/workflow-bodies.ts";

/**
 * An operation that `ends` frees at least what it adds, and a `small` one is a step towards that.
 * `grows` is the number of a session that gets large records and stays with its worker.
 */
export type BegunWork = "ends" | "small" | "advances" | { readonly grows: number } | undefined;

/** A session's row and index entries take at least this much, beside its records. */
const sessionBytes = 128;

/** What an encoded operation or group does for a delivered task, session or run. */
export function begunWorkOf(stack: MachineStack, bytes: Buffer): BegunWork {
  const operation = new OperationReader();
  const end = operation.open(bytes, 0);
  if (operation.code !== operationCodes.group) return ofOperation(stack, operation);
  // A group's operations follow its count.
  const group = bytes.subarray(operation.at + 2, end);
  for (const each of operationsIn(group))
    if (ofOperation(stack, each) !== undefined) return "advances";
  return passesTasksOn(stack, group) ? "ends" : undefined;
}

function* operationsIn(bytes: Buffer): Generator<OperationReader> {
  const operation = new OperationReader();
  for (let at = 0; at < bytes.length;) {
    at = operation.open(bytes, at);
    yield operation;
  }
}

/** Whether a group only replaces the tasks that it acknowledges by ones that need no more memory. */
function passesTasksOn({ queues, pressure, values }: MachineStack, group: Buffer): boolean {
  if (!pressure.has("refusesResults") || pressure.has("diskRefusesResults")) return false;
  const added = { count: 0, bytes: 0 };
  for (const operation of operationsIn(group)) {
    const { code } = operation;
    if (code === operationCodes.queuePushTraced) operation.skip(operation.u8());
    else if (code !== operationCodes.queuePush && code !== operationCodes.queueAck) return false;
    added.bytes += readProfile(operation)?.length ?? 0;
    readName(operation);
    if (code === operationCodes.queueAck) {
      if (operation.u16() === 0) return false;
      added.count--;
      added.bytes -= queues.effectOfAck(operation.f64()).freedBytes;
    } else {
      const flags = operation.u8();
      if ((flags & pushMany) !== 0) return false;
      const bytes = operation.end - operation.at;
      added.count++;
      if (flags !== 0 || bytes < values.minBytes) added.bytes += bytes;
    }
  }
  return added.count <= 0 && added.bytes <= 0;
}

function ofOperation(stack: MachineStack, operation: OperationReader): BegunWork {
  switch (operation.code) {
    case operationCodes.workflowTurn:
      return ofRunTurn(stack, operation);
    case operationCodes.workflowReceipt:
    case operationCodes.workflowEmit:
    case operationCodes.workflowFail:
    case operationCodes.workflowCarry:
      return "advances";
    case operationCodes.queueResult:
      return ofResult(stack, operation);
    case operationCodes.sessionTurn: {
      const session = readSession(stack, operation);
      const { next, replaces } = readTurn(operation);
      if (next === "delete") return "ends";
      return ofSession(session, next === "hold" && !replaces && isLarge(operation));
    }
    case operationCodes.sessionAppend:
      return ofSession(readSession(stack, operation), isLarge(operation));
    case operationCodes.sessionReplace:
    case operationCodes.sessionStore:
    case operationCodes.sessionDelete:
      return ofSession(readSession(stack, operation));
    default:
      return undefined;
  }
}

function ofResult({ queues, pressure }: MachineStack, operation: OperationReader): BegunWork {
  readName(operation);
  const resultBytes = operation.u32();
  // The result and the count of leases precede the task's number.
  operation.skip(resultBytes + 2);
  const task = operation.f64();
  const ofRun = queues.isAwaitedByRun(task) ? "advances" : undefined;
  if (!pressure.has("refusesResults") || pressure.has("diskRefusesResults")) return ofRun;
  const { freedBytes, keptCount, trims } = queues.effectOfAck(task);
  if (resultBytes < freedBytes) return "ends";
  // The result takes the place of one that the task's `keepDone` removes.
  if (trims === true && keptCount < limits.keptEventsWhenFullCount) return "ends";
  // Other data may have taken the reserve, and then no expiry would ever make room.
  const isSmall =
    resultBytes <= limits.smallTurnMaxBytes && keptCount < limits.keptEventsWhenFullCount;
  return isSmall ? "advances" : ofRun;
}

function ofRunTurn(stack: MachineStack, operation: OperationReader): BegunWork {
  const { number, turn } = readRunTurn(operation);
  const session = stack.sessions.rowOf(number);
  if (session === undefined) return "ends";
  if (turn.next === "done" || turn.next === "cancelled") {
    // A full partition drops the history at once, unless the run has events.
    const historyBytes =
      stack.pressure.has("diskRefusesResults") && !stack.pressure.has("refusesResults")
        ? session.bytes
        : stack.sessions.memoryOfRecords(session);
    const frees = Buffer.byteLength(turn.data ?? "") <= sessionBytes + historyBytes;
    if (frees && turn.output === undefined) return "ends";
  }
  if (isLarge(operation)) return turn.next === "hold" ? { grows: number } : "advances";
  // Large fan-outs may have taken all of the reserve. No further run can begin by this rule.
  const hasBegun = session.recordsCount > 1 || stack.workflows.isChild(number);
  return hasBegun && session.recordsCount < limits.smallTurnMaxRecords ? "small" : "advances";
}

function isLarge({ bodyStart, end }: OperationReader): boolean {
  return end - bodyStart > limits.smallTurnMaxBytes;
}

/** Reads a session's id and epoch. */
function readSession(stack: MachineStack, operation: OperationReader): SessionRow | undefined {
  operation.skip(operation.u8());
  const number = operation.f64();
  operation.f64();
  return stack.sessions.rowOf(number);
}

/** Nothing paces the sessions that are still held by the client that has opened them. */
function ofSession(session: SessionRow | undefined, grows = false): BegunWork {
  if (session === undefined || isUndelivered(session)) return undefined;
  return grows ? { grows: session.number } : "advances";
}
