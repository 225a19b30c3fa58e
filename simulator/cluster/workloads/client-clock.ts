/**
 * The clients' clock. Its wall time is log time, which clients learn from their node, because
 * request ids are validated against log time.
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
