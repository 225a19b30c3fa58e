/** A page of runs, newest first. */
import { href } from "../address.ts";
import { type Column, Pager, Table, rowsPerPage } from "../parts/table.tsx";
import { State, Time } from "../parts/value.tsx";
import { spanText } from "../text.ts";
import type { Answer } from "../verbs.ts";

export type ListedRun = Answer<"workflow.list">["runs"][number];

export interface RunQuery {
  readonly workflow: string;
  readonly state: ListedRun["state"] | undefined;
  readonly after: string | undefined;
  readonly prefix?: string;
}

/** `runs` has one run more than a page if there are older ones. */
export function RunTable({ query, runs }: { query: RunQuery; runs: readonly ListedRun[] }) {
  const { workflow, state, prefix } = query;
  const to = (after?: string) => href(["workflows", workflow], { state, prefix, after });
  return (
    <>
      {runs.length > 0 && (
        <Table
          label="Runs"
          rows={runs.slice(0, rowsPerPage)}
          keyOf={({ id }) => id}
          columns={runColumns}
        />
      )}
      <Pager
        links={{
          Newest: query.after !== undefined && to(),
          Older: runs.length > rowsPerPage && to(runs[rowsPerPage - 1]?.cursor),
        }}
      />
    </>
  );
}

const runColumns: readonly Column<ListedRun>[] = [
  {
    title: "Run",
    class: "fill",
    cell: ({ workflow, id, error, runningSteps = [] }) => (
      <>
        <a href={href(["workflows", workflow, id])}>{id}</a>
        {error && <span class="line bad">{error.message}</span>}
        {runningSteps.length > 0 && (
          <small class="line">Running: {runningSteps.map(({ name }) => name).join(", ")}</small>
        )}
      </>
    ),
  },
  { title: "State", cell: ({ state }) => <State state={state} /> },
  { title: "Started", class: "number", cell: ({ createdAtMs }) => <Time ms={createdAtMs} /> },
  {
    title: "Wakes",
    class: "number minor",
    cell: ({ dueAtMs }) => dueAtMs && <Time ms={dueAtMs} />,
  },
  {
    title: "Took",
    class: "number minor",
    cell: ({ createdAtMs, endedAtMs }) =>
      endedAtMs !== undefined && spanText(endedAtMs - createdAtMs),
  },
];
