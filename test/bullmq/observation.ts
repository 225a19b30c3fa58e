/** What a scenario has observed, and the only place that hides differences between two systems. */

export type Observation = readonly [label: string, value: unknown];

/** The fields that are compared wherever a job is observed. */
export const jobFields = `id name data opts queueName delay priority progress attemptsMade
  attemptsStarted stalledCounter timestamp processedOn finishedOn returnvalue failedReason
  stacktrace deduplicationId repeatJobKey`.split(/\s+/);

/** Copies a value as plain data. A property that is `undefined` counts as absent. */
export function snapshot(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(snapshot);
  if (value instanceof Error) return { error: value.message };
  if (value instanceof Date) return { date: value.toISOString() };
  const names = "updateProgress" in value ? jobFields : Object.keys(value);
  const entries = names.map((name) => [name, snapshot(Reflect.get(value, name))]);
  return Object.fromEntries(entries.filter(([, field]) => field !== undefined));
}

/** Removes what differs between any two runs, and the accepted differences. */
export function normalized(observed: readonly Observation[]): Observation[] {
  const ids = new Map<string, string>();
  const idOf = (id: string): string => ids.get(id) ?? (ids.set(id, `#${ids.size + 1}`), idOf(id));
  return visit(observed) as Observation[];

  function visit(value: unknown, field = ""): unknown {
    if (Array.isArray(value)) return value.map((item) => visit(item, field));
    if (typeof value === "object" && value !== null)
      return Object.fromEntries(Object.entries(value).map(([key, at]) => [key, visit(at, key)]));
    // Each run has its own times and its own queue.
    if (typeof value === "number") return Math.abs(value - Date.now()) < 1_800_000 ? "now" : value;
    if (typeof value !== "string") return value;
    const text = value.replaceAll(/queue-[\da-f-]{36}/g, "QUEUE");
    // Accepted: stored stacks are shortened.
    if (field === "stacktrace") return text.replace(/\n\s+at [^]*/, " at …");
    // Accepted: generated ids are not consecutive.
    return text.replaceAll(/^\d+$|(?<=\bjob |\bid=)\d+\b/gi, idOf);
  }
}
