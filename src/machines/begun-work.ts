/**
 * Recognizes the writes that a partition still admits after it has begun to refuse results. A
 * refused worker keeps its slot, so the sessions that could end and free their data would never get
 * one. The growth is bounded at the deliveries instead (`sessions/pacing.ts`).
 */
import { limits } from "../base/limits.ts";
import { OperationReader, operationCodes } from "./operation.ts";
import { readName } from "./queues/queue-admin.ts";
import { type SessionRow, isUndelivered } from "./sessions/session-row.ts";
import { readTurn } from "./sessions/turn-operation.ts";
import type { MachineStack } from "./stack.ts";
import { readRunTurn } from "./workflows/workflow-bodies.ts";

/** An operation that `ends` frees more than it adds, or is a small step towards that. */
export type BegunWork = "advances" | "ends" | undefined;

/** A session's row and index entries take at least this much, beside its records. */
const sessionBytes = 128;

/** What an encoded operation or group does for a delivered task, session or run. */
export function begunWorkOf(stack: MachineStack, bytes: Buffer): BegunWork {
  const operation = new OperationReader();
  const end = operation.open(bytes, 0);
  if (operation.code !== operationCodes.group) return ofOperation(stack, operation);
  // A group's operations follow its count.
  for (let at = operation.at + 2; at < end;) {
    at = operation.open(bytes, at);
    if (ofOperation(stack, operation) !== undefined) return "advances";
  }
  return undefined;
}

function ofOperation(stack: MachineStack, operation: OperationReader): BegunWork {
  switch (operation.code) {
    case operationCodes.workflowTurn:
      return ofRunTurn(stack, operation);
    case operationCodes.workflowReceipt:
    case operationCodes.workflowEmit:
    case operationCodes.workflowFail:
      return "advances";
    case operationCodes.queueResult:
      return ofResult(stack, operation);
    case operationCodes.sessionTurn: {
      const session = readSession(stack, operation);
      return readTurn(operation).next === "delete" ? "ends" : ofSession(session);
    }
    case operationCodes.sessionAppend:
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
  const { freedBytes, keptCount } = queues.effectOfAck(task);
  if (resultBytes < freedBytes) return "ends";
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
    const frees = Buffer.byteLength(turn.data ?? "") <= sessionBytes + session.bytes;
    if (frees && turn.output === undefined) return "ends";
  }
  // Large fan-outs may have taken all of the reserve. No further run can begin by this rule.
  const isSmall =
    operation.end - operation.bodyStart <= limits.smallTurnMaxBytes &&
    session.recordsCount < limits.smallTurnMaxRecords;
  const hasBegun = session.recordsCount > 1 || stack.workflows.isChild(number);
  return isSmall && hasBegun ? "ends" : "advances";
}

/** Reads a session's id and epoch. */
function readSession(stack: MachineStack, operation: OperationReader): SessionRow | undefined {
  operation.skip(operation.u8());
  const number = operation.f64();
  operation.f64();
  return stack.sessions.rowOf(number);
}

/** Nothing paces the sessions that are still held by the client that has opened them. */
function ofSession(session: SessionRow | undefined): BegunWork {
  return session === undefined || isUndelivered(session) ? undefined : "advances";
}
