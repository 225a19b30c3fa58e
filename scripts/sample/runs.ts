/** Leaves a run in every situation of test/stored-runs.ts, by the library of a release. */
import assert from "node:assert/strict";
import type { SeenRun, Truba, WorkflowWorker } from "../../src/index.ts";
import { eventually } from "../../test/processes/fixtures/eventually.ts";
import {
  type Library,
  codeOf,
  runDelayMs,
  runsOf,
  shownRun,
  situations,
} from "../../test/stored-runs.ts";

const options = { backoff: { first: runDelayMs, max: runDelayMs }, onError: () => {} };

/** Starts the runs with this id. Those in a step stay there until `db` is closed. */
export async function writeRuns(db: Truba, library: Library, id: string): Promise<void> {
  const all = Object.entries(situations).map(([name, situation]) => ({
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
  for (const { name, runs, worker, state, withWorker, withoutWorker } of all) {
    const reaches = (wanted: string) =>
      eventually(
        async () => (await runs.get(id)).state === wanted,
        () => `the run of ${name} is not ${wanted}`,
      );
    await runs.start({ sku: "pear é" }, { id });
    if (withWorker ?? withoutWorker) await reaches("waiting");
    await withWorker?.(runs, id);
    if (withoutWorker === undefined) await reaches(state);
    if (worker === "killed") await eventually(() => holding.has(name));
  }
  const children = runsOf(db, library, `${id}.sleeping`);
  await eventually(async () => (await children.list({ state: "running" })).length === 0);
  for (const worker of stoppable) await worker.stop();
  for (const { name, runs, worker, state, withoutWorker } of all) {
    await withoutWorker?.(runs, id);
    if (worker === "changed") {
      const changed = runs.work(options, (ctx) => ctx.step("renamed", () => {}));
      await eventually(async () => (await runs.get(id)).state === "blocked");
      await changed.stop();
    }
    assert.equal((await runs.get(id)).state, state, name);
  }
}

/** Reads the runs with these ids, and their children, but not the run that the inbox starts. */
export async function readRuns(
  db: Truba,
  library: Library,
  ids: readonly string[],
): Promise<readonly SeenRun[]> {
  const shown: SeenRun[] = [];
  for (const name of ids.flatMap((id) => Object.keys(situations).map((each) => `${id}.${each}`))) {
    const runs = runsOf(db, library, name);
    for (const { id } of await runs.list())
      if (id !== "from-inbox") shown.push(await shownRun(runs, id));
  }
  return shown;
}
