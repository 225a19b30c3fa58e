/** One machine's part of a simulated load: its clients' actions, and the checks of the answers. */
import type { Random } from "../../../src/base/random.ts";
import type { Partition } from "../../../src/partition/partition.ts";
import type { Request } from "./request.ts";
import type { LogTimes } from "../checkers/log-times.ts";
import type { StateCall } from "./state-call.ts";

export interface MachineWorkload {
  /**
   * A client's next action: one request, or several at once, or its connections end. Draws from
   * `random` only.
   */
  next(client: number, random: Random): readonly Request[] | "leave";
  /** The connections of a client have ended. */
  left?(client: number, random: Random): void;
  /** The final reads, after all clients have ended. All must be answered. */
  last(): readonly Request[];
  /** After these reads: takes the remaining work, through any host. */
  drain?(perform: (request: Request, done: () => void) => void, done: () => void): void;
  /** Throws SimulationError when the history cannot be. */
  check(end: EndState): CheckReport;
}

/** The state at the end of a run. */
export interface EndState {
  /** The full replicas of a partition that have applied most. */
  replicas(partition: number): readonly Partition[];
  /** Log time by number, as it was seen; absent where nobody saw. */
  readonly times: LogTimes | undefined;
  /** Moment at which a life of a host ended; Infinity: it has not. */
  lifeEnded(life: number): number;
  /** Whether the node of a call's connection stopped in order: then a delivery may not count. */
  ownerStopped(call: StateCall): boolean;
  /**
   * When the connections of a client ended for the first time at a moment or later; Infinity:
   * never.
   */
  leftAfter(client: number, moment: number): number;
}

/** How much was looked at. */
export interface CheckReport {
  readonly calls: number;
  readonly answered: number;
  readonly refused: number;
  readonly unknown: number;
  /**
   * Histories that were searched for a linearization, and those of which the search was given up.
   */
  readonly histories: number;
  readonly undecided: number;
}
