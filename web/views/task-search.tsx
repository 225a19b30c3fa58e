/**
 * The tasks that contain a text. A search may read the whole queue, so it is not polled. It runs
 * when the user asks, and again after an action.
 */
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { href } from "../address.ts";
import { errorText } from "../http.ts";
import { useClock } from "../node-context.ts";
import { Empty, Notice } from "../parts/layout.tsx";
import { Pager } from "../parts/table.tsx";
import { State, Time } from "../parts/value.tsx";
import { onReload, useLoading } from "../polling.ts";
import {
  type NamedTask,
  type TaskPage,
  type TaskQuery,
  isSearchable,
  loadNamed,
  loadNewest,
  loadProgress,
} from "../task-pages.ts";
import { counted } from "../text.ts";
import type { Answer } from "../verbs.ts";
import { ReviveMatching } from "./revive-actions.tsx";
import { TaskTable } from "./task-table.tsx";

interface Search extends TaskPage {
  readonly phase: "running" | "stopped" | "ended";
  readonly named: readonly NamedTask[];
  readonly progress: number;
  readonly startedAtMs?: number;
  readonly error?: unknown;
}

interface SearchProps {
  readonly stats: Answer<"queue.stats">;
  /** Must not change; give the component a new key instead. */
  readonly query: TaskQuery & { readonly match: string };
}

export function TaskSearch({ stats, query }: SearchProps) {
  const { queue, state, match, after } = query;
  const [{ phase, tasks, next, named, progress, startedAtMs, error }, stop] = useSearch(query);
  const isDead = state === "dead";
  const found = counted(tasks.length, isDead ? "dead task" : "task");
  const deadFirst = tasks.toSorted(
    (a, b) => Number(b.state === "dead") - Number(a.state === "dead"),
  );
  const summary = {
    running: "Searching…",
    stopped: `Stopped after finding ${found}.`,
    ended: isSearchable(query)
      ? `Found ${found}${(next ?? after) === undefined ? "" : " for this page"}.`
      : `Found ${counted(named.length, "task")}. A text this long is only looked up as a key.`,
  };
  const to = (from?: number) =>
    href(["queues", queue], { state: isDead ? state : undefined, match, after: from });
  return (
    <>
      <div class="row search-status">
        <span role="status">{summary[phase]}</span>
        {phase === "running" ? (
          <>
            <progress aria-label="Search" value={progress} />
            <button type="button" onClick={stop}>
              Stop
            </button>
          </>
        ) : (
          <span class="quiet">
            As of <Time ms={startedAtMs} />.
          </span>
        )}
        <a href={href(["queues", queue], { state: isDead ? undefined : "dead", match })}>
          {isDead ? "Search all states" : "Search only dead tasks"}
        </a>
      </div>
      {error !== undefined && <Notice>{errorText(error)}</Notice>}
      {named.map((each) => (
        <div class="row search-status">
          {each.by === "key" ? "With this key:" : "If you meant a task's number:"}
          <a href={href(["queues", queue, each.task])}>Task {each.task}</a>
          {/* Someone who looks for order 7 would take the state of task 7 for the answer. */}
          {each.by === "key" && <State state={each.state} />}
        </div>
      ))}
      {tasks.length > 0 && (
        <TaskTable stats={stats} state={state} tasks={deadFirst}>
          <ReviveMatching queue={queue} match={match} />
        </TaskTable>
      )}
      {phase === "ended" && isSearchable(query) && tasks.length + named.length === 0 && (
        <Empty>
          The search looks in names, payloads, keys, groups, results and errors, and is
          case-sensitive.
          {!isDead &&
            !stats.keepValues &&
            !stats.done &&
            " This queue does not keep its done tasks."}
        </Empty>
      )}
      <Pager
        links={{
          Newest: after !== undefined && to(),
          "Search older tasks": phase !== "running" && next !== undefined && to(next),
        }}
      />
    </>
  );
}

function useSearch(query: TaskQuery): [search: Search, stop: () => void] {
  const [search, setSearch] = useState<Search>({
    phase: "running",
    tasks: [],
    next: undefined,
    named: [],
    progress: 0,
  });
  const running = useRef<AbortController | undefined>(undefined);
  const nowMs = useClock();
  const change = (changes: Partial<Search>) => setSearch((before) => ({ ...before, ...changes }));
  const run = async (): Promise<void> => {
    // A repeated search keeps its old rows until it ends, so that they keep focus and selection.
    const isRepeat = running.current !== undefined;
    running.current?.abort();
    const { signal } = (running.current = new AbortController());
    const startedAtMs = nowMs();
    change({ phase: "running", progress: 0, error: undefined, ...(!isRepeat && { startedAtMs }) });
    try {
      change({ named: await loadNamed(query, signal) });
      if (!isSearchable(query)) return change({ startedAtMs, phase: "ended" });
      const progressAt = await loadProgress(query, signal);
      const page = await loadNewest(query, signal, (soFar) =>
        change({ ...(!isRepeat && soFar), progress: progressAt(soFar.next) }),
      );
      change({ ...page, startedAtMs, phase: "ended" });
    } catch (error) {
      if (!signal.aborted) change({ phase: "stopped", error });
    }
  };
  useLayoutEffect(() => {
    void run();
    const stopReloads = onReload(() => void run());
    return () => {
      stopReloads();
      running.current?.abort();
    };
  }, []);
  useLoading(search.phase === "running");
  const stop = (): void => {
    running.current?.abort();
    change({ phase: "stopped" });
  };
  return [search, stop];
}
