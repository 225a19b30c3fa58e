/** The named workers of this process. They are global, since a hot reload may reload Truba too. */

/** Other copies and versions of the library share this key, and the type of its value. */
const key = Symbol.for("truba.namedWorkers");

/** Stops the worker that had this name. Returns a function that frees the name again. */
export function takeWorkerName(name: string, stop: () => void): () => void {
  const scope = globalThis as { [key]?: Map<string, () => void> };
  const workers = (scope[key] ??= new Map());
  workers.get(name)?.();
  workers.set(name, stop);
  return () => void workers.delete(name);
}
