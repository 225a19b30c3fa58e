/** The list of queues. The node searches and sorts, so the page stays fast with many queues. */
import { sizeText } from "../../src/base/size.ts";
import { drainText } from "../../src/protocol/health-text.ts";
import {
  type FoundQueues,
  type QueueSearch,
  queueFilters,
  queueSorts,
} from "../../src/protocol/overview.ts";
import { type Address, href, oneOf, queryText, wholeNumberOf } from "../address.ts";
import { deadCount } from "../attention.ts";
import { sendForJson } from "../http.ts";
import { Action } from "../parts/action.tsx";
import { choiceField, textField } from "../parts/fields.ts";
import { Badge, Card, Empty, Loaded, Notice, Tabs, Title } from "../parts/layout.tsx";
import { Filter } from "../parts/search.tsx";
import { type Column, CountLink, Pager, Table, rowsPerPage } from "../parts/table.tsx";
import { usePolled } from "../polling.ts";
import { capitalized, countText, counted, spanText } from "../text.ts";
import { call } from "../verbs.ts";
import { Queue } from "./queue.tsx";
import { Task } from "./task.tsx";

type Found = FoundQueues["queues"][number];

const filterTitles = {
  troubled: "Late or failing",
  dead: "With dead tasks",
  unattended: "Without workers",
  paused: "Paused",
};

export function Queues({ path: [queue, task], query }: Address) {
  if (queue === undefined) return <QueueList query={query} />;
  return task === undefined ? (
    <Queue queue={queue} query={query} />
  ) : (
    <Task queue={queue} task={task} />
  );
}

export function searchQueues(search: QueueSearch, signal: AbortSignal): Promise<FoundQueues> {
  return sendForJson(`v1/queue-search${queryText({ ...search })}`, { signal });
}

function QueueList({ query }: Pick<Address, "query">) {
  const search: QueueSearch = {
    match: query["match"],
    only: oneOf(queueFilters, query["only"]),
    sort: oneOf(queueSorts, query["sort"]),
    reverse: query["reverse"] === "true" || undefined,
    offset: wholeNumberOf(query["offset"]),
  };
  const polled = usePolled(
    (signal) => searchQueues({ ...search, count: rowsPerPage }, signal),
    [search],
  );
  const to = (changes: QueueSearch): string =>
    href(["queues"], { ...search, offset: undefined, ...changes });
  const { offset = 0 } = search;
  return (
    <>
      <Title actions={<CreateQueue />}>Queues</Title>
      <Card>
        <Tabs
          label="Filters"
          tabs={[undefined, ...queueFilters].map((only) => ({
            title: only === undefined ? "All" : filterTitles[only],
            href: to({ only }),
            isCurrent: only === search.only,
          }))}
        />
        <div class="row">
          <Filter
            label="Search by name"
            value={search.match ?? ""}
            hrefOf={(match) => to({ match })}
          />
        </div>
        <Loaded polled={polled}>
          {({ queues, total, incomplete }) => (
            <>
              {incomplete && (
                <Notice mild>A partition is not responding, so some queues are missing.</Notice>
              )}
              {queues.length === 0 ? (
                <NoQueues isFiltered={total > 0 || (search.match ?? search.only) !== undefined} />
              ) : (
                <Table
                  label="Queues"
                  rows={queues}
                  keyOf={({ queue }) => queue}
                  columns={columnsOf(search, to)}
                />
              )}
              <Pager
                note={
                  total > rowsPerPage && queues.length > 0
                    ? `${countText(offset + 1)} to ${countText(offset + queues.length)} of ${counted(total, "queue")}`
                    : undefined
                }
                links={{
                  Previous: offset > 0 && to({ offset: Math.max(0, offset - rowsPerPage) }),
                  Next: offset + rowsPerPage < total && to({ offset: offset + rowsPerPage }),
                }}
              />
            </>
          )}
        </Loaded>
      </Card>
    </>
  );
}

function NoQueues({ isFiltered }: { isFiltered: boolean }) {
  return isFiltered ? (
    <Empty>
      No queue matches. <a href={href(["queues"])}>Show all queues</a>.
    </Empty>
  ) : (
    <Empty>
      There are no queues yet. Create one here, in code, or with{" "}
      <code>truba queue create NAME</code>.
    </Empty>
  );
}

function columnsOf(search: QueueSearch, to: (changes: QueueSearch) => string): Column<Found>[] {
  const sortBy = (sort: (typeof queueSorts)[number]): NonNullable<Column<Found>["sort"]> => {
    const isCurrent = sort === (search.sort ?? "name");
    const order = (sort === "name") === !search.reverse ? "ascending" : "descending";
    const reverse = (isCurrent && !search.reverse) || undefined;
    return { href: to({ sort, reverse }), order: isCurrent ? order : undefined };
  };
  return [
    {
      title: "Queue",
      class: "name",
      sort: sortBy("name"),
      cell: ({ queue, paused, unattended, health }) => (
        <>
          <a href={href(["queues", queue])}>{queue}</a>{" "}
          {paused && <Badge tone="mild">paused</Badge>}
          {unattended && <Badge tone="mild">no worker</Badge>}
          {health?.late && !unattended && <Badge tone="mild">late</Badge>}{" "}
          {health?.failing && <Badge tone="bad">failing</Badge>}
        </>
      ),
    },
    ...(["waiting", "delayed", "leased", "dead"] as const).map((state) => ({
      title: capitalized(state),
      class: state === "delayed" ? "number minor" : "number",
      sort: sortBy(state),
      cell: (row: Found) => (
        <CountLink
          count={state === "dead" ? deadCount(row) : row[state]}
          href={href(["queues", row.queue], { state })}
          bad={state === "dead"}
        />
      ),
    })),
    {
      title: "Payloads",
      class: "number minor",
      sort: sortBy("bytes"),
      cell: ({ payloadBytes }) => sizeText(payloadBytes),
    },
    {
      title: "Oldest wait",
      class: "number minor",
      sort: sortBy("wait"),
      cell: ({ health }) => (health?.oldestWaitMs ? spanText(health.oldestWaitMs) : ""),
    },
    { title: "Backlog", class: "minor", cell: ({ health }) => health && drainText(health) },
  ];
}

function CreateQueue() {
  const fields = {
    queue: textField("Name", { required: true }),
    implementation: choiceField("Type", ["fifo", "priority"]),
  };
  return (
    <Action
      ask={{ title: "Create a queue", fields, submit: "Create" }}
      run={async (request) => {
        await call("queue.create", request);
        location.assign(href(["queues", request.queue]));
        return `Created the queue ${request.queue}.`;
      }}
    >
      Create a queue
    </Action>
  );
}
