/**
 * Replays a purge, or the deletion of a queue, to find the tasks that it dropped. No restored moment
 * shows them exactly: workers go on during a purge, and return their prefetched tasks after it.
 */
import type { Environment } from "../../../base/environment.ts";
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import type { ObjectStore } from "../../../base/objects/object-store.ts";
import { shellWord } from "../../../base/shell-word.ts";
import { shown } from "../../../base/shown-value.ts";
import { durationText } from "../../../base/time/duration.ts";
import type { DroppedTask } from "../../../machines/queues/dropped-task.ts";
import type { OfflinePartition } from "../../../partition/offline-partition.ts";
import { isReference } from "../../../values/reference.ts";
import { timeText } from "../archive-errors.ts";
import { readContents } from "./archive-contents.ts";
import { Replay } from "./replay.ts";
import { RestorePoint } from "./restore-point.ts";
import type { ValueSpool } from "./value-spool.ts";

interface PurgeSearch {
  readonly store: ObjectStore;
  readonly queue: string;
  /** The first purge after this time is meant. */
  readonly atMs: number;
  /** For scratch files. */
  readonly directory: string;
  readonly onProgress?: (share: number) => void;
}

export interface FoundPurge {
  readonly purgedAtMs: number;
  readonly tasksCount: number;
  /** The tasks that were left out, because the base lacks their values. */
  readonly damagedCount: number;
  /** Set if a gap begins so soon that it may hide the rest of the purge. */
  readonly gapAtMs: number | undefined;
}

/**
 * Visits the tasks in the order of their pushes. Rejects with TrubaError BADVALUE if there is no such
 * purge, and otherwise like `restoreArchive`.
 */
export async function visitPurgedTasks(
  environment: Environment,
  search: PurgeSearch,
  visit: (task: DroppedTask & { readonly value: Buffer }) => Promise<void>,
): Promise<FoundPurge> {
  const { store, queue, atMs } = search;
  const contents = await readContents(store, environment.clock);
  let tasks: DroppedTask[] = [];
  let found: { readonly purgedAtMs: number; readonly spool: ValueSpool } | undefined;
  const onPartition = ({ id, stack, moment }: OfflinePartition, spool: ValueSpool): void => {
    // The replay may begin again from another base.
    if (id === 0) [found, tasks] = [undefined, []];
    stack.queues.watchDrops(queue, (task) => {
      if (moment.timestamp <= atMs) return;
      found ??= { purgedAtMs: moment.timestamp, spool };
      if (task.pushedAtMs <= found.purgedAtMs) tasks.push(task);
    });
  };
  const replay = new Replay(environment, contents, {
    ...search,
    withoutDocuments: true,
    onPartition,
  });
  try {
    const point = new RestorePoint(contents, replay, atMs);
    const base = await point.chooseBase();
    if (base.isTimed) throw onlyTimed();
    const latestMs = atMs + limits.archivePurgeSearchMs;
    const end = await point.replayUntil(base, latestMs + limits.archivePurgeSearchMs);
    if (typeof end === "string") throw new TrubaError("DATADAMAGED", end);
    if (found === undefined || found.purgedAtMs > latestMs) throw noPurge(search);
    let damagedCount = 0;
    for (const task of tasks.toSorted((a, b) => a.task - b.task)) {
      const value = isReference(task.value) ? found.spool.find(task.value) : task.value;
      if (value === undefined) damagedCount++;
      else await visit({ ...task, value });
    }
    const gapAtMs = end.next && end.reachedMs;
    return { purgedAtMs: found.purgedAtMs, tasksCount: tasks.length, damagedCount, gapAtMs };
  } finally {
    await replay.clear();
  }
}

function noPurge({ store, queue, atMs }: PurgeSearch): TrubaError {
  const text = `no purge or deletion of the queue ${shown(queue)} has dropped a task within ${durationText(limits.archivePurgeSearchMs)} after ${timeText(atMs)}; "truba backup verify ${shellWord(store.name)}" lists their times`;
  return new TrubaError("BADVALUE", text);
}

function onlyTimed(): TrubaError {
  const text =
    "a cluster archives only timed backups, which do not show a purge; omit --purged to restore the backup before it";
  return new TrubaError("BADVALUE", text);
}
