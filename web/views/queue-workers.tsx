/** The workers of one queue at all nodes, and what the list cannot show. */
import type { QueueWorker, QueueWorkers } from "../../src/protocol/overview.ts";
import { queryText } from "../address.ts";
import { sendForJson } from "../http.ts";
import { useNowMs } from "../node-context.ts";
import { Badge, Empty, Loaded } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { Time } from "../parts/value.tsx";
import { usePolled } from "../polling.ts";
import { countText, counted, spanText } from "../text.ts";

const viaTexts: Readonly<Record<QueueWorker["via"], string>> = {
  resp: "RESP",
  http: "HTTP stream",
  embedded: "in the node's process",
  handler: "HTTP handler",
  detached: "waiting pops, over HTTP or detached",
};

const columns: readonly Column<QueueWorker>[] = [
  {
    title: "Worker",
    class: "name",
    cell: ({ name, client, process, lateSinceMs }) => (
      <>
        {name ?? client ?? process ?? <span class="quiet">unnamed</span>}
        <Stuck sinceMs={lateSinceMs} />
      </>
    ),
  },
  {
    title: "Connection",
    cell: (row) =>
      `${connectionText(row)}${row.waits > 1 ? ` · ${counted(row.waits, "worker")}` : ""}`,
  },
  { title: "Node", cell: ({ node }) => node },
  { title: "Since", class: "number minor", cell: ({ sinceMs }) => <Time ms={sinceMs} /> },
  {
    title: "Holds",
    class: "number",
    cell: ({ held }) => (held === undefined ? "unknown" : countText(held)),
  },
];

export function Workers({ queue }: { queue: string }) {
  const polled = usePolled((signal) => loadWorkers(queue, signal), [queue]);
  return <Loaded polled={polled}>{(list) => <List {...list} />}</Loaded>;
}

/** Marks a worker that has missed a renewal or a timeout, and has not responded since. */
export function Stuck({ sinceMs }: { sinceMs: number | undefined }) {
  const nowMs = useNowMs();
  if (sinceMs === undefined) return null;
  return (
    <>
      {" "}
      <Badge tone="bad">stuck: no response for {spanText(Math.max(0, nowMs - sinceMs))}</Badge>
    </>
  );
}

export function loadWorkers(queue: string, signal: AbortSignal): Promise<QueueWorkers> {
  return sendForJson(`v1/queue-workers${queryText({ queue, wait: false })}`, { signal });
}

/** Leaves out the client or the process if it stands in for the worker's name. */
export function connectionText(
  worker: Omit<QueueWorker, "name"> & { readonly name?: string | undefined },
): string {
  const { via, address, name, client, process } = worker;
  const parts = [(name ?? client) && process, viaTexts[via], address, name && client];
  return parts.filter(Boolean).join(" · ");
}

function List({ workers, unlistedCount, otherHeld = 0, unreportedNodes }: QueueWorkers) {
  return (
    <>
      {workers.length > 0 && (
        <Table
          label="Workers"
          rows={workers}
          keyOf={(row) => workers.indexOf(row)}
          columns={columns}
        />
      )}
      {workers.length === 0 && unreportedNodes.length === 0 && (
        <Empty>
          No worker is connected. A client appears here while it waits for a task or holds one.
        </Empty>
      )}
      {unreportedNodes.length > 0 && (
        <p class="quiet">
          Waiting for the workers at {unreportedNodes.join(", ")}. A node reports them within a few
          seconds, unless it is down.
        </p>
      )}
      {unlistedCount > 0 && <p class="quiet">The list omits {counted(unlistedCount, "worker")}.</p>}
      {otherHeld > 0 && (
        <p class="quiet">
          The holder of {counted(otherHeld, "leased task")} is unknown. For example, a pop over HTTP
          leaves no connection behind, and a worker may be reconnecting.
        </p>
      )}
    </>
  );
}
