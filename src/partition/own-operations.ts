/**
 * Operations that the node itself proposes: after a disconnect, after a restart, and when session
 * kinds are reconfigured. They are proposed as soon as possible, and retried until they complete.
 */
import { must } from "../base/assert.ts";
import { errorKinds } from "../base/error-table.ts";
import { limits } from "../base/limits.ts";
import { type OperationWriter, operationCodes } from "../machines/operation.ts";
import type { MachineStack } from "../machines/stack.ts";
import type { Outcome } from "../machines/outcome.ts";
import { type Owner, noIncarnation, writeOwner } from "../machines/owner.ts";
import type { OutcomeSink } from "./answer.ts";
import type { NotedDigest } from "./digest-check.ts";
import type { ProposalTarget } from "./proposal-target.ts";
import type { WriterProgress } from "./writers.ts";

export interface OwnOperation {
  readonly code: number;
  /** Estimates how many rows the operation will change. If absent, it changes only a few. */
  readonly rows?: (stack: MachineStack) => number;
  readonly encode: (writer: OperationWriter) => void;
  /** Whether the state may refuse it, as for a lease that has ended. It is then not repeated. */
  readonly mayBeRefused?: true;
}

export class OwnOperations implements OutcomeSink {
  /** Whether an operation has failed since this flag was last cleared. */
  hasFailed = false;
  #waiting: OwnOperation[] = [];
  readonly #proposed = new Map<number, OwnOperation>();
  #nextTag = 1;

  /** The initial operations, which must complete before the partition serves clients. */
  #first = new Set<OwnOperation>();

  /** Whether all initial operations have completed. */
  get begun(): boolean {
    return this.#first.size === 0;
  }

  get isPending(): boolean {
    return this.#waiting.length > 0 || this.#proposed.size > 0;
  }

  add(operation: OwnOperation): void {
    this.#waiting.push(operation);
  }

  /** Queues the initial operations ahead of all others, replacing those of an earlier call. */
  begin(operations: readonly OwnOperation[]): void {
    this.#waiting = [
      ...operations,
      ...this.#waiting.filter((operation) => !this.#first.has(operation)),
    ];
    this.#first = new Set(operations);
  }

  /**
   * Proposes all queued operations. It splits them so that one entry changes about as many rows as
   * a single operation may. Without a local `stack` there is no estimate, and nothing is split.
   */
  propose(partition: ProposalTarget, stack?: MachineStack): void {
    if (this.#waiting.length === 0) return;
    let rows = 0;
    for (const operation of this.#waiting.splice(0)) {
      const tag = this.#nextTag++;
      this.#proposed.set(tag, operation);
      partition.open().write(operation, undefined);
      partition.enqueue(this, tag);
      rows += Math.min((stack && operation.rows?.(stack)) ?? 0, limits.sweepMaxRows);
      if (rows < limits.sweepMaxRows) continue;
      partition.seal();
      rows = 0;
    }
  }

  /** Requeues an operation that failed or is incomplete. */
  settle(tag: number, outcome: Outcome): void {
    const operation = must(this.#proposed.get(tag));
    this.#proposed.delete(tag);
    if (operation.mayBeRefused && isRefusal(outcome)) return;
    const isDone =
      outcome.kind === "count" ? outcome.count < limits.sweepMaxRows : outcome.kind !== "error";
    this.hasFailed ||= outcome.kind === "error";
    if (isDone) this.#first.delete(operation);
    else this.#waiting.push(operation);
  }
}

function isRefusal(outcome: Outcome): boolean {
  if (outcome.kind !== "error") return false;
  return outcome.code !== "UNKNOWNOUTCOME" && !errorKinds[outcome.code].retryable;
}

/** Releases the tasks and sessions of a connection that was lost. Body: the owner. */
export function disconnected(owner: Owner): OwnOperation {
  return {
    code: operationCodes.disconnected,
    rows: (stack) => stack.heldBy(owner),
    encode: (writer) => writeOwner(writer, owner),
  };
}

/** Reserves the work of a connection that was lost. What its client does not reclaim is a loss. */
export function broken(owner: Owner): OwnOperation {
  return { ...disconnected(owner), code: operationCodes.broken };
}

/** Like {@link disconnected}, for a clean close: the deliveries are not counted. */
export function closed(owner: Owner): OwnOperation {
  return { ...disconnected(owner), code: operationCodes.closed };
}

/** Reserves the work of a connection whose client will reconnect. */
export function reserved(owner: Owner): OwnOperation {
  return { ...disconnected(owner), code: operationCodes.reserved };
}

/** Releases all work of a node that stops cleanly, without counting deliveries. */
export function stopped(node: number): OwnOperation {
  return { ...restarted(node, noIncarnation), code: operationCodes.stopped };
}

/** Releases the work that a node held before it restarted. Body: f64 node, f64 incarnation. */
export function restarted(node: number, incarnation: number): OwnOperation {
  return {
    code: operationCodes.restarted,
    rows: () => limits.sweepMaxRows,
    encode(writer) {
      writer.f64(node);
      writer.f64(incarnation);
    },
  };
}

/**
 * Declares a node dead, and releases its clients' tasks and sessions. Body: f64 node, f64 number of
 * its writer, f64 sequence of its last seen batch. An f64 may follow: the log
 * time at which the declaration expires, unless that writer still exists.
 */
export function ended({ node, number, sequence }: WriterProgress, untilMs?: number): OwnOperation {
  return {
    code: operationCodes.ended,
    rows: () => limits.sweepMaxRows,
    encode(writer) {
      writer.f64(node);
      writer.f64(number);
      writer.f64(sequence);
      if (untilMs !== undefined) writer.f64(untilMs);
    },
  };
}

/**
 * Ends the writer of a running node whose replica has moved away. The node's clients keep their
 * work. Body: as in {@link ended}.
 */
export function writerLeft(writer: WriterProgress): OwnOperation {
  return { code: operationCodes.writerLeft, encode: ended(writer).encode };
}

/** Reports this replica's digest in a dispute. Body: f64 number of the operation, f64 digest. */
export function digestReport({ number, digest }: NotedDigest): OwnOperation {
  return {
    code: operationCodes.digestSaid,
    encode(writer) {
      writer.f64(number);
      writer.f64(digest);
    },
  };
}
