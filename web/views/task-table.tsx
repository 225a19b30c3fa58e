/** A page of tasks, in which the dead ones can be selected. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { href } from "../address.ts";
import { useRole } from "../node-context.ts";
import { Badge } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { BytesLine, State, Time } from "../parts/value.tsx";
import type { ListedTask, TaskQuery } from "../task-pages.ts";
import type { Answer } from "../verbs.ts";
import { TaskActions } from "./queue-actions.tsx";
import { ReviveSelected } from "./revive-actions.tsx";
import { HolderLines, useConnections } from "./task-holder.tsx";

interface TableProps {
  readonly stats: Answer<"queue.stats">;
  readonly state: TaskQuery["state"];
  readonly tasks: readonly ListedTask[];
  /** Further actions for dead tasks. */
  readonly children?: ComponentChildren;
}

export function TaskTable({ stats, state, tasks, children }: TableProps) {
  const { queue } = stats;
  // A task stays selected when newer ones push it off the page.
  const [selected, select] = useState<readonly number[]>([]);
  const deselect = (task: number) => select((before) => before.filter((each) => each !== task));
  const mayWrite = useRole("write");
  const connections = useConnections(
    queue,
    tasks.some((row) => row.state === "leased"),
  );
  const selectable = tasks
    .filter((row) => mayWrite && row.state === "dead")
    .map(({ task }) => task);
  const isAll = selectable.every((task) => selected.includes(task));
  const first: Column<ListedTask> = {
    title: "Task",
    class: "short",
    cell: ({ task, state: own }) => (
      <>
        {selectable.includes(task) && (
          <input
            type="checkbox"
            class="tick"
            aria-label={`Select task ${task}`}
            checked={selected.includes(task)}
            onChange={() =>
              selected.includes(task) ? deselect(task) : select([...selected, task])
            }
          />
        )}
        <a href={href(["queues", queue, task])}>{task}</a>
        {state === "any" && (
          <div>
            <State state={own} />
          </div>
        )}
      </>
    ),
  };
  const summary: Column<ListedTask> = {
    title: "Payload",
    class: "fill",
    cell: (row) => (
      <>
        <Summary queue={queue} task={row} />
        {row.state === "leased" && <HolderLines task={row} connections={connections} />}
      </>
    ),
  };
  return (
    <>
      {selectable.length > 0 && (
        <div class="row selection">
          <label>
            <input
              type="checkbox"
              class="tick"
              checked={isAll}
              onChange={() => select(isAll ? [] : selectable)}
            />
            Select the dead tasks on this page
          </label>
          <ReviveSelected queue={queue} tasks={selected} deselect={deselect} />
          {children}
          {selected.length > 0 && <span class="quiet">{selected.length} selected</span>}
        </div>
      )}
      <Table
        label="Tasks"
        rows={tasks}
        keyOf={({ task }) => task}
        columns={[first, summary, ...columnsOf(stats, state, mayWrite)]}
      />
    </>
  );
}

function columnsOf(
  { queue, implementation }: TableProps["stats"],
  state: TableProps["state"],
  mayWrite: boolean,
): (Column<ListedTask> | false)[] {
  return [
    implementation !== "fifo" && {
      title: "Priority",
      class: "number minor",
      cell: (row) => row.priority,
    },
    {
      title: "Deliveries",
      class: "number minor",
      cell: ({ deliveries, maxDeliveries, losses }) => (
        <>
          {maxDeliveries ? `${deliveries} of ${maxDeliveries}` : deliveries}
          {losses && <small class="line">{losses === 1 ? "1 loss" : `${losses} losses`}</small>}
        </>
      ),
    },
    { title: "Pushed", class: "number minor", cell: (row) => <Time ms={row.pushedAtMs} /> },
    (state === "delayed" || state === "leased") && {
      title: state === "delayed" ? "Due" : "Lease ends",
      class: "number minor",
      cell: (row) => <Time ms={row.dueAtMs} />,
    },
    (state === "done" || state === "dead") && {
      title: state === "done" ? "Ended" : "Died",
      class: state === "done" ? "number" : "number minor",
      cell: (row) => <Time ms={row.endedAtMs} />,
    },
    state !== "done" &&
      mayWrite && {
        title: "Actions",
        class: "buttons",
        cell: ({ task, state: own }) =>
          own !== "done" && <TaskActions queue={queue} task={{ task, state: own }} />,
      },
  ];
}

function Summary({ queue, task }: { queue: string; task: ListedTask }) {
  const { name, key, failures, progress, result, waitsFor } = task;
  const isDone = task.state === "done";
  return (
    <>
      {name !== undefined && <span class="line task-name">{name}</span>}
      {task.payload === undefined ? (
        <span class="line bad" title={task.damaged}>
          The value is damaged.
        </span>
      ) : (
        <BytesLine base64={task.payload} wholeBytes={task.payloadBytes} />
      )}
      {key !== undefined && <small class="line">Key: {key}</small>}
      {waitsFor !== undefined && (
        <small class="line">
          Waits for <a href={href(["queues", queue, waitsFor])}>task {waitsFor}</a>
        </small>
      )}
      {failures &&
        (isDone ? (
          <small class="line">Failed earlier: {failures.at(-1)?.reason}</small>
        ) : (
          <span class="line bad">{failures.at(-1)?.reason}</span>
        ))}
      {task.awaitsOnDead && <Badge tone="mild">awaits onDead</Badge>}
      {progress !== undefined && !isDone && <small class="line">Progress: {progress}</small>}
      {result !== undefined && (
        <small class="line">
          Result: <BytesLine base64={result} wholeBytes={task.resultBytes} />
        </small>
      )}
    </>
  );
}
