import type { Clock, Timer } from "./clock.ts";
import { ExactTimer, type TimerHost } from "./exact-timer.ts";

/** The system clock in a browser. */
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

  start(stepMs: number, callback: () => void): NodeJS.Timeout {
    return setTimeout(callback, stepMs);
  }

  /** Uses a message: browsers lack `setImmediate`, and a nested `setTimeout` waits 4 ms. */
  soon(task: () => void): void {
    const { port1, port2 } = new MessageChannel();
    // Set through `Reflect`, because Node's `MessagePort` type has no `onmessage`.
    Reflect.set(port1, "onmessage", () => {
      port1.close();
      task();
    });
    port2.postMessage(undefined);
  }
}
