/** One machine's part of a simulated load: its clients' actions, and the checks of the answers. */
import type { Random } from "../../../src/base/random.ts";
import type { Partition } from "../../../src/partition/partition.ts";
import type { Request } from "./request.ts";
import type { LogTimes } from "../checkers/log-times.ts";
import type { StateCall } from "./state-call.ts";

export interface MachineWorkload {
  /**
   * A client's next action: any number of requests at once, or its connections end. Draws from
   * `random` only.
   */
  next(client: number, random: Random): readonly Request[] | "leave";
  /** The connections of a client have ended. */
  left?(client: number, random: Random): void;
  /** The final reads, after all clients have ended. All must be answered. */
  last(): readonly Request[];
  /** After these reads: takes the remaining work, through any host. */
  drain?(perform: (request: Request, done: () => void) => void, done: () => void): void;
  /** Throws SimulationError if the history is impossible. */
  check(end: EndState): CheckReport;
}

/** The state at the end of a run. */
export interface EndState {
  /** The most up-to-date full replicas of a partition. */
  replicas(partition: number): readonly Partition[];
  /** Observed log time by operation number, if the simulator records it. */
  readonly times: LogTimes | undefined;
  /** The moment at which a host incarnation ended; Infinity if it is still running. */
  lifeEnded(life: number): number;
  /**
   * Whether the connection's node stopped gracefully, in which case a delivery may not be counted.
   */
  ownerStopped(call: StateCall): boolean;
  /** The client's first disconnect at or after `moment`; Infinity if there was none. */
  leftAfter(client: number, moment: number): number;
}

/** Counts of what was checked. */
export interface CheckReport {
  readonly calls: number;
  readonly answered: number;
  readonly refused: number;
  readonly unknown: number;
  /** The number of histories searched for a linearization, and how many searches were abandoned. */
  readonly histories: number;
  readonly undecided: number;
}
