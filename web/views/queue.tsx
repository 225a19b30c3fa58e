/** One queue: its tasks by state, its events, charts and workers, and its settings. */
import type { TaskState } from "../../src/protocol/requests.ts";
import { type Address, href, oneOf, wholeNumberOf } from "../address.ts";
import { deadCount } from "../attention.ts";
import { Badge, Card, Empty, Loaded, Missing, Tabs, Title } from "../parts/layout.tsx";
import { type Column, Pager, Table, rowsPerPage } from "../parts/table.tsx";
import { Find } from "../parts/search.tsx";
import { BytesLine, Time } from "../parts/value.tsx";
import { usePolled } from "../polling.ts";
import { capitalized } from "../text.ts";
import { type Answer, call } from "../verbs.ts";
import { HandlerNotice } from "./handler-notice.tsx";
import { QueueActions, StateActions, TaskActions } from "./queue-actions.tsx";
import { QueueCharts } from "./queue-charts.tsx";
import { History } from "./queue-history.tsx";
import { QueueSettings } from "./queue-settings.tsx";
import { Workers } from "./queue-workers.tsx";

type Stats = Answer<"queue.stats">;
type Peeked = Answer<"queue.peek">["tasks"][number];

const tabs = [
  "waiting",
  "delayed",
  "leased",
  "dead",
  "history",
  "activity",
  "workers",
  "settings",
] as const;

const emptyTexts: Readonly<Record<TaskState, string>> = {
  waiting: "No task is waiting. A pushed task appears here until a worker takes it.",
  delayed: "No task is delayed. A task appears here while it waits for its time or for a retry.",
  leased: "No worker holds a task. A task appears here while a worker runs it.",
  dead: "No task is dead. A task appears here when its last delivery has failed.",
};

export function Queue({ queue, query }: { queue: string; query: Address["query"] }) {
  const polled = usePolled((signal) => call("queue.stats", { queue }, signal), [queue]);
  const tab = oneOf(tabs, query["state"]) ?? "waiting";
  const stats = polled.value;
  return (
    <>
      <Title
        parents={[["Queues", href(["queues"])]]}
        badges={stats?.paused && <Badge tone="mild">paused</Badge>}
        actions={stats && <QueueActions stats={stats} />}
      >
        {queue}
      </Title>
      <HandlerNotice source="queue" name={queue} />
      <Loaded polled={polled} missing={<Missing>There is no such queue.</Missing>}>
        {(loaded) => (
          <Card>
            <Tabs
              label="States"
              tabs={tabs.map((state) => ({
                title: capitalized(state),
                href: href(["queues", queue], { state }),
                isCurrent: state === tab,
                count: countOf(loaded, state),
              }))}
            />
            {tab === "activity" && <QueueCharts queue={queue} />}
            {tab === "workers" && <Workers queue={queue} />}
            {tab === "settings" && <QueueSettings stats={loaded} />}
            {tab === "history" && (
              <History stats={loaded} before={wholeNumberOf(query["before"])} />
            )}
            {isState(tab) && <Tasks stats={loaded} state={tab} query={query} />}
          </Card>
        )}
      </Loaded>
    </>
  );
}

const isState = (tab: string): tab is TaskState => tab in emptyTexts;

function countOf(stats: Stats, tab: (typeof tabs)[number]): number | undefined {
  if (!isState(tab)) return undefined;
  return tab === "dead" ? deadCount(stats) : stats[tab];
}

function Tasks({
  stats,
  state,
  query,
}: {
  stats: Stats;
  state: TaskState;
  query: Address["query"];
}) {
  const { queue } = stats;
  const after = wholeNumberOf(query["after"]);
  const polled = usePolled(
    async (signal) => {
      const { tasks } = await call(
        "queue.peek",
        { queue, state, after, count: rowsPerPage },
        signal,
      );
      const last = tasks.at(-1)?.task;
      // A page of large tasks can be short without being the last, so probe for one more task.
      const probe = { queue, state, after: last, count: 1 };
      const hasNext =
        last !== undefined && (await call("queue.peek", probe, signal)).tasks.length > 0;
      return { tasks, next: hasNext ? last : undefined };
    },
    [queue, state, after],
  );
  const to = (page: { after?: number }) => href(["queues", queue], { state, ...page });
  return (
    <>
      <div class="row toolbar">
        <Find label="Task number" hrefOf={(task) => href(["queues", queue, task])} />
        <StateActions stats={stats} state={state} />
      </div>
      <Loaded polled={polled}>
        {({ tasks, next }) => (
          <>
            {tasks.length === 0 ? (
              <Empty>
                {after === undefined ? emptyTexts[state] : "There are no further tasks."}
              </Empty>
            ) : (
              <Table
                label="Tasks"
                rows={tasks}
                keyOf={({ task }) => task}
                columns={columnsOf(stats, state)}
              />
            )}
            <Pager
              links={{
                First: after !== undefined && to({}),
                Next: next !== undefined && to({ after: next }),
              }}
            />
          </>
        )}
      </Loaded>
    </>
  );
}

function columnsOf({ queue, implementation }: Stats, state: TaskState): (Column<Peeked> | false)[] {
  return [
    {
      title: "Task",
      class: "short",
      cell: ({ task }) => <a href={href(["queues", queue, task])}>{task}</a>,
    },
    {
      title: "Payload",
      class: "fill",
      cell: ({ payload, failures, progress }) => (
        <>
          <BytesLine base64={payload} />
          {failures && <span class="line bad">{failures.at(-1)?.reason}</span>}
          {progress !== undefined && <small class="line">Progress: {progress}</small>}
        </>
      ),
    },
    implementation !== "fifo" && {
      title: "Priority",
      class: "number minor",
      cell: (row) => row.priority,
    },
    { title: "Deliveries", class: "number minor", cell: (row) => row.deliveries },
    { title: "Pushed", class: "number minor", cell: (row) => <Time ms={row.pushedAtMs} /> },
    (state === "delayed" || state === "leased") && {
      title: state === "delayed" ? "Due" : "Lease ends",
      class: "number minor",
      cell: (row) => <Time ms={row.dueAtMs} />,
    },
    {
      title: "Actions",
      class: "buttons",
      cell: (row) => <TaskActions queue={queue} task={{ ...row, state }} />,
    },
  ];
}
