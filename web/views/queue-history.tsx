/** The events of a queue's tasks, newest first. */
import { href } from "../address.ts";
import { Empty, Loaded } from "../parts/layout.tsx";
import { type Column, Pager, Table, rowsPerPage } from "../parts/table.tsx";
import { BytesLine, State, Time } from "../parts/value.tsx";
import { usePolled } from "../polling.ts";
import { previewBytes } from "../values.ts";
import { type Answer, call } from "../verbs.ts";

type Stats = Answer<"queue.stats">;
type QueueEvent = Answer<"queue.events">["events"][number];

export function History({
  stats: { queue, keepMs },
  before,
}: {
  stats: Stats;
  before: number | undefined;
}) {
  if (keepMs !== undefined) return <Events queue={queue} before={before} />;
  return (
    <Empty>
      This queue keeps no events. To see results and failures here, set “Keep history” in the{" "}
      <a href={href(["queues", queue], { state: "settings" })}>settings</a>.
    </Empty>
  );
}

/**
 * Events have consecutive numbers, so a page is a range. An `empty` event is not shown. It follows
 * the end of a task, so twice a page's range fills the page and shows whether there is another.
 */
async function loadPage(queue: string, before: number | undefined, signal: AbortSignal) {
  const newest = (await call("queue.events", { queue }, signal)).last;
  const end = Math.min(before ?? newest, newest);
  const found: QueueEvent[] = [];
  // Large events take several responses.
  for (let after = Math.max(0, end - 2 * (rowsPerPage + 1)); after < end;) {
    const { events, last } = await call(
      "queue.events",
      { queue, after, count: end - after, previewBytes },
      signal,
    );
    found.push(...events.filter(({ event, type }) => event <= end && type !== "empty"));
    after = events.length === 0 ? end : last;
  }
  found.reverse();
  return { events: found.slice(0, rowsPerPage), older: found[rowsPerPage]?.event };
}

function Events({ queue, before }: { queue: string; before: number | undefined }) {
  const polled = usePolled((signal) => loadPage(queue, before, signal), [queue, before]);
  const to = (page: { before?: number }) => href(["queues", queue], { state: "history", ...page });
  return (
    <Loaded polled={polled}>
      {({ events, older }) => (
        <>
          {events.length === 0 ? (
            <Empty>
              No events are kept. Results and failures appear here as workers report them.
            </Empty>
          ) : (
            <Table
              label="Events"
              rows={events}
              keyOf={({ event }) => event}
              columns={eventColumns(queue)}
            />
          )}
          <Pager
            links={{
              Newest: before !== undefined && to({}),
              Older: older !== undefined && to({ before: older }),
            }}
          />
        </>
      )}
    </Loaded>
  );
}

function eventColumns(queue: string): Column<QueueEvent>[] {
  return [
    {
      title: "Task",
      class: "short",
      cell: ({ task }) => <a href={href(["queues", queue, task])}>{task}</a>,
    },
    { title: "Event", cell: ({ type }) => <State state={type} /> },
    {
      title: "Result or reason",
      class: "fill",
      cell: ({ result, resultBytes, reason, progress, to, key, name }) => (
        <>
          {name !== undefined && <span class="line task-name">{name}</span>}
          {result === undefined ? (
            <span class="line">{reason ?? progress ?? (to && `to ${to}`)}</span>
          ) : (
            <BytesLine base64={result} wholeBytes={resultBytes} />
          )}
          {key !== undefined && <small class="line">Key: {key}</small>}
        </>
      ),
    },
    { title: "When", class: "number minor", cell: ({ atMs }) => <Time ms={atMs} /> },
  ];
}
