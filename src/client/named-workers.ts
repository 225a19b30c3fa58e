/** The named workers of this process. They are global, since a hot reload may reload Truba too. */
import type { Logger } from "../base/logger.ts";

/** Other copies and versions of the library share this key, and the type of its value. */
const key = Symbol.for("truba.namedWorkers");

/** Stops a worker. `of` names its queue, kind or workflow. */
type Stop = (() => void) & { readonly of: string };

/** Stops the worker that had this name. Returns a function that frees the name again. */
export function takeWorkerName(
  { name, of }: { readonly name: string; readonly of: string },
  stop: () => void,
  logger: Logger,
): () => void {
  const scope = globalThis as { [key]?: Map<string, Stop> };
  const workers = (scope[key] ??= new Map<string, Stop>());
  const earlier = workers.get(name);
  if (earlier !== undefined && earlier.of !== of)
    logger.warn(
      {},
      `the worker of ${earlier.of} is stopped, because the worker of ${of} has taken its name "${name}"; give each worker of a process its own name`,
    );
  earlier?.();
  workers.set(
    name,
    Object.assign(() => stop(), { of }),
  );
  return () => void workers.delete(name);
}
