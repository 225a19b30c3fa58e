/** The groups of one queue that have the most waiting tasks. */
import type { QueueGroups } from "../../src/protocol/overview.ts";
import { href, queryText } from "../address.ts";
import { sendForJson } from "../http.ts";
import { Empty, Loaded, Notice } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { usePolled } from "../polling.ts";
import { countText, counted } from "../text.ts";
import type { Answer } from "../verbs.ts";

type Stats = Answer<"queue.stats">;

export function Groups({ stats }: { stats: Stats }) {
  const { queue } = stats;
  const polled = usePolled(
    (signal) => sendForJson<QueueGroups>(`v1/queue-groups${queryText({ queue })}`, { signal }),
    [queue],
  );
  return <Loaded polled={polled}>{(list) => <List stats={stats} {...list} />}</Loaded>;
}

function List({ stats, total, groups, incomplete }: QueueGroups & { stats: Stats }) {
  if (incomplete) return <Notice mild>The node that holds this queue is not responding.</Notice>;
  if (groups.length === 0)
    return <Empty>No group has a waiting or leased task. A push can name its task's group.</Empty>;
  const { queue, groupConcurrency } = stats;
  const columns: readonly Column<(typeof groups)[number]>[] = [
    {
      title: "Group",
      class: "name",
      cell: ({ group }) => <a href={href(["queues", queue], { match: group })}>{group}</a>,
    },
    { title: "Waiting", class: "number", cell: ({ waiting }) => countText(waiting) },
    {
      title: "Leased",
      class: "number",
      cell: ({ leased }) => `${countText(leased)} of ${countText(groupConcurrency ?? 1)}`,
    },
  ];
  return (
    <>
      <Table label="Groups" rows={groups} keyOf={({ group }) => group} columns={columns} />
      {total > groups.length && (
        <p class="quiet">
          The list omits {counted(total - groups.length, "group")} with no more waiting tasks than
          these.
        </p>
      )}
    </>
  );
}
