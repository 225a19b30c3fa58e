/**
 * Recognizes the writes that a partition still admits after it has begun to refuse results. A
 * refused worker keeps its slot, so the sessions that could end and free their data would never get
 * one. The growth is bounded at the deliveries instead (`sessions/pacing.ts`).
 */
import { limits } from "../base/limits.ts";
import { type OperationReader, isGroup, operationCodes, operationsIn } from "./operation.ts";
import { pushMany, readPushHeader } from "./queues/operations/push.ts";
import { leasesLayout, readSettleHeader } from "./queues/operations/settle.ts";
import { heldIdLayout } from "./sessions/session-id.ts";
import { type SessionRow, isUndelivered } from "./sessions/session-row.ts";
import { turnLayout } from "./sessions/turn-operation.ts";
import type { MachineStack } from "./stack.ts";
import { runTurnLayout } from "./workflows/workflow-bodies.ts";

/**
 * An operation that `ends` frees at least what it adds, and a `small` one is a step towards that.
 * `grows` is the number of a session that gets large records and stays with its worker.
 */
export type BegunWork = "ends" | "small" | "advances" | { readonly grows: number } | undefined;

/** A session's row and index entries take at least this much, beside its records. */
const sessionBytes = 128;

/**
 * What an operation or group does for a delivered task, session or run. It comes as bytes, since
 * another node may have forwarded it, and is read with the readers that apply it.
 */
export function begunWorkOf(stack: MachineStack, bytes: Buffer): BegunWork {
  for (const operation of operationsIn(bytes)) {
    const work = ofOperation(stack, operation);
    if (!isGroup(bytes)) return work;
    if (work !== undefined) return "advances";
  }
  return passesTasksOn(stack, bytes) ? "ends" : undefined;
}

/** Whether a group only replaces the tasks that it acknowledges by ones that need no more memory. */
function passesTasksOn({ queues, pressure, values }: MachineStack, group: Buffer): boolean {
  if (!pressure.has("refusesResults") || pressure.has("diskRefusesResults")) return false;
  const added = { count: 0, bytes: 0 };
  for (const operation of operationsIn(group)) {
    const { code } = operation;
    if (code === operationCodes.queueAck) {
      readSettleHeader(operation);
      const [first] = leasesLayout.read(operation);
      if (first === undefined) return false;
      added.count--;
      added.bytes -= queues.effectOfAck(first.task).freedBytes;
    } else if (code === operationCodes.queuePush || code === operationCodes.queuePushTraced) {
      const { profile, flags } = readPushHeader(operation);
      if ((flags & pushMany) !== 0) return false;
      // The options and the payload. A large payload alone stays on disk.
      const bytes = operation.end - operation.at;
      added.count++;
      added.bytes += (profile?.length ?? 0) + (flags !== 0 || bytes < values.minBytes ? bytes : 0);
    } else return false;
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
      const { next, replaces } = turnLayout.read(operation);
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
  const resultBytes = readSettleHeader(operation).detail?.length ?? 0;
  const task = leasesLayout.read(operation)[0]?.task ?? 0;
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
  const { number, turn } = runTurnLayout.read(operation);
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

function readSession(
  { sessions }: MachineStack,
  operation: OperationReader,
): SessionRow | undefined {
  return sessions.rowOf(heldIdLayout.read(operation).number);
}

/** Nothing paces the sessions that are still held by the client that has opened them. */
function ofSession(session: SessionRow | undefined, grows = false): BegunWork {
  if (session === undefined || isUndelivered(session)) return undefined;
  return grows ? { grows: session.number } : "advances";
}
