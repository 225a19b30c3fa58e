/** The named workers of this process. They are global, since a hot reload may reload Truba too. */

/** Other copies and versions of the library share this key, and the type of its value. */
const key = Symbol.for("truba.workersByName");

interface NamedWorker {
  /** Its queue, kind or workflow. */
  readonly of: string;
  /** See `ClientWorld.places`. */
  readonly places: readonly unknown[];
  stop(): void;
}

/**
 * Stops the workers with this name that serve the same source in the same database. Returns a
 * function that frees the name again.
 */
export function takeWorkerName(name: string, worker: NamedWorker): () => void {
  const scope = globalThis as { [key]?: Map<string, Set<NamedWorker>> };
  const byName = (scope[key] ??= new Map<string, Set<NamedWorker>>());
  const entry = `${worker.of} ${name}`;
  const workers = (byName.get(entry) ?? new Set<NamedWorker>()).add(worker);
  byName.set(entry, workers);
  for (const other of workers)
    if (other !== worker && other.places.some((place) => worker.places.includes(place)))
      other.stop();
  return () => {
    workers.delete(worker);
    if (workers.size === 0) byName.delete(entry);
  };
}
