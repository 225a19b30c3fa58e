/**
 * Keeps the rejections that follow from one action from counting as unhandled. They include those
 * of other code's async functions, which only V8's promise hooks can reach.
 *
 * Unrelated code shares the microtask queue, and its rejections must still surface. The queue is
 * first in, first out. So if one marker is queued before the action and one after it, and each
 * queues itself again, exactly the action's consequences run between them. The hooks are installed
 * only there.
 */

/** A microtask may queue another without touching a promise, so one quiet round is not the end. */
const quietRoundsCount = 3;

/** Not imported, because few programs need the module, and other runtimes lack its hooks. */
function promiseHooks() {
  return process.getBuiltinModule("node:v8").promiseHooks;
}

/** Whether this runtime has promise hooks that work, and cost nothing once they are removed. */
export function canQuietRejections(): boolean {
  // Deno has them, but their first use makes every later `await` of the process slower.
  if ("deno" in process.versions) return false;
  let isCalled = false;
  try {
    const remove = promiseHooks().onSettled(() => (isCalled = true)) as () => void;
    void new Promise<void>((resolve) => resolve());
    remove();
  } catch {
    return false;
  }
  return isCalled;
}

/** The promises that `action` itself settles are not covered. Needs {@link canQuietRejections}. */
export function withQuietRejections(action: () => void): void {
  const hooks = promiseHooks();
  const queue = Promise.resolve();
  const settled: Promise<unknown>[] = [];
  let roundsLeft = quietRoundsCount;
  let remove = ignore;
  let isLast = false;
  const callbacks = {
    init: () => (roundsLeft = quietRoundsCount),
    settled: (promise: Promise<unknown>) => promise === opening || settled.push(promise),
  };
  const open = (): void => {
    if (isLast) return;
    opening = next;
    next = queue.then(open);
    remove = hooks.createHook(callbacks) as () => void;
  };
  const close = (): void => {
    remove();
    if (settled.length > 0) roundsLeft = quietRoundsCount;
    isLast = roundsLeft-- === 0;
    if (!isLast) void queue.then(close);
    // After the marker, or these handlers would count as consequences.
    for (const promise of settled.splice(0)) promise.catch(ignore);
  };
  let next = queue.then(open);
  /** The marker's own promise, which settles after the hooks are installed. */
  let opening = next;
  try {
    action();
  } finally {
    void queue.then(close);
  }
}

function ignore(): void {}
