/** The last hour of one queue. */
import type { QueueActivity } from "../../src/protocol/overview.ts";
import { queryText } from "../address.ts";
import { sendForJson } from "../http.ts";
import { Chart, activityEveryMs } from "../parts/chart.tsx";
import { Empty, Loaded, Notice } from "../parts/layout.tsx";
import { usePolled } from "../polling.ts";

export function QueueCharts({ queue }: { queue: string }) {
  const polled = usePolled(
    (signal) => sendForJson<QueueActivity>(`v1/queue-activity${queryText({ queue })}`, { signal }),
    [queue],
    activityEveryMs,
  );
  return <Loaded polled={polled}>{(activity) => <Charts {...activity} />}</Loaded>;
}

function Charts({ timesMs, intervalMs, tasks, wait, run, incomplete }: QueueActivity) {
  if (incomplete) return <Notice mild>The node that holds this queue is not responding.</Notice>;
  if (timesMs.length === 0)
    return <Empty>The charts begin with the next interval of ten seconds.</Empty>;
  const rates = (["done", "failed", "added"] as const).map((label) => ({
    label,
    values: tasks[label].map((count) => (count * 1_000) / intervalMs),
  }));
  return (
    <div class="charts">
      <Chart title="Throughput" unit="tasks per second" timesMs={timesMs} lines={rates} />
      <Chart
        title="Backlog"
        unit="tasks"
        timesMs={timesMs}
        lines={[{ label: "waiting", values: tasks.backlog }]}
      />
      {wait && <Times title="Wait" unit="from due to delivered" timesMs={timesMs} {...wait} />}
      {run && <Times title="Run time" unit="from delivered to ended" timesMs={timesMs} {...run} />}
    </div>
  );
}

type TimesProps = NonNullable<QueueActivity["wait"]> & Pick<QueueActivity, "timesMs">;

function Times({ p50Ms, p95Ms, ...chart }: TimesProps & { title: string; unit: string }) {
  const lines = [
    { label: "p50", values: p50Ms },
    { label: "p95", values: p95Ms },
  ];
  return <Chart {...chart} lines={lines} format={shortSpanText} />;
}

/** One unit, so that it fits beside the axis. */
function shortSpanText(ms: number): string {
  const units = { h: 3_600_000, min: 60_000, s: 1_000 };
  const [unit, size] = Object.entries(units).find(([, each]) => ms >= each) ?? ["ms", 1];
  return `${Number((ms / size).toPrecision(ms / size < 100 ? 2 : 3))} ${unit}`;
}
