/**
 * Simulated clients' requests, and the meaning of their outcomes. A request reads a replica, is an
 * operation of the log, or goes to a node.
 */
import type { ErrorCode } from "../../../src/base/errors.ts";
import type { OperationWriter } from "../../../src/machines/operation.ts";
import type { Outcome } from "../../../src/machines/outcome.ts";
import type { Owner } from "../../../src/machines/owner.ts";
import type { Node } from "../../../src/node/node.ts";
import type { OutcomeSink } from "../../../src/partition/answer.ts";
import type { Partition } from "../../../src/partition/partition.ts";
import { SimulationError } from "../../node-state.ts";
import type { Fate } from "../checkers/history.ts";

/** A client's request, which records its own history. */
interface RequestBase {
  /** -1 if the request spans partitions, in which case it is submitted to a node. */
  readonly partition: number;
  /** Whether it is safe to resend after an unknown outcome. */
  readonly repeatable: boolean;
  sent(moment: number): void;
  /**
   * Records a first or repeated response that is not a rejection. `place` identifies the host
   * incarnation and the replica that gave it.
   */
  answered(outcome: Outcome, moment: number, place: string): void;
  /**
   * The fate as known now; reported once the client has stopped waiting, and again if an answer
   * comes late and changes it.
   */
  ended(fate: Fate): void;
}

/** A read of a replica's state. */
export interface LookRequest extends RequestBase {
  readonly way: "barrier" | "local";
  read(partition: Partition): Outcome;
}

/** A logged operation or a read. */
export interface PartitionRequest extends RequestBase {
  readonly way: "log" | LookRequest["way"];
  encode(writer: OperationWriter): void;
  /** Submits as a public interface would, to a node that may have no replica. Throws TrubaError. */
  submit(node: Node, connection: Connection, sink: OutcomeSink): undefined;
  read(partition: Partition): Outcome;
}

/** A client's connection to one incarnation of a host. */
export interface Connection {
  readonly life: number;
  readonly owner: Owner;
}

/** A request that a node runs for a connection. */
export interface NodeRequest extends RequestBase {
  readonly way: "submit";
  /**
   * Submits the request and returns a function that cancels the wait. Throws TrubaError if it is
   * rejected immediately.
   */
  submit(node: Node, connection: Connection, sink: OutcomeSink): (() => void) | undefined;
  /** Whether an error with this code is a result from the state machine. */
  isAnswer(code: ErrorCode): boolean;
}

export type Request = LookRequest | PartitionRequest | NodeRequest;

/** Not applied, but a retry may succeed later or on another node. */
const refusedForNow: ReadonlySet<ErrorCode> = new Set([
  "NOTLEADER",
  "NOQUORUM",
  "LOADING",
  "STOPPED",
  "OVERLOADED",
  "SHUTTINGDOWN",
  "DISKFULL",
]);
/** Not applied, and no retry will succeed. */
const refusedForGood: ReadonlySet<ErrorCode> = new Set([
  "REQUESTTOOOLD",
  "REQUESTAHEAD",
  "REQUESTREUSED",
  "TOOLARGE",
]);

export type AttemptResult = "answered" | "refused" | "refused for good" | "unknown";

/**
 * Classifies an outcome as a state machine result or a failure to reach it. Throws SimulationError
 * on any other error.
 */
export function resultOf(outcome: Outcome, request: Request): AttemptResult {
  if (outcome.kind !== "error" || (request.way === "submit" && request.isAnswer(outcome.code)))
    return "answered";
  if (outcome.code === "UNKNOWNOUTCOME") return "unknown";
  if (refusedForNow.has(outcome.code)) return "refused";
  if (refusedForGood.has(outcome.code)) return "refused for good";
  throw new SimulationError(`a client was told ${outcome.code}: ${outcome.text}`);
}
