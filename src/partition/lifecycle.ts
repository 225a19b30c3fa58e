/**
 * How a Partition object ends, and what becomes of the requests that are pending then.
 *
 *     running   accepts, proposes and applies operations
 *     stopped   accepts and proposes nothing, but still applies what the log commits
 *     frozen    applies and proposes nothing, but accepts operations for its successor until unloaded
 *     closed    both stopped and frozen
 */
import { assert } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import { type ErrorOutcome, errorOutcome } from "../machines/outcome.ts";

export type Ending =
  /** The node shuts down. Its log may still commit the sent writes. */
  | "stop"
  /** The log commits nothing more, after a fatal error or at the end of a shutdown. */
  | "fail"
  /** A peer's checkpoint is about to replace the state. */
  | "freeze"
  /** Like `freeze`, but the log does not continue this state, and may have lost entries. */
  | "abandon"
  /** The replica is removed from this node. */
  | "retire";

type State = "running" | "stopped" | "frozen" | "closed";

/**
 * A shutdown may overlap a change of the replica, in either order. But a state is replaced only
 * once, because a failed replacement stops the node.
 */
const transitions: Record<Ending, Record<State, State | undefined>> = {
  stop: { running: "stopped", stopped: "stopped", frozen: "closed", closed: "closed" },
  fail: { running: "stopped", stopped: "stopped", frozen: "closed", closed: "closed" },
  freeze: { running: "frozen", stopped: "closed", frozen: undefined, closed: undefined },
  abandon: { running: "frozen", stopped: "closed", frozen: undefined, closed: undefined },
  retire: { running: "closed", stopped: "closed", frozen: "closed", closed: "closed" },
};

export class Lifecycle {
  #state: State = "running";
  #replacement: Replacement | undefined;

  get isRunning(): boolean {
    return this.#state === "running";
  }

  get isStopped(): boolean {
    return this.#state === "stopped" || this.#state === "closed";
  }

  get isFrozen(): boolean {
    return this.#state === "frozen" || this.#state === "closed";
  }

  /** The ending that has made way for a successor, if any. */
  get replacement(): Replacement | undefined {
    return this.#replacement;
  }

  end(ending: Ending): void {
    const next = transitions[ending][this.#state];
    assert(next !== undefined, `cannot ${ending} a ${this.#state} partition`);
    this.#state = next;
    if (isReplacement(ending)) this.#replacement = ending;
  }
}

export type Replacement = "freeze" | "abandon";

export function isReplacement(ending: Ending): ending is Replacement {
  return ending === "freeze" || ending === "abandon";
}

/** Requests either fail with an error, or are kept for the log, a successor or a later ending. */
type Effect = ErrorOutcome | "kept";

interface Effects {
  /** Reads that wait at a barrier. */
  readonly reads: Effect;
  /** Pops, takes, subscriptions and blocking reads. */
  readonly waiters: Effect;
  /** Applied operations whose response waits for values from disk. */
  readonly held: Effect;
  /** Writes that the log has not seen. Their error is definite. */
  readonly gathered: Effect;
  /** Writes that may be in the log. Their error must be UNKNOWNOUTCOME. */
  readonly sent: Effect;
}

interface Circumstances {
  /** The partition's error for a missing leader or database. */
  readonly noLeader: ErrorOutcome;
  /** Whether a host serves the waiters, so that they do not need this replica. */
  readonly isForwarded: boolean;
}

export const stopped = errorOutcome("STOPPED", "the partition's replica has stopped");

const removed = "the replica was removed from this node";

export function effectsOf(ending: Ending, { noLeader, isForwarded }: Circumstances): Effects {
  const table: Record<Ending, Effects> = {
    stop: { reads: stopped, waiters: stopped, held: "kept", gathered: "kept", sent: "kept" },
    fail: {
      reads: stopped,
      waiters: stopped,
      held: unknownOutcome("the node stopped before the values of the response were read"),
      gathered: errorOutcome("STOPPED", "the node has stopped; the operation was not applied"),
      sent: unknownOutcome("the node stopped before the write was confirmed"),
    },
    freeze: { reads: "kept", waiters: "kept", held: "kept", gathered: "kept", sent: "kept" },
    abandon: {
      reads: noLeader,
      waiters: "kept",
      held: "kept",
      gathered: "kept",
      sent: unknownOutcome("the node had to load a checkpoint before the write was confirmed"),
    },
    retire: {
      reads: stopped,
      waiters: isForwarded ? "kept" : stopped,
      held: unknownOutcome(`${removed} before the response was read`),
      gathered: errorOutcome("NOTLEADER", removed, limits.notLeaderRetryAfterMs),
      sent: unknownOutcome(`${removed} before the write was confirmed`),
    },
  };
  return table[ending];
}

function unknownOutcome(text: string): ErrorOutcome {
  return errorOutcome("UNKNOWNOUTCOME", text);
}
