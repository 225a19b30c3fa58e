/**
 * Packs the waiting tasks of a long queue into bundles, in which a task needs a quarter of the
 * memory and no index. The rules depend on rows alone, so all replicas make the same bundles.
 *
 * The invariant: a bundle's head is a waiting task of the same queue and priority, which has a row
 * and a lower number than the bundled tasks. So the next task of a queue always has a row. Before
 * an operation changes a waiting task, it calls {@link openBundle} or {@link takeOut}.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { Int64 } from "../../protocol/requests.ts";
import { isReference } from "../../values/reference.ts";
import { type BundledTask, fitsBelow } from "./bundle-row.ts";
import { waiting } from "./delivery-row.ts";
import type { QueueTables } from "./queue-tables.ts";
import type { QueueState } from "./queue.ts";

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
  const tasks: BundledTask[] = [];
  list.each(oldest - 1, (each) => {
    const task = eligibleTask(tables, each);
    if (task !== undefined && fitsBelow(newest, task)) tasks.push(task);
    return true;
  });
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

/** A bundle can hold a waiting task that has nothing but a priority and a payload on disk. */
function eligibleTask(tables: QueueTables, number: number): BundledTask | undefined {
  const { tasks, deliveries, notes, replies } = tables;
  const task = tasks.find(number);
  if (!tasks.isPlain(task) || tasks.expiresAtMs(task) !== 0) return undefined;
  if (deliveries.find(number) !== 0 || notes.bytesOf(number) > 0 || replies.has(number))
    return undefined;
  const payload = tasks.payload(task);
  if (!isReference(payload)) return undefined;
  return { number, priority: tasks.priorityOf(task), pushedAtMs: tasks.pushedAtMs(task), payload };
}

function putRow(tables: QueueTables, queue: number, task: BundledTask): void {
  const row = {
    number: task.number,
    queue,
    priority: task.priority,
    pushedAtMs: task.pushedAtMs,
    expiresAtMs: 0,
    origin: undefined,
    group: undefined,
    traceparent: undefined,
    key: undefined,
  };
  tables.tasks.put(row, task.payload);
}
