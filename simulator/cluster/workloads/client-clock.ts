/**
 * The clock of the clients of a run: its wall time is log time, as clients learn it from their
 * node, for request ids are judged by that.
 */
import type { Clock, Timer } from "../../../src/base/time/clock.ts";
import type { Host } from "../host.ts";

export class ClientClock implements Clock {
  readonly #time: Clock;
  readonly #hosts: readonly Host[];

  constructor(time: Clock, hosts: readonly Host[]) {
    this.#time = time;
    this.#hosts = hosts;
  }

  wallMs(): number {
    let latest = this.#time.wallMs();
    for (const { node } of this.#hosts)
      for (const { timestamp } of node?.partitions ?? []) latest = Math.max(latest, timestamp);
    return latest;
  }

  monotonicMs(): number {
    return this.#time.monotonicMs();
  }

  after(delayMs: number, task: () => void): Timer {
    return this.#time.after(delayMs, task);
  }

  soon(task: () => void): void {
    this.#time.soon(task);
  }
}
