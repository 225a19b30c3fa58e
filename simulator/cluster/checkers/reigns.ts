/**
 * Checks the speed of log time on a leader. It may jump forward to the wall clock or to another
 * leader's time, but otherwise never runs faster than real time (src/partition/log-clock.ts).
 * liveness.ts checks that it keeps advancing.
 */
import type { Node } from "../../../src/node/node.ts";
import type { Partition } from "../../../src/partition/partition.ts";
import type { Host } from "../host.ts";
import type { HostClock } from "../host-clock.ts";
import { Violation } from "../violation.ts";

/** Allows for rounding and for the time that passes within a task. */
const slackMs = 1_000;

/** All partitions that a host leads share its log time. */
class Timeline {
  readonly clock: HostClock;
  /** The upper bound of log time. */
  mostMs: number;
  #seenMs: number;
  /** The terms in which the host leads, by partition. */
  readonly #terms = new Map<number, { readonly replica: Partition; readonly term: number }>();

  constructor(clock: HostClock) {
    this.clock = clock;
    this.mostMs = clock.latestMs;
    this.#seenMs = clock.monotonicMs();
  }

  pass(toldMs: number): void {
    const nowMs = this.clock.monotonicMs();
    this.mostMs = Math.max(this.clock.latestMs, this.mostMs + nowMs - this.#seenMs, toldMs);
    this.#seenMs = nowMs;
  }

  /**
   * Whether the replica leads in a term not observed before. If so, log time continues from the
   * timestamps of earlier leaders.
   */
  begins(partition: number, replica: Partition): boolean {
    const term = termOf(replica);
    const known = this.#terms.get(partition);
    if (term === 0) this.#terms.delete(partition);
    if (term === 0 || (known?.replica === replica && known.term === term)) return false;
    this.#terms.set(partition, { replica, term });
    this.mostMs = Math.max(this.mostMs, replica.timestamp);
    return true;
  }
}

/** The term in which a replica leads; 0 if it does not, or has yet to apply earlier terms. */
function termOf({ log, ledTerm }: Partition): number {
  return log.leadingTerm === ledTerm ? ledTerm : 0;
}

export class Reigns {
  readonly #lines = new Map<number, Timeline>();
  /** The upper bound of the log times that leaders have sent to other nodes. */
  #toldMs = 0;

  /** Advances the bound on a process's log time, whether or not it has a replica. */
  pass(host: Host): void {
    if (host.clock !== undefined) this.#lineOf(host, host.clock).pass(this.#toldMs);
  }

  /** Checks a replica's log time. Throws Violation. */
  look(host: Host, node: Node, partition: number): void {
    const replica = node.partitions[partition];
    const { clock } = host;
    if (replica === undefined || clock === undefined) return;
    const line = this.#lineOf(host, clock);
    // Covers all partitions, because they share the host's log time.
    const began = node.partitions.filter((each, number) => line.begins(number, each));
    if (replica.ledTerm > 0) this.#toldMs = Math.max(this.#toldMs, line.mostMs);
    if (termOf(replica) === 0 || began.includes(replica)) return;
    if (replica.timestamp <= line.mostMs + slackMs) return;
    throw new Violation(
      partition,
      `log time: partition ${partition} on host ${host.number} is at ${replica.timestamp}, ${replica.timestamp - line.mostMs} ms ahead of the latest time its clocks have shown`,
    );
  }

  #lineOf({ number }: Host, clock: HostClock): Timeline {
    let line = this.#lines.get(number);
    if (line?.clock !== clock) {
      line = new Timeline(clock);
      this.#lines.set(number, line);
    }
    return line;
  }
}
