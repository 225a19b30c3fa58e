/** Who holds a leased task, and for how long. */
import type { QueueWorker } from "../../src/protocol/overview.ts";
import { useNowMs } from "../node-context.ts";
import { Card, Facts } from "../parts/layout.tsx";
import { usePolled } from "../polling.ts";
import type { ListedTask } from "../task-pages.ts";
import { spanText, timeText } from "../text.ts";
import { call } from "../verbs.ts";
import { connectionText, loadWorkers, Stuck } from "./queue-workers.tsx";

export const withoutConnection: Readonly<Record<string, string>> = {
  detached: "no connection: popped over HTTP, or detached",
  reserved: "reserved until its worker reconnects",
};

/** The nodes report their workers only while someone asks, so ask only for leased tasks. */
export function useConnections(queue: string, isWanted: boolean): readonly QueueWorker[] {
  const load = async (signal: AbortSignal) =>
    isWanted ? (await loadWorkers(queue, signal)).workers : [];
  return usePolled(load, [queue, isWanted]).value ?? [];
}

export function HolderLines(props: { task: ListedTask; connections: readonly QueueWorker[] }) {
  const {
    name = "an unnamed worker",
    place,
    held,
    stuck,
  } = useHolder(props.task, props.connections);
  return (
    <>
      <small class="holder">
        Held{" "}
        {held && (
          <>
            for <b>{held}</b>{" "}
          </>
        )}
        by <b>{name}</b>
        {stuck}
      </small>
      <small class="line" title={place}>
        {place}
      </small>
    </>
  );
}

export function HolderCard({ queue, task }: { queue: string; task: number }) {
  const request = {
    queue,
    state: "leased",
    after: task - 1,
    count: 1,
    previewBytes: 1,
    holders: true,
  } as const;
  const { value } = usePolled((signal) => call("queue.peek", request, signal), [queue, task]);
  const leased = value?.tasks.find((each) => each.task === task);
  const {
    name = "unnamed",
    place,
    held,
    stuck,
  } = useHolder(leased ?? {}, useConnections(queue, true));
  if (leased === undefined) return null;
  return (
    <Card title="Holder">
      <Facts
        facts={[
          [
            "Worker",
            <>
              {name}
              {stuck}
            </>,
          ],
          ["Held for", held],
          ["Connection", place, "double"],
        ]}
      />
    </Card>
  );
}

function useHolder(task: Partial<ListedTask>, connections: readonly QueueWorker[]) {
  const nowMs = useNowMs();
  const { holder = "", worker, leasedAtMs, startedAtMs } = task;
  const unconnected = withoutConnection[holder];
  const connection = unconnected ? undefined : connections.find((each) => each.holder === holder);
  const sinceMs = leasedAtMs ?? startedAtMs;
  // A lease in data of version 0.6.0 has no name, so any worker of its connection may hold it.
  const name = leasedAtMs === undefined ? connection?.name : worker;
  const place = connection && `${connectionText({ ...connection, name })} · at ${connection.node}`;
  return {
    name: name ?? connection?.client ?? connection?.process,
    place: unconnected ?? place ?? "its node has not reported the connection",
    stuck: <Stuck sinceMs={connection?.lateSinceMs} />,
    held: sinceMs && (
      <time title={timeText(sinceMs)}>{spanText(Math.max(0, nowMs - sinceMs))}</time>
    ),
  };
}
