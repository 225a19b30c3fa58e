/** The list of workflows, and the runs of one workflow. */
import type { WorkflowStatus } from "../../src/protocol/cluster-status.ts";
import { runStates } from "../../src/protocol/verbs/workflow-fields.ts";
import { type Address, href, oneOf } from "../address.ts";
import { useStatus } from "../node-context.ts";
import { Action } from "../parts/action.tsx";
import { durationField, jsonField, wordField } from "../parts/fields.ts";
import { Card, Empty, Loaded, Missing, Tabs, Title } from "../parts/layout.tsx";
import { Find } from "../parts/search.tsx";
import { type Column, CountLink, Table, rowsPerPage } from "../parts/table.tsx";
import { usePolled } from "../polling.ts";
import { capitalized, sum } from "../text.ts";
import { call } from "../verbs.ts";
import { ChangedSettings } from "./declared.tsx";
import { RetryExhausted } from "./exhausted-runs.tsx";
import { MapItem, MapItems } from "./map-items.tsx";
import { RunSearch } from "./run-search.tsx";
import { type RunQuery, RunTable } from "./run-table.tsx";
import { Run } from "./run.tsx";

export function Workflows({ path: [workflow, id, map, key], query }: Address) {
  if (workflow === undefined) return <WorkflowList />;
  if (id === undefined) return <Runs workflow={workflow} query={query} />;
  if (map === undefined) return <Run workflow={workflow} id={id} />;
  const of = { workflow, id, map };
  return key ? <MapItem of={of} itemKey={key} /> : <MapItems of={of} query={query} />;
}

function WorkflowList() {
  const workflows = useStatus().workflows.toSorted((a, b) => (a.workflow < b.workflow ? -1 : 1));
  const columns: Column<WorkflowStatus>[] = [
    {
      title: "Workflow",
      class: "name",
      cell: ({ workflow }) => <a href={href(["workflows", workflow])}>{workflow}</a>,
    },
    ...runStates.map((state) => ({
      title: capitalized(state),
      class:
        state === "done" || state === "cancelled" || state === "waiting"
          ? "number minor"
          : "number",
      cell: (row: WorkflowStatus) => (
        <CountLink
          count={row[state]}
          href={href(["workflows", row.workflow], { state })}
          bad={state === "failed" || state === "blocked"}
        />
      ),
    })),
  ];
  return (
    <>
      <Title actions={workflows.some(({ failed }) => failed > 0) && <RetryExhausted />}>
        Workflows
      </Title>
      <Card>
        {workflows.length === 0 ? (
          <Empty>
            There are no workflows yet. One appears when its worker starts:{" "}
            <code>db.workflows(workflow("order")).work(…)</code>
          </Empty>
        ) : (
          <Table
            label="Workflows"
            rows={workflows}
            keyOf={(row) => row.workflow}
            columns={columns}
          />
        )}
      </Card>
    </>
  );
}

function Runs({ workflow, query }: { workflow: string; query: Address["query"] }) {
  const { workflows, incomplete } = useStatus();
  const counts = workflows.find((each) => each.workflow === workflow);
  const state = oneOf(runStates, query["state"]);
  const { after } = query;
  const prefix = query["prefix"] || undefined;
  const totals = prefix === undefined ? counts : undefined;
  return (
    <>
      <Title
        parents={[["Workflows", href(["workflows"])]]}
        actions={
          counts && (
            <>
              {counts.failed > 0 && <RetryExhausted workflow={workflow} />}
              <Start workflow={workflow} />
            </>
          )
        }
      >
        {workflow}
      </Title>
      <ChangedSettings type="workflow" name={workflow} />
      {counts === undefined && !incomplete ? (
        <Missing>There is no such workflow.</Missing>
      ) : (
        <Card>
          <Tabs
            label="States"
            tabs={[undefined, ...runStates].map((each) => ({
              title: capitalized(each ?? "all"),
              href: href(["workflows", workflow], { state: each, prefix }),
              isCurrent: each === state,
              count: totals && (each ? totals[each] : sum(runStates.map((one) => totals[one]))),
            }))}
          />
          <Find
            label="Run id, or its beginning"
            value={prefix}
            hrefOf={(text) => href(["workflows", workflow], { state, prefix: text || undefined })}
          />
          {prefix === undefined ? (
            <NewestRuns query={{ workflow, state, after }} />
          ) : (
            <RunSearch query={{ workflow, state, after, prefix }} />
          )}
        </Card>
      )}
    </>
  );
}

function NewestRuns({ query }: { query: RunQuery }) {
  const request = { ...query, newest: true, count: rowsPerPage + 1 };
  const polled = usePolled((signal) => call("workflow.list", request, signal), [request]);
  return (
    <Loaded polled={polled}>
      {({ runs }) => (
        <>
          {runs.length === 0 && (
            <Empty>There are no {query.state} runs. Choose another state, or start a run.</Empty>
          )}
          <RunTable query={query} runs={runs} />
        </>
      )}
    </Loaded>
  );
}

function Start({ workflow }: { workflow: string }) {
  const fields = {
    input: jsonField("Input", { multiline: true, hint: "JSON, or empty." }),
    id: wordField("Id", { hint: "Leave empty to generate an id." }),
    delayMs: durationField("Delay"),
    timeoutMs: durationField("Timeout", { hint: "Cancels the run after this time." }),
  };
  return (
    <Action
      ask={{ title: `Start a run of ${workflow}`, fields, submit: "Start" }}
      run={async (request) => {
        const { id, created } = await call("workflow.start", { workflow, ...request });
        location.assign(href(["workflows", workflow, id]));
        return created ? `Started the run ${id}.` : `The run ${id} already exists.`;
      }}
    >
      Start a run
    </Action>
  );
}
