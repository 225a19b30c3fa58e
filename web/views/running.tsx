/** The running tasks of all queues, longest first, with their workers. */
import type { RunningTask, RunningTasks } from "../../src/protocol/overview.ts";
import { href, queryText } from "../address.ts";
import { sendForJson } from "../http.ts";
import { Card, Empty, Loaded, Notice, Title } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { usePolled } from "../polling.ts";
import { countText, counted, spanText } from "../text.ts";
import { Stuck } from "./queue-workers.tsx";
import { withoutConnection } from "./task-holder.tsx";

const columns: readonly Column<RunningTask>[] = [
  {
    title: "Task",
    class: "name",
    cell: ({ queue, task, name }) => (
      <>
        <a href={href(["queues", queue])}>{queue}</a>{" "}
        <a href={href(["queues", queue, String(task)])}>{task}</a>
        {name !== undefined && <small class="line">{name}</small>}
      </>
    ),
  },
  { title: "Running for", class: "number", cell: ({ runMs }) => spanText(runMs) },
  {
    title: "Worker",
    class: "name",
    cell: (task) => (
      <>
        {workerText(task)}
        <Stuck sinceMs={task.lateSinceMs} />
      </>
    ),
  },
  { title: "Node", class: "minor", cell: ({ node }) => node },
  { title: "Delivery", class: "number minor", cell: ({ deliveries }) => countText(deliveries) },
];

export function Running() {
  const path = `v1/running-tasks${queryText({ wait: false })}`;
  const polled = usePolled((signal) => sendForJson<RunningTasks>(path, { signal }), []);
  return (
    <>
      <Title>Running</Title>
      <Loaded polled={polled}>
        {({ tasks, total, incomplete }) => (
          <Card>
            {incomplete && (
              <Notice mild>A partition is not responding, so some tasks are missing.</Notice>
            )}
            {tasks.length === 0 ? (
              <Empty>No task is running. A task appears here while a worker holds it.</Empty>
            ) : (
              <Table
                label="Running tasks"
                rows={tasks}
                keyOf={({ queue, task }) => `${queue} ${task}`}
                columns={columns}
              />
            )}
            {total > tasks.length && (
              <p class="quiet">The list omits {counted(total - tasks.length, "newer task")}.</p>
            )}
          </Card>
        )}
      </Loaded>
    </>
  );
}

function workerText({ worker, client, process, address, holder, via }: RunningTask): string {
  if (via === "handler") return "HTTP handler";
  const known = [worker ?? client, process ?? address ?? withoutConnection[holder]].filter(Boolean);
  return known.join(" · ") || "its node has not reported the connection";
}
