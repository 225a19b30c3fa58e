/**
 * Retries the runs that `onExhausted: "fail"` has failed, for the library, the shell and the console.
 * Each gets a plain retry, which continues its open calls with their keys.
 */
import { limits } from "../base/limits.ts";
import type { RetriedRuns, RunInfo } from "./results/workflow-results.ts";
import type { NamedRun } from "./retry-preview.ts";
import type { RequestOf, ResponseOf } from "./verbs/requests.ts";

type Verb = `workflow.${"definitions" | "list" | "get" | "dryrun" | "retry"}`;

/** How a program reaches the database. */
export interface RunRequests {
  send<V extends Verb>(verb: V, request: RequestOf<V>): Promise<ResponseOf<V>>;
  /** The message of an error that concerns one run alone. Any other error ends the action. */
  refusalIn(error: unknown): string | undefined;
}

/** Whether an error with this code concerns one run alone. */
export function isRunRefusal(code: string): boolean {
  return code === "RUNSTATE" || code === "NORUN";
}

/** Whether this is the error of such a run, as it was thrown or stored. */
export function isExhausted(error: unknown): boolean {
  const { name, code } = Object(error) as Readonly<Record<string, unknown>>;
  return name === "TrubaError" && code === "EXHAUSTED";
}

/**
 * Lists such runs of one workflow or of all, oldest first. A child is replaced by the outermost run
 * that has failed with it, because the retry of that run also resumes the child.
 */
export async function findExhausted(requests: RunRequests, workflow?: string): Promise<RunInfo[]> {
  const names =
    workflow === undefined
      ? (await requests.send("workflow.definitions", {})).workflows.flatMap((each) =>
          each.failed > 0 ? each.workflow : [],
        )
      : [workflow];
  const seen = new Map<string, RunInfo | undefined>();
  for (const name of names)
    for await (const run of failedRuns(requests, name)) seen.set(keyOf(run), run);
  const outermost = new Set<RunInfo>();
  // The loop also visits the parents that it adds.
  for (const run of seen.values()) {
    if (!needsRetry(run)) continue;
    const { parent } = run;
    if (parent !== undefined && !seen.has(keyOf(parent)))
      seen.set(keyOf(parent), await infoOf(requests, parent));
    if (parent === undefined || !needsRetry(seen.get(keyOf(parent)))) outermost.add(run);
  }
  return [...outermost].sort((a, b) => a.createdAtMs - b.createdAtMs);
}

/** Skips a run that is past its timeout, because a retry would cancel it and undo its steps. */
export async function retryRuns(
  requests: RunRequests,
  runs: readonly RunInfo[],
  concurrency: number = limits.runRetriesInFlightCount,
): Promise<RetriedRuns> {
  const retried: NamedRun[] = [];
  const skipped: (NamedRun & { reason: string })[] = [];
  const retry = async ({ workflow, id, deadlineAtMs }: RunInfo): Promise<void> => {
    const run = { workflow, id };
    try {
      const { warning } =
        deadlineAtMs === undefined ? {} : await requests.send("workflow.dryrun", run);
      if (warning !== undefined) return void skipped.push({ ...run, reason: warning });
      await requests.send("workflow.retry", run);
      retried.push(run);
    } catch (error) {
      const reason = requests.refusalIn(error);
      if (reason === undefined) throw error;
      skipped.push({ ...run, reason });
    }
  };
  // The runs of a group are retried one after another, so that they keep their order.
  const lines = new Map<string | RunInfo, RunInfo[]>();
  for (const run of runs) {
    const key = run.group === undefined ? run : keyOf({ ...run, id: run.group });
    if (lines.get(key)?.push(run) === undefined) lines.set(key, [run]);
  }
  const rest = lines.values();
  const work = async (): Promise<void> => {
    for (const line of rest) for (const run of line) await retry(run);
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  return { retried, skipped };
}

async function* failedRuns(requests: RunRequests, workflow: string): AsyncGenerator<RunInfo> {
  const request = { workflow, state: "failed", count: limits.listMaxCount } as const;
  let { runs } = await requests.send("workflow.list", request);
  for (let last; (last = runs.at(-1));) {
    yield* runs;
    ({ runs } = await requests.send("workflow.list", { ...request, after: last.cursor }));
  }
}

function infoOf(requests: RunRequests, run: NamedRun): Promise<RunInfo | undefined> {
  return requests.send("workflow.get", run).catch((error: unknown) => {
    if (requests.refusalIn(error) === undefined) throw error;
    return undefined;
  });
}

function needsRetry(run: RunInfo | undefined): run is RunInfo {
  return run?.state === "failed" && isExhausted(run.error);
}

/** The name of a workflow has no spaces. */
function keyOf({ workflow, id }: NamedRun): string {
  return `${workflow} ${id}`;
}
