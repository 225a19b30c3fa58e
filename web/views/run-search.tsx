/**
 * The runs whose ids begin with a text. A search may examine every run, so it is not polled. It runs
 * when the user asks, and again after an action.
 */
import { useLayoutEffect, useState } from "preact/hooks";
import { type PageRest, fullRunPage } from "../../src/protocol/run-page.ts";
import { errorText } from "../http.ts";
import { useClock } from "../node-context.ts";
import { Empty, Notice } from "../parts/layout.tsx";
import { rowsPerPage } from "../parts/table.tsx";
import { State, Time } from "../parts/value.tsx";
import { onReload, useLoading } from "../polling.ts";
import { call } from "../verbs.ts";
import { RunLink } from "./run-link.tsx";
import { type ListedRun, type RunQuery, RunTable } from "./run-table.tsx";

type Query = RunQuery & { readonly prefix: string };

interface Search {
  readonly runs: readonly ListedRun[];
  /** The run whose whole id is the text. Newer matches may push it off the page. */
  readonly exact?: ListedRun | undefined;
  readonly endedAtMs?: number;
  readonly error?: unknown;
}

export function RunSearch({ query }: { query: Query }) {
  const { runs, exact, endedAtMs, error } = useSearch(query);
  const isListed = runs.slice(0, rowsPerPage).some(({ id }) => id === query.prefix);
  return (
    <>
      <div class="row search-status">
        <span role="status" class="quiet">
          {endedAtMs === undefined ? (
            "Searching…"
          ) : (
            <>
              As of <Time ms={endedAtMs} />.
            </>
          )}
        </span>
      </div>
      {error !== undefined && <Notice>{errorText(error)}</Notice>}
      {exact && !isListed && (
        <div class="row search-status">
          With exactly this id: <RunLink run={exact} /> <State state={exact.state} />
        </div>
      )}
      {endedAtMs !== undefined && error === undefined && runs.length === 0 && (
        <Empty>
          No {query.state} run has an id that begins with <b>{query.prefix}</b>. The search is
          case-sensitive, and finished runs expire.
        </Empty>
      )}
      <RunTable query={query} runs={runs} />
    </>
  );
}

function useSearch(query: Query): Search {
  const [search, setSearch] = useState<Search>({ runs: [] });
  const [round, setRound] = useState(0);
  const nowMs = useClock();
  useLayoutEffect(() => onReload(() => setRound((before) => before + 1)), []);
  useLayoutEffect(() => {
    const running = new AbortController();
    const { signal } = running;
    let found: Search = { runs: [] };
    const change = (changes: Partial<Search>): void => {
      if (!signal.aborted) setSearch((found = { ...found, ...changes }));
    };
    const count = rowsPerPage + 1;
    const ask = async (rest: PageRest) => {
      const page = await call("workflow.list", { ...query, newest: true, count, ...rest }, signal);
      change({ runs: [...found.runs, ...page.runs] });
      return page;
    };
    change({});
    // Most prefixes are not the id of a run. The search itself reports any other error.
    call("workflow.get", { workflow: query.workflow, id: query.prefix }, signal)
      .then(
        (exact) => change({ exact }),
        () => {},
      )
      .then(() => fullRunPage(ask, count))
      .then(
        () => change({ endedAtMs: nowMs() }),
        (error: unknown) => change({ endedAtMs: nowMs(), error }),
      );
    return () => running.abort();
  }, [JSON.stringify(query), round]);
  useLoading(search.endedAtMs === undefined);
  return search;
}
