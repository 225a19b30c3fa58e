/** Reads the figures of a running process from /proc, its directory, its metrics and its probe. */
import { existsSync, readdirSync, readlinkSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileIdOf } from "../../../src/state/sorted-file-format.ts";
import { eventually } from "../../support/checks.ts";
import { residentBytes } from "../../support/processes/process-usage.ts";
import type { Values } from "./figures.ts";

/** A process that has loaded probe.mjs. */
export interface Subject {
  readonly name: string;
  readonly process: { readonly pid: number; readonly stdout: string; readonly stderr: string };
  /** Absent for an application that is only a client. */
  readonly node?: { readonly directory: string; metrics(): Promise<string> };
}

/** Truba has no metric of all rows, so these stand for them. `live` covers the other tables. */
const rowMetrics = [
  "truba_records",
  "truba_tasks",
  "truba_sessions",
  "truba_workflow_runs",
  "truba_once_outcomes",
];

export async function sampleOf({ process: child, node }: Subject): Promise<Values> {
  const own = {
    resident: residentBytes(child.pid).now,
    descriptors: await descriptorsOf(child.pid),
  };
  if (node === undefined) return own;
  const metrics = await node.metrics();
  return {
    ...own,
    ...directoryFigures(node.directory),
    segments: sumOf(metrics, ["truba_log_segments"]),
    live: sumOf(metrics, ["truba_partition_state_live_bytes"]),
    rows: sumOf(metrics, rowMetrics),
    rounds: sumOf(metrics, ["truba_checkpoint_rounds_total"]),
    written: sumOf(metrics, ["truba_log_written_bytes_total"]),
  };
}

/**
 * Counts all descriptors at a moment when no checkpoint file is open. A merge opens many at once,
 * which a sample would hit only by chance. Files that are still open after `waitMaxMs` do count.
 */
export async function descriptorsOf(pid: number, waitMaxMs = 3_000): Promise<number> {
  for (const endMs = performance.now() + waitMaxMs; ; await sleep(20)) {
    const names = openFileNames(pid);
    const isBetweenMerges = names.every((name) => fileIdOf(name) === undefined);
    if (isBetweenMerges || performance.now() >= endMs) return names.length;
  }
}

/** Costs the process a full garbage collection. */
export function probe({ process: child }: Subject): Promise<Values> {
  return answerOf<Values>(child, "probe", () => process.kill(child.pid, "SIGUSR2"));
}

/** Calls `ask`, and waits for a new line of output that has the word and then JSON. */
export async function answerOf<Answer>(
  child: Subject["process"],
  word: string,
  ask: () => void,
): Promise<Answer> {
  const from = child.stdout.length;
  const pattern = new RegExp(`^${word} (.*)\n`, "m");
  const answer = (): string | undefined => pattern.exec(child.stdout.slice(from))?.[1];
  ask();
  const isAnswered = (): boolean => {
    if (answer() !== undefined) return true;
    if (!existsSync(`/proc/${child.pid}`)) throw new Error(`process ${child.pid} has ended`);
    return false;
  };
  await eventually(isAnswered, () => `process ${child.pid} does not answer "${word}"`, 60_000);
  return JSON.parse(answer() ?? "") as Answer;
}

/** Sums the metrics over all their labels. Throws if there is none, so that no rename hides one. */
export function sumOf(metrics: string, names: readonly string[]): number {
  const lines = [
    ...metrics.matchAll(new RegExp(`^(?:${names.join("|")})(?:\\{.*\\})? (.+)$`, "gm")),
  ];
  if (!metrics.includes(`# TYPE ${names[0]} `)) throw new Error(`no metric is named ${names[0]}`);
  return lines.reduce((sum, [, value]) => sum + Number(value), 0);
}

function openFileNames(pid: number): string[] {
  return readdirSync(`/proc/${pid}/fd`).flatMap((descriptor) => {
    try {
      return basename(readlinkSync(`/proc/${pid}/fd/${descriptor}`));
    } catch (error) {
      // The descriptor was closed after the listing.
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
      throw error;
    }
  });
}

/** Documents keep their history for a day at least, so it counts as live data, not as cost. */
function directoryFigures(directory: string): Values {
  const found = { disk: 0, files: 0, history: 0 };
  const runs = new Map<string, number>();
  for (const path of readdirSync(directory, { recursive: true, encoding: "utf8" })) {
    const stat = statSync(join(directory, path), { throwIfNoEntry: false });
    if (stat?.isFile() !== true) continue;
    if (/^(history|order)-\d+$/.test(basename(path))) found.history += stat.size;
    else {
      found.disk += stat.size;
      if (fileIdOf(basename(path)) === undefined) found.files++;
      else runs.set(dirname(path), (runs.get(dirname(path)) ?? 0) + 1);
    }
  }
  return { ...found, runs: Math.max(0, ...runs.values()) };
}
