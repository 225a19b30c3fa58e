/** What is counted for each queue. A task that dies also counts as a failed delivery. */
export const counters = ["added", "done", "failed", "dead"] as const;
export type Counter = (typeof counters)[number];

export const noCounts: Readonly<Record<Counter, number>> = {
  added: 0,
  done: 0,
  failed: 0,
  dead: 0,
};
