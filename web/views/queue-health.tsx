/** Whether one queue is late, failing or slow, and the button that retries its tasks. */
import { drainText, percentilesText, troubleOf } from "../../src/protocol/health-text.ts";
import type { QueueHealth } from "../../src/protocol/results/queue-results.ts";
import { href } from "../address.ts";
import { Action } from "../parts/action.tsx";
import { Card, Facts, Notice } from "../parts/layout.tsx";
import { countText, counted, spanText } from "../text.ts";
import { call } from "../verbs.ts";

interface Props {
  readonly queue: string;
  readonly health: QueueHealth;
}

export function Health({ queue, health }: Props) {
  const { oldestWaitMs, recent, retrying, planned, wait, run, error } = health;
  const { done, failed, dead } = recent;
  return (
    <>
      <TroubleNotice queue={queue} health={health} />
      <Card>
        <Facts
          facts={[
            ["Oldest wait", oldestWaitMs === 0 ? "none" : spanText(oldestWaitMs)],
            ["Backlog", drainText(health)],
            ["Wait p50 / p95", wait && percentilesText(wait)],
            ["Run p50 / p95", run && percentilesText(run)],
            [
              "Last 5 minutes",
              `${countText(done)} done, ${countText(failed)} failed, ${countText(dead)} dead`,
              "double",
            ],
            [
              "Delayed",
              retrying + planned === 0
                ? undefined
                : `${countText(retrying)} for a retry, ${countText(planned)} planned`,
              "double",
            ],
            [
              "Most common error",
              error && <a href={taskHref(queue, error.task)}>{error.reason}</a>,
              "whole",
            ],
          ]}
        />
      </Card>
    </>
  );
}

const taskHref = (queue: string, task: number): string => href(["queues", queue, String(task)]);

function TroubleNotice({ queue, health }: Props) {
  const trouble = troubleOf(health);
  if (trouble === undefined) return null;
  const { cause, text, advice } = trouble;
  const task = health.blockedBy ?? (cause === "hung" ? health.longest?.task : undefined);
  // An alert would be read aloud again whenever its times change.
  return (
    <Notice mild>
      This queue {text}. {advice}{" "}
      {task !== undefined && <a href={taskHref(queue, task)}>Show task {task}</a>}
    </Notice>
  );
}

export function RetryAll({ queue, health: { retrying } }: Props) {
  if (retrying === 0) return null;
  return (
    <Action
      ask={{
        title: "Retry all now?",
        text: `This ends the back-off of ${counted(retrying, "task")} in ${queue}. Each uses an attempt, so fix the cause first. Planned tasks keep their times.`,
        submit: `Retry ${counted(retrying, "task")}`,
      }}
      run={async () => `Retrying ${counted((await call("queue.retry", { queue })).count, "task")}.`}
    >
      Retry all now
    </Action>
  );
}
