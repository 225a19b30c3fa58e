/**
 * Preloaded into every process of the soak. On SIGUSR2 it collects the garbage, and prints the
 * memory in use and the number of pending timers. The metrics cannot replace it: their heap
 * includes garbage, and they omit timers that do not keep the process alive.
 */
import { isMainThread } from "node:worker_threads";

/**
 * Weak, so that a finished timer does not retain its callback.
 * @type {WeakRef<NodeJS.Timeout>[]}
 */
let timers = [];

if (isMainThread) {
  globalThis.setTimeout = counted(setTimeout);
  globalThis.setInterval = counted(setInterval);
  process.on("SIGUSR2", () => {
    timers = timers.filter(isPending);
    // The second collection waits until the buffers that the first has found are freed.
    globalThis.gc?.();
    globalThis.gc?.();
    const { heapUsed: heap, external } = process.memoryUsage();
    process.stdout.write(`probe ${JSON.stringify({ heap, external, timers: timers.length })}\n`);
  });
}

/**
 * @template {Function} Start
 * @param {Start} start
 */
function counted(start) {
  return new Proxy(start, {
    apply(target, self, args) {
      const timer = Reflect.apply(target, self, args);
      timers.push(new WeakRef(timer));
      return timer;
    },
  });
}

/** @param {WeakRef<NodeJS.Timeout>} reference */
function isPending(reference) {
  const timer = reference.deref();
  return timer !== undefined && Reflect.get(timer, "_destroyed") !== true;
}
