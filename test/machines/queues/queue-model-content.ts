/** The state of the queue model: plain objects in lists. */
import { slotOfName } from "../../../src/slots/slots.ts";
import type { ErrorCode } from "../../../src/base/errors.ts";
import type { Outcome } from "../../../src/machines/outcome.ts";
import type { Owner } from "../../../src/machines/owner.ts";
import type { Notice } from "../../../src/protocol/notice.ts";
import type { QueueSettings, TaskState } from "../../../src/protocol/results/queue-results.ts";
import type { Int64 } from "../../../src/protocol/verbs/requests.ts";

export interface ModelQueue {
  readonly name: string;
  readonly number: number;
  readonly createdAtMs: number;
  settings: QueueSettings;
  paused: boolean;
}

export type ModelRule = Readonly<Record<"forMs" | "count", number | undefined>> | false | undefined;

export interface ModelTask {
  /** Whether it was pushed after the upgrade. */
  readonly isSalted: boolean;
  readonly number: number;
  queue: number;
  priority: bigint;
  readonly pushedAtMs: number;
  expiresAtMs: number;
  payload: string;
  readonly key: string | undefined;
  readonly group: string | undefined;
  /** The turn of its serial group, until it is delivered or moved. */
  turn?: number | undefined;
  /** The leased task that this one replaces. */
  waitsFor?: number | undefined;
  state: TaskState;
  readonly name: string | undefined;
  metadata?: string | undefined;
  readonly maxDeliveries: number | undefined;
  readonly keepDone: ModelRule;
  readonly keepDead: ModelRule;
  deliveries: number;
  losses: number;
  lossesInRow: number;
  /** Q108. */
  expiries: number;
  /** Q106: what a late request restores. */
  lapsed: Pick<ModelTask, "lease" | "deliveries" | "owner" | "losses" | "lossesInRow"> | undefined;
  /** Whether the queue was purged during the current delivery. */
  wasPurged?: boolean;
  /** Whether the current delivery waits to run alone, and has not begun. */
  isProvisional?: boolean;
  /** Q90. */
  outlastsOwner?: boolean;
  due: number;
  lease: number;
  owner: Owner | undefined;
  /** For a dead letter, a copy of the task at the time it died. */
  origin?: ModelTask | undefined;
}

/** The death of a task in a queue, and the state of its hook. */
export interface ModelDeath {
  readonly queue: number;
  readonly task: number;
  /** Of its last delivery; 0 before the upgrade. */
  readonly lastLease: number;
  readonly payload: string;
  readonly deliveries: number;
  /** The task has become a dead letter or was removed, so only the hook still needs this. */
  readonly isCopy: boolean;
  readonly wasRemoved?: boolean;
  /** Not recorded below feature level 4. */
  atMs: number | undefined;
  starts: number;
  failures: number;
  /** The lease of the latest start, until its worker ends it. */
  lease?: number | undefined;
  /** The end of the hook's lease or back-off. */
  busyUntilMs?: number | undefined;
  isReported: boolean;
}

export interface Dedup {
  readonly queue: number;
  readonly id: string;
  readonly task: number;
  /** Infinity: until its task ends. */
  readonly end: number;
  /** Whether removing the task frees it. */
  readonly isTied: boolean;
}

export interface Content {
  queues: ModelQueue[];
  tasks: ModelTask[];
  /** In the order of their ends. */
  done: (ModelTask & { readonly atMs: number })[];
  dedup: Dedup[];
  deaths: ModelDeath[];
  turns: { readonly queue: number; readonly group: string | undefined; readonly turn: number }[];
  /** The notices of the current batch that ask for unstarted tasks. */
  recalls: { readonly owner: Owner; readonly notice: Notice }[];
  lastQueue: number;
}

/** Whether the task is neither leased nor dead. */
export function isFree(task: ModelTask): boolean {
  return task.state === "waiting" || task.state === "delayed";
}

export function takes(settings: QueueSettings, priority: bigint): boolean {
  if (settings.implementation === "fifo") return priority === 0n;
  const { priorityMin = -(2n ** 63n), priorityMax = 2n ** 63n } = settings;
  return priority >= priorityMin && priority <= priorityMax;
}

/** Whether `wide` accepts all priorities of `narrow`, in the same order. */
export function widens(wide: QueueSettings, narrow: QueueSettings): boolean {
  if (narrow.implementation === "fifo") return takes(wide, 0n);
  const { order = "lowest", priorityMin = -(2n ** 63n), priorityMax = 2n ** 63n } = narrow;
  const ends = [priorityMin, priorityMax].map(BigInt);
  return order === (wide.order ?? "lowest") && ends.every((end) => takes(wide, end));
}

export function limitsDeadLetters({
  deadLetter,
  keepDeadMs,
  keepDeadCount,
}: QueueSettings): boolean {
  return typeof deadLetter === "string" && typeof (keepDeadMs ?? keepDeadCount) === "number";
}

/** Converts to a number if that is exact. */
export function short(value: bigint): Int64 {
  return Number.isSafeInteger(Number(value)) ? Number(value) : value;
}

export function changed(yes: boolean): Outcome {
  return { kind: "queue", changed: yes };
}

export function error(code: ErrorCode): Outcome {
  return { kind: "error", code, text: "" };
}

/** Every batch of a test's replica has the seed 0. */
export function idempotencyKeyOf(
  { isSalted, pushedAtMs, number }: ModelTask,
  queue: string,
): string {
  return `${isSalted ? "00000000" : slotOfName(queue)}-${pushedAtMs}-${number}`;
}
