/** Action buttons for a queue, for all its tasks in one state, and for a single task. */
import type { TaskState } from "../../src/protocol/results/queue-results.ts";
import { href } from "../address.ts";
import { deadCount } from "../attention.ts";
import { Action } from "../parts/action.tsx";
import {
  choiceField,
  durationField,
  priorityField,
  textField,
  wordField,
} from "../parts/fields.ts";
import { counted } from "../text.ts";
import { base64Of } from "../values.ts";
import { type Answer, call } from "../verbs.ts";
import { RetryAll } from "./queue-health.tsx";
import { ReviveAll } from "./revive-actions.tsx";
import { profileFields } from "./task-profile.ts";

type Stats = Answer<"queue.stats">;

export function QueueActions({ stats: { queue, paused, health } }: { stats: Stats }) {
  const fields = {
    text: textField("Payload", { multiline: true, hint: "Text or JSON, stored as you type it." }),
    priority: priorityField("Priority", { hint: "Only queues with priorities use it." }),
    delayMs: durationField("Delay", { hint: "For example 30s or 2h." }),
    key: wordField("Key", { hint: "Your id for the task, unique until it ends." }),
    ifExists: choiceField("If the key exists", ["keep", "replace"], {
      hint: "What happens to the task that has it.",
    }),
    ...profileFields,
  };
  return (
    <>
      {health && <RetryAll queue={queue} health={health} />}
      <Action
        ask={{ title: `Push a task to ${queue}`, fields, submit: "Push" }}
        run={async ({ text, ifExists, ...options }) => {
          const { task, duplicate } = await call("queue.push", {
            queue,
            payload: base64Of(text),
            ...options,
            ifExists: options.key === undefined ? undefined : ifExists,
          });
          return duplicate
            ? `Nothing was pushed: task ${task} has this key.`
            : `Pushed task ${task}.`;
        }}
      >
        Push a task
      </Action>
      <Action
        run={async () => {
          await call(paused ? "queue.resume" : "queue.pause", { queue });
          return paused
            ? `Resumed ${queue}.`
            : `Paused ${queue}. Workers finish the tasks that they have begun.`;
        }}
      >
        {paused ? "Resume" : "Pause"}
      </Action>
    </>
  );
}

export function StateActions({ stats, state }: { stats: Stats; state: TaskState }) {
  const { queue } = stats;
  const isDead = state === "dead";
  const purgeable = isDead ? stats.dead : stats.waiting + stats.delayed;
  const purged = isDead
    ? `the ${counted(stats.dead, "dead task")} of ${queue}`
    : `${counted(stats.waiting, "waiting task")} and ${counted(stats.delayed, "delayed task")} of ${queue}`;
  return (
    <div class="actions">
      {isDead && deadCount(stats) > 0 && <ReviveAll queue={queue} count={deadCount(stats)} />}
      {state !== "leased" && purgeable > 0 && (
        <Action
          destructive
          ask={{
            title: "Purge tasks?",
            text: `This deletes ${purged}, and any that arrive before you confirm. It cannot be undone.${isDead && stats.deadLetters ? " Tasks in its dead-letter queue stay." : ""}`,
            submit: `Purge ${counted(purgeable, "task")}`,
          }}
          run={async () => {
            const { count } = await call("queue.purge", {
              queue,
              state: isDead ? "dead" : "waiting",
            });
            return `Purged ${counted(count, "task")}.`;
          }}
        >
          Purge
        </Action>
      )}
    </div>
  );
}

export function PurgeDone({ stats: { queue, done } }: { stats: Stats }) {
  const tasks = done === undefined ? "" : `the ${counted(done, "done task")} and `;
  return (
    <div class="actions">
      <Action
        destructive
        ask={{
          title: "Purge done tasks and history?",
          text: `This deletes ${tasks}all results and events of ${queue}, even results that nobody has read yet. It cannot be undone.`,
          submit: "Purge done tasks and history",
        }}
        run={async () => {
          const { count } = await call("queue.purge", { queue, state: "done" });
          return `Purged ${counted(count, "done task")} and the history.`;
        }}
      >
        Purge
      </Action>
    </div>
  );
}

export function DeleteQueue({
  stats: { queue, waiting, delayed, leased, dead, done = 0 },
}: {
  stats: Stats;
}) {
  const tasks = counted(waiting + delayed + leased + dead + done, "task");
  return (
    <Action
      destructive
      ask={{
        title: `Delete the queue ${queue}?`,
        text: `This deletes the queue with its ${tasks}. It cannot be undone.`,
        submit: `Delete the queue and ${tasks}`,
      }}
      run={async () => {
        await call("queue.delete", { queue });
        location.assign(href(["queues"]));
        return `Deleted the queue ${queue}.`;
      }}
    >
      Delete the queue
    </Action>
  );
}

interface TaskProps {
  readonly queue: string;
  readonly task: { readonly task: number; readonly state: TaskState };
}

export function TaskActions({ queue, task: { task, state } }: TaskProps) {
  const fields = {
    to: wordField("To queue", {
      hint: "Leave empty to stay in this queue.",
    }),
    priority: priorityField("Priority", { hint: "Leave empty to keep the priority." }),
    delayMs: durationField("Delay", { hint: "Counted from now; 0 ends a delay." }),
  };
  const stopped = state === "leased" ? ", and tells its worker to stop" : "";
  return (
    <div class="actions">
      {state === "dead" && (
        <Action
          label={`Revive task ${task}`}
          run={async () => {
            const { count } = await call("queue.revive", { queue, task });
            return count === 0 ? `Task ${task} is no longer dead.` : `Revived task ${task}.`;
          }}
        >
          Revive
        </Action>
      )}
      {state !== "leased" && (
        <Action
          label={`Move task ${task}`}
          ask={{ title: `Move task ${task}`, fields, submit: "Move" }}
          run={async (changes) => {
            await call("queue.move", { queue, task, ...changes });
            return `Moved task ${task}${changes.to === undefined ? "" : ` to ${changes.to}`}.`;
          }}
        >
          Move
        </Action>
      )}
      <Action
        destructive
        label={`Cancel task ${task}`}
        ask={{
          title: `Cancel task ${task}?`,
          text: `This deletes 1 task of ${queue}${stopped}. It cannot be undone.`,
          submit: "Cancel 1 task",
        }}
        run={async () => {
          const { cancelled } = await call("queue.cancel", { queue, task });
          return cancelled ? `Cancelled task ${task}.` : `Task ${task} had already ended.`;
        }}
      >
        Cancel
      </Action>
    </div>
  );
}
