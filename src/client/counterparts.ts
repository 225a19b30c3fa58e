/** What to use in place of BullMQ's options, and of removed ones. A refusal of such an option ends with this advice. */

/** The key under which a list of option names may have its counterparts. */
export const counterparts = Symbol("counterparts");

export type Counterparts = Readonly<Record<string, string>>;

const ofDedup = "use dedup of push(), with dedupRule: { for, extend, replace }";

/** For a push, a queue and a worker alike, since an option often belongs to another of them. */
export const taskCounterparts: Counterparts = {
  attempts: "use maxDeliveries of push() or queue()",
  backoff: "use backoff of push() or work()",
  jobId: "use key of push(), with keepDone and keepDead if it must stay taken",
  deduplication: ofDedup,
  debounce: ofDedup,
  removeOnComplete: "done tasks are removed, unless push() has keepDone, or queue() has keepValues",
  removeOnFail: "use keepDead: { for, count } of push() or queue()",
  maxStalledCount: "use maxLosses of queue()",
  stalledInterval: "a stalled task returns when its lease ends; use lease of work() or queue()",
  lockDuration: "use lease of work() or queue()",
  lockRenewTime: "a worker renews its leases by itself",
  limiter: "use rate: { max, per } of queue()",
  sizeLimit: "use maxPayload of queue()",
  lifo: "use priority of push(), in a queue with priorities",
  repeat: "use the queue's schedules.create()",
  parent: "use a workflow that awaits a ctx.task() for each child",
  defaultJobOptions: "use maxDeliveries, keep and keepDead of queue(), and backoff of work()",
  autorun: "a worker starts at once; use its pause() and resume()",
  connection: "pass the directory to open(), or the address to connect()",
  prefix: "put the prefix into the queue's name",
};

export const itemCounterparts: Counterparts = {
  ...taskCounterparts,
  data: "use value",
  opts: "put the options beside value",
};

export const backoffCounterparts: Counterparts = {
  type: "use { first } for an exponential back-off, and an equal max for a fixed one",
  delay: "use first",
  jitter: "each delay is shortened at random by up to a half",
};

export const dedupCounterparts: Counterparts = {
  id: "use dedup, beside dedupRule",
  ttl: "use for",
  keepLastIfActive: 'use key of push(), with ifExists: "replace"',
  reschedule: "use replace, or the queue's move()",
};

export const rateCounterparts: Counterparts = { duration: "use per" };

export const keepDeadCounterparts: Counterparts = { age: 'use for, as in { for: "7d" }' };
