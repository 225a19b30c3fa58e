/**
 * Packs the waiting tasks of a long queue into bundles, in which a task needs a quarter of the
 * memory and no index. The rules depend on rows alone, so all replicas make the same bundles.
 *
 * The invariant: a bundle's head is a waiting task of the same queue and priority, which has a row
 * and a lower number than the bundled tasks. So the next task of a queue always has a row. Before
 * an operation changes a waiting task, it calls {@link openBundle} or {@link takeOut}.
 */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import type { Int64 } from "../../../protocol/verbs/requests.ts";
import { isTraceparent } from "../../../protocol/traceparent.ts";
import { isReference } from "../../../values/reference.ts";
import { type BundledTask, fitsBelow, withoutRareParts } from "../rows/bundle-row.ts";
import { waiting } from "../rows/delivery-row.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import { supports } from "../../rule-levels.ts";

/** Bundles the task just pushed with those before it, once enough lie above the last bundle. */
export function bundleNewest(
  tables: QueueTables,
  queue: QueueState,
  { number, priority }: { readonly number: number; readonly priority: Int64 },
): void {
  if (queue.count(waiting) <= limits.bundleAfterTasks) return;
  const list = queue.order.listOf(priority);
  const bundled = queue.bundles.get(priority);
  if (list === undefined || list.size + (bundled?.size ?? 0) <= limits.bundleAfterTasks) return;
  const oldest = list.nthHighest(limits.bundleMaxTasks);
  if (oldest <= (bundled?.previousBelow(Infinity) ?? 0)) return;
  const newest = eligibleTask(tables, number);
  if (newest === undefined) return;
  const fitting: BundledTask[] = [];
  list.each(oldest - 1, (each) => {
    const task = eligibleTask(tables, each);
    if (task !== undefined && fitsBelow(newest, task)) fitting.push(task);
    return true;
  });
  const tasks = withoutRareParts(fitting);
  const head = must(tasks.shift()).number;
  if (tasks.length === 0) return;
  tables.context.values.whileMoving(() => {
    for (const task of tasks) tables.tasks.removeAt(tables.tasks.find(task.number));
    tables.bundles.put({ head, queue: queue.number }, tasks);
  });
}

/** If the task is a head, turns its bundle back into rows. For operations that go in order. */
export function openBundle(tables: QueueTables, number: number): void {
  const { bundles } = tables;
  const bundle = bundles.find(number);
  if (bundle === 0) return;
  const queue = bundles.queueOf(bundle);
  const tasks = bundles.tasksOf(bundle);
  tables.context.values.whileMoving(() => {
    bundles.table.removeAt(bundle);
    for (const task of tasks) putRow(tables, queue, task);
  });
}

/** Separates one task from its bundle, if it has one. The next task succeeds a head. */
export function takeOut(tables: QueueTables, queue: QueueState, number: number): void {
  const { bundles } = tables;
  const bundled = queue.bundledTask(number);
  const bundle =
    bundled === undefined
      ? bundles.find(number)
      : must(queue.bundles.get(bundled.priority)).bundleBelow(number);
  if (bundle === 0 || bundles.queueOf(bundle) !== queue.number) return;
  const taken = bundled ?? bundles.taskAt(bundle, 0);
  const head = bundled === undefined ? taken.number : bundles.headOf(bundle);
  const others = bundles.tasksOf(bundle).filter((task) => task.number !== taken.number);
  tables.context.values.whileMoving(() => {
    bundles.table.removeAt(bundle);
    putRow(tables, queue.number, taken);
    if (others.length > 0) bundles.put({ head, queue: queue.number }, others);
  });
}

/** Separates the expired ones among a head and its bundle, and returns their numbers. */
export function takeOutExpired(tables: QueueTables, head: number, nowMs: number): number[] {
  const { bundles } = tables;
  const bundle = bundles.find(head);
  const row = tables.tasks.find(head);
  const queue = tables.queueOf(row);
  const hasPassed = (expiresAtMs: number): boolean => expiresAtMs !== 0 && expiresAtMs <= nowMs;
  const hasHeadExpired = hasPassed(tables.tasks.expiresAtMs(row));
  const tasks = bundles.tasksOf(bundle);
  const expired = tasks.filter((task) => hasPassed(task.expiresAtMs));
  const others = tasks.filter((task) => !hasPassed(task.expiresAtMs));
  // Most tasks expire in order. So the first bundle opens, as for a pop, and is not rewritten again.
  const isFirst = queue.order.listOf(bundles.priorityOf(bundle))?.first === head;
  const opened = others.splice(0, isFirst ? Infinity : Number(hasHeadExpired));
  tables.context.values.whileMoving(() => {
    bundles.table.removeAt(bundle);
    for (const task of [...expired, ...opened]) putRow(tables, queue.number, task);
    if (others.length > 0)
      bundles.put({ head: opened[0]?.number ?? head, queue: queue.number }, others);
  });
  return [...(hasHeadExpired ? [head] : []), ...expired.map(({ number }) => number)];
}

/** Returns a waiting task if its payload is on disk, and a bundle can hold all else that it has. */
function eligibleTask(tables: QueueTables, number: number): BundledTask | undefined {
  const { tasks, deliveries, notes, replies } = tables;
  const task = tasks.find(number);
  const expiresAtMs = tasks.expiresAtMs(task);
  const fits =
    (tasks.isPlain(task) && expiresAtMs === 0) ||
    (tasks.fitsWideBundle(task) && supports(tables.context.level(), "wideBundles"));
  if (!fits) return undefined;
  if (deliveries.find(number) !== 0 || notes.bytesOf(number) > 0 || replies.has(number))
    return undefined;
  const payload = tasks.payload(task);
  if (!isReference(payload)) return undefined;
  const traceparent = tasks.traceparentOf(task);
  if (traceparent !== undefined && !isTraceparent(traceparent)) return undefined;
  const profile = tasks.profileOf(task);
  // A bundle locates its profiles by 16-bit offsets.
  if ((profile?.length ?? 0) > limits.bundleProfileMaxBytes) return undefined;
  return {
    number,
    priority: tasks.priorityOf(task),
    pushedAtMs: tasks.pushedAtMs(task),
    expiresAtMs,
    traceparent,
    profile: profile && Buffer.from(profile),
    payload,
  };
}

function putRow(tables: QueueTables, queue: number, task: BundledTask): void {
  const row = {
    number: task.number,
    queue,
    priority: task.priority,
    pushedAtMs: task.pushedAtMs,
    expiresAtMs: task.expiresAtMs,
    origin: undefined,
    group: undefined,
    traceparent:
      task.traceparent === undefined ? undefined : Buffer.from(task.traceparent, "latin1"),
    key: undefined,
    profile: task.profile,
  };
  tables.tasks.put(row, task.payload);
}
