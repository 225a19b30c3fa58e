/** One task: its payload, failures, progress and result. */
import { href, wholeNumberOf } from "../address.ts";
import { Card, Facts, Loaded, Missing, Title } from "../parts/layout.tsx";
import { StackTrace } from "../parts/stack-trace.tsx";
import { BytesBlock, State, TextBlock, Time } from "../parts/value.tsx";
import { usePolled } from "../polling.ts";
import { type Answer, call } from "../verbs.ts";
import { TaskActions } from "./queue-actions.tsx";
import { HolderCard } from "./task-holder.tsx";
import { profileFacts } from "./task-profile.ts";

export function Task({ queue, task: typed }: { queue: string; task: string }) {
  // Map a non-numeric id to an unused number, so that the node reports a missing task.
  const number = wholeNumberOf(typed) ?? Number.MAX_SAFE_INTEGER;
  const polled = usePolled(
    (signal) => call("queue.task", { queue, task: number }, signal),
    [queue, number],
  );
  const state = polled.value?.state;
  const isLive =
    state === "waiting" || state === "delayed" || state === "leased" || state === "dead";
  return (
    <>
      <Title
        parents={[
          ["Queues", href(["queues"])],
          [queue, href(["queues", queue], { state: isLive ? state : undefined })],
        ]}
        badges={state && <State state={state} />}
        actions={isLive && <TaskActions queue={queue} task={{ task: number, state }} />}
      >
        {`Task ${typed}`}
      </Title>
      <Loaded
        polled={polled}
        missing={
          <Missing>
            The queue has no such task. It may have ended: a queue remembers ended tasks only if it
            keeps a history.
          </Missing>
        }
      >
        {(task) => <Details queue={queue} task={task} />}
      </Loaded>
    </>
  );
}

const timeIfSet = (ms: number | undefined) => (ms ? <Time ms={ms} exact /> : undefined);

function Details({ queue, task }: { queue: string; task: Answer<"queue.task"> }) {
  const { payload, failures = [], progress, result, to, waitsFor } = task;
  const lastTraced = failures.findLast(({ stack }) => stack !== undefined);
  return (
    <>
      <Card>
        <Facts
          facts={[
            ...profileFacts(task),
            [
              "Waits for",
              waitsFor && <a href={href(["queues", queue, waitsFor])}>task {waitsFor}</a>,
            ],
            ["Deliveries", task.deliveries],
            ["Losses", task.losses],
            ["Priority", task.priority],
            ["Group", task.group],
            ["Pushed", timeIfSet(task.pushedAtMs)],
            [task.state === "leased" ? "Lease ends" : "Due", timeIfSet(task.dueAtMs)],
            ["Expires", timeIfSet(task.expiresAtMs)],
            ["Started", timeIfSet(task.startedAtMs)],
            [task.state === "dead" ? "Died" : "Ended", timeIfSet(task.endedAtMs)],
            ["onDead hook", task.awaitsOnDead ? "has not succeeded yet" : undefined],
            ["Reason", task.reason],
            ["Moved to", to && <a href={href(["queues", to, task.task])}>{to}</a>],
            ["Trace", task.traceparent],
            ["Key", task.key, "whole"],
          ]}
        />
      </Card>
      {task.state === "leased" && <HolderCard queue={queue} task={task.task} />}
      {failures.length > 0 && (
        <Card title="Failures" note="newest first">
          <ul class="errors">
            {failures.toReversed().map((failure) => (
              <li>
                <small>
                  Delivery {failure.delivery}, <Time ms={failure.atMs} />
                </small>
                <p>{failure.reason || "No reason was given."}</p>
                <StackTrace stack={failure.stack} isOpen={failure === lastTraced} />
              </li>
            ))}
          </ul>
        </Card>
      )}
      {task.metadata !== undefined && (
        <Card title="Metadata">
          <TextBlock label="Metadata" text={task.metadata} />
        </Card>
      )}
      {progress !== undefined && (
        <Card title="Progress">
          <TextBlock label="Progress" text={progress} />
        </Card>
      )}
      {result !== undefined && (
        <Card title="Result">
          <BytesBlock label="Result" base64={result} />
        </Card>
      )}
      {payload !== undefined && (
        <Card title="Payload">
          <BytesBlock label="Payload" base64={payload} />
        </Card>
      )}
    </>
  );
}
