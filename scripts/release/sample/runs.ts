/**
 * Leaves a run in every situation of test/support/stored/stored-runs.ts, by the library of a
 * release.
 */
import assert from "node:assert/strict";
import type { SeenRun, Truba, WorkflowWorker } from "../../../src/index.ts";
import { eventually } from "../../../test/support/checks.ts";
import {
  type Library,
  aheadOf,
  codeOf,
  runDelayMs,
  runsOf,
  shownRun,
  situations,
} from "../../../test/support/stored/stored-runs.ts";

const options = { backoff: { first: runDelayMs, max: runDelayMs }, onError: () => {} };

/** A release, with a client of its node. */
export interface Release {
  readonly db: Truba;
  readonly library: Library;
  readonly level: number;
}

const situationsAt = (level: number) =>
  Object.entries(situations).filter(
    ([, each]) => (each.level ?? 2) <= level && level <= (each.lastLevel ?? level),
  );

/** Starts the runs with this id. Those in a step stay there until `db` is closed. */
export async function writeRuns({ db, library, level }: Release, id: string): Promise<void> {
  const all = situationsAt(level).map(([name, situation]) => ({
    ...situation,
    name: `${id}.${name}`,
    runs: runsOf(db, library, `${id}.${name}`),
  }));
  const stoppable: WorkflowWorker[] = [];
  const holding = new Set<string>();
  for (const { name, runs, worker, left } of all) {
    const onWork = (work: { name: string }): void => {
      if (work.name === left[0]) holding.add(name);
    };
    const started = runs.work(options, codeOf(name, { name: "release", library, onWork }));
    // A worker defines the workflow, also one that must not take a run.
    if (worker === "absent") await started.stop();
    else if (worker !== "killed") stoppable.push(started);
  }
  for (const { name, runs, worker, state, start, withWorker, withoutWorker } of all) {
    const reaches = (wanted: string) =>
      eventually(
        async () => (await runs.get(id)).state === wanted,
        () => `the run of ${name} is not ${wanted}`,
      );
    await (start?.(runs, id, db) ?? runs.start({ sku: "pear é" }, { id }));
    if (withWorker ?? withoutWorker) await reaches("waiting");
    await withWorker?.(runs, id, db);
    if (withoutWorker === undefined) await reaches(state);
    if (worker === "killed") await eventually(() => holding.has(name));
  }
  const children = runsOf(db, library, `${id}.sleeping`);
  await eventually(async () => (await children.list({ state: "running" })).length === 0);
  for (const worker of stoppable) await worker.stop();
  for (const { name, runs, worker, state, withoutWorker } of all) {
    await withoutWorker?.(runs, id, db);
    if (worker === "changed") {
      const changed = runs.work(options, (ctx) => ctx.step("renamed", () => {}));
      await eventually(async () => (await runs.get(id)).state === "blocked");
      await changed.stop();
    }
    assert.equal((await runs.get(id)).state, state, name);
  }
}

/** Reads the runs with these ids, and their children, but no runs that only accompany them. */
export async function readRuns(
  { db, library, level }: Release,
  ids: readonly string[],
): Promise<readonly SeenRun[]> {
  const shown: SeenRun[] = [];
  const others = ["from-inbox", ...ids.map(aheadOf)];
  for (const name of ids.flatMap((id) => situationsAt(level).map(([each]) => `${id}.${each}`))) {
    const runs = runsOf(db, library, name);
    for (const { id } of await runs.list())
      if (!others.includes(id)) shown.push(await shownRun(runs, id));
  }
  return shown;
}
