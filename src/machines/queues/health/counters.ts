/** What is measured for each queue. Each has an index, because a lookup by name costs a job 2 %. */

/** A task that dies also counts as a failed delivery. */
export const counters = { added: 0, done: 1, failed: 2, dead: 3 } as const;
export type Counter = (typeof counters)[keyof typeof counters];

export const timings = { wait: 0, run: 1 } as const;
export type Timing = (typeof timings)[keyof typeof timings];
