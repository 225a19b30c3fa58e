/** One run of a workflow: what it waits for, a timeline of its steps, its input and its result. */
import { itemPrefixOf } from "../../src/protocol/map-texts.ts";
import type { RunningStep } from "../../src/protocol/results/workflow-results.ts";
import { isAwaited, obstacleTexts } from "../../src/protocol/nested-steps.ts";
import { type RunStep, isFinished, isOpenRun } from "../../src/protocol/verbs/workflow-fields.ts";
import { href } from "../address.ts";
import { Action, DialogAction } from "../parts/action.tsx";
import { durationField, jsonField, textField } from "../parts/fields.ts";
import { Badge, Card, Facts, Loaded, Missing, Title } from "../parts/layout.tsx";
import { StackTrace } from "../parts/stack-trace.tsx";
import { State, TextBlock, Time } from "../parts/value.tsx";
import { usePolled } from "../polling.ts";
import { spanText } from "../text.ts";
import { type Answer, call } from "../verbs.ts";
import { RetryDialog } from "./retry-dialog.tsx";
import { RunLink } from "./run-link.tsx";
import { CancelWaits, RunNotices } from "./run-notices.tsx";
import { RunOutput } from "./run-output.tsx";
import { Timeline } from "./run-timeline.tsx";

type RunDetails = Answer<"workflow.get">;

export function Run({ workflow, id }: { workflow: string; id: string }) {
  const polled = usePolled(
    (signal) => call("workflow.get", { workflow, id }, signal),
    [workflow, id],
  );
  const run = polled.value;
  return (
    <>
      <Title
        parents={[
          ["Workflows", href(["workflows"])],
          [workflow, href(["workflows", workflow])],
        ]}
        badges={
          run && (
            <>
              <State state={run.state} />
              {run.cancelRequested && !isFinished(run) && (
                <Badge tone="mild">cancel requested</Badge>
              )}
            </>
          )
        }
        actions={run && <RunActions run={run} />}
      >
        {id}
      </Title>
      <Loaded
        polled={polled}
        missing={<Missing>The workflow has no run with this id. Finished runs expire.</Missing>}
      >
        {(loaded) => <Details run={loaded} />}
      </Loaded>
    </>
  );
}

function Details({ run }: { run: RunDetails }) {
  const { error, parent, input, output, signals, endedAtMs, deadlineAtMs } = run;
  const hasFailedMap = run.steps?.some(({ type, state }) => type === "map" && state === "failed");
  const isCancelWaiting = (run.cancelWaitsFor ?? []).length > 0;
  const unused = signals.map(({ name }) => name).join(", ");
  return (
    <>
      <RunNotices run={run} />
      {error?.stack !== undefined && (
        <Card>
          <StackTrace stack={error.stack} isOpen={!hasFailedMap} />
        </Card>
      )}
      {isCancelWaiting && (
        <Card title="The cancel waits for">
          <CancelWaits run={run} />
        </Card>
      )}
      {isOpenRun(run.state) && !isCancelWaiting && (
        <Card title="Waits for">
          <Waits run={run} />
        </Card>
      )}
      <Card>
        <Facts
          facts={[
            ["Started", <Time ms={run.createdAtMs} exact />],
            ["Ended", endedAtMs && <Time ms={endedAtMs} exact />],
            ["Took", endedAtMs && spanText(endedAtMs - run.createdAtMs)],
            [
              "Times out",
              isOpenRun(run.state) && deadlineAtMs ? <Time ms={deadlineAtMs} /> : undefined,
            ],
            ["Version", run.version],
            ["Restarts", run.restarts || undefined],
            ["Group", run.group],
            ["Parent", parent && <RunLink run={parent} />],
            ["Unused signals", unused || undefined],
            ["Open questions", questionsText(run)],
            ["Dropped signals", run.droppedSignals],
          ]}
        />
      </Card>
      {run.lastEvent !== undefined && (
        <Card title="Output">
          <RunOutput key={`${run.workflow} ${run.id} ${run.createdAtMs}`} run={run} />
        </Card>
      )}
      <Card title="Timeline">
        <Timeline run={run} steps={run.steps} />
      </Card>
      {input !== undefined && (
        <Card title="Input">
          <TextBlock label="Input" text={input} />
        </Card>
      )}
      {output !== undefined && (
        <Card title="Result">
          <TextBlock label="Result" text={output} />
        </Card>
      )}
    </>
  );
}

/** `1 × add (taken), 19 × add (pending)` */
function questionsText({ questions = [] }: RunDetails): string | undefined {
  const counts = new Map<string, number>();
  for (const text of questions.map(({ name, state }) => `${name} (${state})`))
    counts.set(text, (counts.get(text) ?? 0) + 1);
  return [...counts].map(([text, count]) => `${count} × ${text}`).join(", ") || undefined;
}

function waitingSteps({ steps = [], state }: RunDetails): RunStep[] {
  return isOpenRun(state) ? steps.filter(isAwaited) : [];
}

function Waits({ run }: { run: RunDetails }) {
  if (run.state === "blocked") return <>code that matches its history</>;
  if (run.waitsFor !== undefined) return <>{obstacleTexts[run.waitsFor]}</>;
  const { runningSteps = [] } = run;
  const waits = waitingSteps(run).filter(
    (step) => !runningSteps.some(({ type, name }) => type === step.type && name === step.name),
  );
  if (run.state === "waiting" && run.steps?.length === 0 && run.dueAtMs !== undefined)
    return (
      <>
        its delay, which ends <Time ms={run.dueAtMs} />
      </>
    );
  if (waits.length + runningSteps.length === 0)
    return <>{run.dueAtMs === undefined ? "a running step" : "a worker"}</>;
  return (
    <>
      {withOnePerMap(runningSteps, waits).map(({ name, attempt, startedAtMs }) => (
        <div>
          the running step <b>{name}</b>: attempt {attempt}, started <Time ms={startedAtMs} />
        </div>
      ))}
      {waits.map((step) => (
        <Wait step={step} />
      ))}
    </>
  );
}

/** The running steps of a map change with every poll, and would push its row off the screen. */
function withOnePerMap(running: readonly RunningStep[], waits: readonly RunStep[]): RunningStep[] {
  const maps = running.map((step) =>
    waits.find((wait) => step.name.startsWith(itemPrefixOf(wait)) && wait.type === "map"),
  );
  return running.filter((_, at) => maps[at] === undefined || maps.indexOf(maps[at]) === at);
}

function Wait({ step: { type, name, attempts, untilMs, child, queue } }: { step: RunStep }) {
  const when = untilMs !== undefined && <Time ms={untilMs} />;
  if (child !== undefined)
    return (
      <div>
        the run <RunLink run={child} />
      </div>
    );
  if (queue !== undefined && !when)
    return (
      <div>
        the task <b>{name}</b>, in the queue <a href={href(["queues", queue])}>{queue}</a>
      </div>
    );
  if (type === "task" && !when)
    return (
      <div>
        capacity in the queue of the task <b>{name}</b>
      </div>
    );
  if (type === "scope")
    return (
      <div>
        the scope <b>{name}</b>; times out {when}
      </div>
    );
  if (type === "map")
    return (
      <div>
        the items of the map <b>{name}</b>
      </div>
    );
  if (type === "sleep") return <div>a sleep that ends {when}</div>;
  if (type !== "waitFor" && type !== "question")
    return (
      <div>
        attempt {attempts + 1} of {name}, {when}
      </div>
    );
  return (
    <div>
      the {type === "waitFor" ? "signal" : type} <b>{name}</b>
      {when && <>; times out {when}</>}
    </div>
  );
}

function RunActions({ run }: { run: RunDetails }) {
  const { workflow, id, state } = run;
  const canRetry = state === "failed" || state === "blocked";
  const awaited = waitingSteps(run).find(({ type }) => type === "waitFor");
  const fields = {
    // A later wait for the same signal is named `approved#2`.
    name: textField("Name", { required: true, initial: awaited?.name.replace(/#\d+$/, "") ?? "" }),
    data: jsonField("Value", { multiline: true, hint: "JSON, or empty." }),
  };
  return (
    <>
      {!isFinished(run) && (
        <Action
          ask={{ title: `Send a signal to ${id}`, fields, submit: "Send" }}
          run={async (signal) => {
            await call("workflow.signal", { workflow, id, ...signal });
            return `Sent the signal ${signal.name}.`;
          }}
        >
          Signal
        </Action>
      )}
      {canRetry && <DialogAction dialog={<RetryDialog run={run} />}>Retry</DialogAction>}
      {!isFinished(run) && <Cancel run={run} />}
      <Action
        destructive
        ask={{
          title: `Remove the run ${id}?`,
          text: "This deletes 1 run with its history, and undoes none of its steps. It cannot be undone.",
          submit: "Remove 1 run",
        }}
        run={async () => {
          await call("workflow.remove", { workflow, id });
          location.assign(href(["workflows", workflow]));
          return `Removed the run ${id}.`;
        }}
      >
        Remove
      </Action>
    </>
  );
}

function Cancel({ run: { workflow, id, cancelRequested } }: { run: RunDetails }) {
  const graceMs = durationField("Grace", {
    hint: "The longest wait for running steps and tasks, such as 30s. One that is given up may still take effect afterwards.",
    // Without a grace, a second cancel would only drop the signals that start the next run.
    required: cancelRequested,
  });
  return (
    <Action
      destructive
      ask={{
        title: `Cancel the run ${id}?`,
        text: "This stops 1 run with its children, and undoes its finished steps.",
        fields: { graceMs },
        submit: "Cancel 1 run",
      }}
      run={async (options) => {
        const { cancelled } = await call("workflow.cancel", { workflow, id, ...options });
        return cancelled
          ? `Asked the run ${id} to stop.`
          : "The run has ended, or is already being cancelled.";
      }}
    >
      Cancel
    </Action>
  );
}
