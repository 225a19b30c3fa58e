/**
 * How fast log time goes on a host that leads: it jumps to a wall clock or another leader that is
 * ahead, and else never goes faster than real time (src/partition/log-clock.ts). That it does not
 * stand still is looked at when all is healed (liveness.ts).
 */
import type { Node } from "../../../src/node/node.ts";
import type { Partition } from "../../../src/partition/partition.ts";
import type { Host } from "../host.ts";
import type { HostClock } from "../host-clock.ts";
import { Violation } from "../violation.ts";

/** Rounding, and the time that passes within a task. */
const slackMs = 1_000;

/** All partitions that a host leads share its log time. */
class Line {
  readonly clock: HostClock;
  /** The upper bound of log time. */
  mostMs: number;
  #seenMs: number;
  /** Terms in which it leads, by partition. */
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
   * Whether the replica leads in a term in which it was not seen yet. Then log time goes on from
   * earlier leaders' stamps.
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
  readonly #lines = new Map<number, Line>();
  /** The upper bound of what leaders have told the others. */
  #toldMs = 0;

  /** A process was seen, whether it has a replica or not: its log time goes on. */
  pass(host: Host): void {
    if (host.clock !== undefined) this.#lineOf(host, host.clock).pass(this.#toldMs);
  }

  /** A replica was seen. Throws Violation. */
  look(host: Host, node: Node, partition: number): void {
    const replica = node.partitions[partition];
    const { clock } = host;
    if (replica === undefined || clock === undefined) return;
    const line = this.#lineOf(host, clock);
    // Of all partitions, for they share it.
    const began = node.partitions.filter((each, number) => line.begins(number, each));
    if (replica.ledTerm > 0) this.#toldMs = Math.max(this.#toldMs, line.mostMs);
    if (termOf(replica) === 0 || began.includes(replica)) return;
    if (replica.timestamp <= line.mostMs + slackMs) return;
    throw new Violation(
      partition,
      `log time: partition ${partition} on host ${host.number} is at ${replica.timestamp}, ${replica.timestamp - line.mostMs} ms ahead of all that its clocks have shown`,
    );
  }

  #lineOf({ number }: Host, clock: HostClock): Line {
    let line = this.#lines.get(number);
    if (line?.clock !== clock) {
      line = new Line(clock);
      this.#lines.set(number, line);
    }
    return line;
  }
}
