/** Tells whether an object's memory is free. */
import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

export async function isFreed(object: WeakRef<object>): Promise<boolean> {
  // A weak reference keeps its target until the end of the task that has used it.
  await setImmediate();
  setFlagsFromString("--expose-gc");
  (runInNewContext("gc") as () => void)();
  return object.deref() === undefined;
}
