/**
 * Restricts the operations that add no data by their rank (machines/growth.ts), and still use disk
 * space: a failure stores its text, a delivered task needs rows, and everything fills the log.
 *
 * A node of any version may have forwarded an operation, so it is judged by its bytes. They are read
 * with the readers that apply it.
 */
import { must } from "../base/assert.ts";
import {
  type Operation,
  type OperationReader,
  OperationWriter,
  effectOfCode,
  operationCodes,
  operationsIn,
} from "../machines/operation.ts";
import type { ErrorOutcome } from "../machines/outcome.ts";
import { nameText, readName } from "../machines/queues/operations/queue-admin.ts";
import { leasesLayout, readSettleHeader } from "../machines/queues/operations/settle.ts";
import { heldIdLayout } from "../machines/sessions/session-id.ts";
import { turnLayout } from "../machines/sessions/turn-operation.ts";
import type { MachineStack } from "../machines/stack.ts";
import type { DiskRestriction } from "./proposal-target.ts";

/** They begin or prolong work, and may be repeated without end. */
const refusedAtEnd: ReadonlySet<number> = new Set([
  operationCodes.queuePop,
  operationCodes.queueExtend,
  operationCodes.queueReport,
  operationCodes.queueRetry,
  operationCodes.queueRevive,
  operationCodes.queueReviveFound,
  operationCodes.queueReviveCounted,
  operationCodes.queueReviveFoundCounted,
  operationCodes.sessionTake,
  operationCodes.sessionTouch,
  operationCodes.sessionRevive,
  operationCodes.workflowRetry,
]);

export class DiskAdmission {
  readonly #restriction: DiskRestriction;
  readonly #stack: MachineStack;
  #writer: OperationWriter | undefined;

  constructor(restriction: DiskRestriction, stack: MachineStack) {
    this.#restriction = restriction;
    this.#stack = stack;
  }

  /** How many more tasks of the queue may be delivered. */
  leasesLeft(queue: string): number {
    return this.#restriction.leasesMaxCount - this.#stack.queues.leasedCount(queue);
  }

  /** Judges one operation, or those of a group. */
  refusalOf(operations: Iterable<Operation>, requestId?: Buffer): ErrorOutcome | undefined {
    const writer = (this.#writer ??= new OperationWriter());
    for (const operation of operations) writer.write(operation, undefined);
    return this.refusalOfEncoded(writer.take(), requestId);
  }

  refusalOfEncoded(bytes: Buffer, requestId?: Buffer): ErrorOutcome | undefined {
    // A repeated request changes nothing, and its client needs the original response.
    if (requestId !== undefined && this.#stack.once.knows(requestId, () => bytes)) return undefined;
    const { outcome, isAtEnd } = this.#restriction;
    let onlyReads = true;
    for (const operation of operationsIn(bytes)) {
      if (this.#refuses(operation)) return outcome;
      onlyReads &&= effectOfCode(operation.code) === "none";
    }
    return isAtEnd && onlyReads ? outcome : undefined;
  }

  #refuses(operation: OperationReader): boolean {
    const { isAtEnd, refusesFailures } = this.#restriction;
    if (isAtEnd && refusedAtEnd.has(operation.code)) return true;
    if (operation.code === operationCodes.queuePop)
      return this.leasesLeft(nameText(readName(operation))) <= 0;
    return refusesFailures && isCostlyFailure(this.#stack, operation);
  }
}

function isCostlyFailure(stack: MachineStack, operation: OperationReader): boolean {
  if (operation.code === operationCodes.queueNack) return isCostlyNack(stack, operation);
  if (operation.code !== operationCodes.sessionTurn) return false;
  heldIdLayout.read(operation);
  return turnLayout.read(operation).reason !== "";
}

function isCostlyNack({ queues }: MachineStack, operation: OperationReader): boolean {
  const header = readSettleHeader(operation);
  const [queue, nack] = [nameText(header.name), must(header.nack)];
  const hasText = (nack.reason ?? nack.stack ?? nack.traits) !== undefined;
  const tasks = leasesLayout.read(operation).map(({ task }) => task);
  // A death is always stored, because its task must not run again.
  if (tasks.some((task) => queues.deliversOnce(queue, task))) return false;
  // A task that returns at once is the next to be delivered, so no further task needs rows.
  return hasText || tasks.some((task) => queues.isDelayedBy(nack, task));
}
