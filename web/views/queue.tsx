/** One queue: its tasks by state, its groups, events, charts and workers, and its settings. */
import { type Address, href, oneOf, wholeNumberOf } from "../address.ts";
import { deadCount } from "../attention.ts";
import { Badge, Card, Empty, Loaded, Missing, Tabs, Title } from "../parts/layout.tsx";
import { Pager } from "../parts/table.tsx";
import { Find } from "../parts/search.tsx";
import { usePolled } from "../polling.ts";
import { type ListedTask, loadInOrder, loadNewest } from "../task-pages.ts";
import { capitalized } from "../text.ts";
import { type Answer, call } from "../verbs.ts";
import { ChangedSettings } from "./declared.tsx";
import { HandlerNotice } from "./handler-notice.tsx";
import { PurgeDone, QueueActions, StateActions } from "./queue-actions.tsx";
import { QueueCharts } from "./queue-charts.tsx";
import { Groups } from "./queue-groups.tsx";
import { Health } from "./queue-health.tsx";
import { History } from "./queue-history.tsx";
import { QueueSettings } from "./queue-settings.tsx";
import { Workers } from "./queue-workers.tsx";
import { TaskSearch } from "./task-search.tsx";
import { TaskTable } from "./task-table.tsx";

type Stats = Answer<"queue.stats">;
type State = ListedTask["state"];
type Tab = (typeof allTabs)[number];

const allTabs = [
  "waiting",
  "delayed",
  "leased",
  "dead",
  "done",
  "groups",
  "history",
  "activity",
  "workers",
  "settings",
] as const;

const emptyTexts: Readonly<Record<State, string>> = {
  waiting: "No task is waiting. A pushed task appears here until a worker takes it.",
  delayed: "No task is delayed. A task appears here while it waits for its time or for a retry.",
  leased: "No worker holds a task. A task appears here while a worker runs it.",
  dead: "No task is dead. A task appears here when its last delivery has failed.",
  done: "No task is done. A task appears here when a worker has finished it.",
};

export function Queue({ queue, query }: { queue: string; query: Address["query"] }) {
  const polled = usePolled(
    (signal) => call("queue.stats", { queue, health: true }, signal),
    [queue],
  );
  const stats = polled.value;
  const hasGroups = (stats?.groups ?? stats?.groupConcurrency) !== undefined;
  const tabs = allTabs.filter((each) => each !== "groups" || hasGroups || query["state"] === each);
  const tab = oneOf(tabs, query["state"]) ?? "waiting";
  const searchesAll = Boolean(query["match"]) && tab !== "dead";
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
      <ChangedSettings type="queue" name={queue} />
      {stats?.health && <Health queue={queue} health={stats.health} />}
      <Loaded polled={polled} missing={<Missing>There is no such queue.</Missing>}>
        {(loaded) => (
          <Card>
            <Tabs
              label="States"
              tabs={tabs.map((state) => ({
                title: capitalized(state),
                href: href(["queues", queue], { state }),
                isCurrent: state === tab && !searchesAll,
                count: countOf(loaded, state),
              }))}
            />
            {tab === "groups" && <Groups stats={loaded} />}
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

const isState = (tab: string): tab is State => tab in emptyTexts;

function countOf(stats: Stats, tab: Tab): number | undefined {
  if (tab === "groups") return stats.groups ?? 0;
  if (!isState(tab)) return undefined;
  if (tab === "done") return stats.done ?? (stats.keepValues ? 0 : undefined);
  return tab === "dead" ? deadCount(stats) : stats[tab];
}

/** A search covers all states, except in the tab of the dead tasks. */
function Tasks({ stats, state, query }: { stats: Stats; state: State; query: Address["query"] }) {
  const { queue } = stats;
  const match = query["match"] || undefined;
  const after = wholeNumberOf(query["after"]);
  const scope = state === "dead" ? state : undefined;
  const key = JSON.stringify([state, match, after]);
  return (
    <>
      <div class="row toolbar">
        <Find
          label={`Find ${scope ? "dead tasks" : "any task"}: text, key, number`}
          value={match}
          hrefOf={(text) => href(["queues", queue], { state: scope, match: text })}
        />
        {match === undefined && state !== "done" && <StateActions stats={stats} state={state} />}
        {match === undefined && state === "done" && <PurgeDone stats={stats} />}
      </div>
      {match === undefined ? (
        <TaskList key={key} stats={stats} state={state} after={after} />
      ) : (
        <TaskSearch
          key={key}
          stats={stats}
          query={{ queue, state: scope ?? "any", match, after }}
        />
      )}
    </>
  );
}

function TaskList({
  stats,
  state,
  after,
}: {
  stats: Stats;
  state: State;
  after: number | undefined;
}) {
  const { queue } = stats;
  const isNewest = state === "dead" || state === "done";
  const load = isNewest ? loadNewest : loadInOrder;
  const polled = usePolled(
    (signal) => load({ queue, state, after }, signal),
    [queue, state, after, isNewest],
  );
  const to = (page: { after?: number }) => href(["queues", queue], { state, ...page });
  const empty =
    state === "done" && !stats.keepValues ? (
      <>
        This queue forgets a payload when its task is done. To find done tasks here, set “Keep done
        tasks” in the <a href={href(["queues", queue], { state: "settings" })}>settings</a>.
      </>
    ) : (
      emptyTexts[state]
    );
  return (
    <Loaded polled={polled}>
      {({ tasks, next }) => (
        <>
          {tasks.length === 0 ? (
            <Empty>{after === undefined ? empty : "There are no further tasks."}</Empty>
          ) : (
            <TaskTable stats={stats} state={state} tasks={tasks} />
          )}
          <Pager
            note={isNewest ? "newest first" : undefined}
            links={{
              First: after !== undefined && to({}),
              Next: next !== undefined && to({ after: next }),
            }}
          />
        </>
      )}
    </Loaded>
  );
}
