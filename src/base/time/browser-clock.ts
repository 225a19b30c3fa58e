import type { Clock, Timer } from "./clock.ts";
import { ExactTimer, type TimerHost } from "./exact-timer.ts";

/** The clock of the machine, in a browser. */
export class BrowserClock implements Clock, TimerHost {
  wallMs(): number {
    return Date.now();
  }

  monotonicMs(): number {
    return performance.now();
  }

  after(delayMs: number, task: () => void): Timer {
    return new ExactTimer(this, delayMs, task);
  }

  start(stepMs: number, ring: () => void): NodeJS.Timeout {
    return setTimeout(ring, stepMs);
  }

  /** Uses a message: browsers lack `setImmediate`, and a nested `setTimeout` waits 4 ms. */
  soon(task: () => void): void {
    const { port1, port2 } = new MessageChannel();
    // By name, because the types are Node's, whose ports are made differently.
    Reflect.set(port1, "onmessage", () => {
      port1.close();
      task();
    });
    port2.postMessage(undefined);
  }
}
