/**
 * Bounds the number of an operation whose answer does not show it. Numbers follow the log, and an
 * operation answered before another was requested precedes it (P2).
 */
import { must } from "../../../src/base/assert.ts";
import type { Outcome, RecordStatus, SessionStatus } from "../../../src/machines/outcome.ts";
import { SimulationError } from "../../node-state.ts";
import { firstAtLeast } from "./log-times.ts";
import { textOfCall, told } from "../workloads/state-call.ts";
import type { StateCall } from "../workloads/state-call.ts";

/** A number in an answer. */
export interface Sighting {
  readonly number: number;
  readonly call: StateCall;
  /** The operation had been done by this moment. */
  readonly by: number;
}

export interface Between {
  readonly above: number;
  readonly below: number;
}

/** The order of operations in one partition. */
export class LogOrder {
  /** Moments at which numbers became known, and the highest number known by each. */
  readonly #known: readonly number[];
  readonly #highest: readonly number[];
  /** Moments at which operations were requested, and the lowest number from each onward. */
  readonly #asked: readonly number[];
  readonly #lowest: readonly number[];

  /**
   * Throws SimulationError if the numbers contradict the real-time order of requests and responses.
   */
  constructor(sightings: readonly Sighting[]) {
    const byKnown = sightings.toSorted((a, b) => a.by - b.by);
    this.#known = byKnown.map(({ by }) => by);
    let highest = 0;
    this.#highest = byKnown.map(({ number }) => (highest = Math.max(highest, number)));
    const byAsked = sightings.toSorted((a, b) => a.call.invoked - b.call.invoked);
    this.#asked = byAsked.map(({ call }) => call.invoked);
    let lowest = Infinity;
    this.#lowest = byAsked
      .toReversed()
      .map(({ number }) => (lowest = Math.min(lowest, number)))
      .toReversed();
    for (const { number, call } of sightings) {
      if (number > this.above(call.invoked)) continue;
      const other = must(sightings.find((each) => each.by < call.invoked && each.number >= number));
      if (other.call === call) continue;
      throw new SimulationError(
        `P2: ${textOfCall(call)} has number ${number}; it was requested after the response to ${textOfCall(other.call)} with number ${other.number}`,
      );
    }
  }

  /** An operation requested at this moment or later has a number above this one. */
  above(moment: number): number {
    return this.#highest[firstAtLeast(this.#known, moment) - 1] ?? 0;
  }

  /** An operation done by this moment has a number below this one. */
  below(moment: number): number {
    const at = firstAtLeast(this.#asked, moment);
    // An equal moment is the same event, so it is skipped.
    return this.#lowest[this.#asked[at] === moment ? at + 1 : at] ?? Infinity;
  }
}

/** The operation order of every partition, built from all responses. */
export class LogOrders {
  readonly #orders = new Map<number, LogOrder>();
  readonly #own = new Map<StateCall, { partition: number; lowest: number; highest: number }>();

  /**
   * `partitionOf` maps a session to its partition. Throws SimulationError like {@link LogOrder}.
   */
  constructor(calls: readonly StateCall[], partitionOf: (session: string) => number) {
    const sightings = new Map<number, Sighting[]>();
    for (const call of calls) {
      const what = told(call);
      if (what.kind !== "done") continue;
      for (const outcome of what.outcomes) {
        for (const [number, session] of numbersIn(outcome)) {
          const partition = session === undefined ? call.partition : partitionOf(session);
          const others = sightings.get(partition);
          const sighting = { number, call, by: what.by };
          if (others === undefined) sightings.set(partition, [sighting]);
          else others.push(sighting);
          this.#note(call, partition, number);
        }
      }
    }
    for (const [partition, seen] of sightings) this.#orders.set(partition, new LogOrder(seen));
  }

  /** Exclusive bounds on the number of the call's operation, or of all operations of its group. */
  numbers(call: StateCall, partition = call.partition): Between {
    const own = this.#own.get(call);
    if (own?.partition === partition) return { above: own.lowest - 1, below: own.highest + 1 };
    const order = this.#orders.get(partition);
    if (order === undefined) return { above: 0, below: Infinity };
    const what = told(call);
    return {
      above: order.above(call.invoked),
      below: what.kind === "done" ? order.below(what.by) : Infinity,
    };
  }

  #note(call: StateCall, partition: number, number: number): void {
    const own = this.#own.get(call);
    if (own === undefined) this.#own.set(call, { partition, lowest: number, highest: number });
    else if (own.partition === partition) {
      own.lowest = Math.min(own.lowest, number);
      own.highest = Math.max(own.highest, number);
    }
  }
}

/**
 * The operation's own numbers as revealed by its outcome, each with the session, if any, that
 * identifies the partition.
 */
function numbersIn(outcome: Outcome): readonly (readonly [number, string | undefined])[] {
  if (outcome.kind === "pushed") return outcome.duplicate ? [] : [[outcome.task, undefined]];
  if (outcome.kind === "tasks")
    return outcome.tasks.slice(0, 1).map(({ lease }) => [lease, undefined] as const);
  if (outcome.kind === "sessions")
    return outcome.sessions.map(({ epoch, session }) => [epoch, session] as const);
  if (outcome.kind === "session" && raisesEpoch.has(outcome.status))
    return [[outcome.epoch, outcome.session]];
  const written = outcome.kind === "record" && isWritten.has(outcome.status);
  return written ? [[outcome.version, undefined]] : [];
}

const raisesEpoch: ReadonlySet<SessionStatus> = new Set(["created", "stored", "dead"]);
const isWritten: ReadonlySet<RecordStatus> = new Set(["created", "updated"]);
