/** The parts of `truba status` that show queues and running tasks. */
import { escaped } from "../../../base/shown-value.ts";
import { spanText } from "../../../base/time/span-text.ts";
import { drainText, percentilesText, troubleOf } from "../../../protocol/health-text.ts";
import type { RunningTasks, WorkStatus } from "../../../protocol/overview.ts";
import { counted, numberColumns, tableText } from "../../output.ts";

/** Texts are escaped, because they may quote a handler's error. */
export function troublePairs({ queues, troubledCount }: WorkStatus): [string, string][] {
  const texts = queues.flatMap(({ queue, health }) => {
    const trouble = troubleOf(health);
    return trouble ? escaped(`queue ${queue} ${trouble.text}. ${trouble.advice}`) : [];
  });
  const moreCount = troubledCount - texts.length;
  if (moreCount > 0) texts.push(`${counted(moreCount, "more queue")} late or failing`);
  return texts.map((text) => ["Warning", text]);
}

export function workTables({ queues, running }: WorkStatus): string[] {
  return [
    ...(queues.length === 0 ? [] : [queuesTable(queues)]),
    ...(running.tasks.length === 0 ? [] : [runningTable(running)]),
  ];
}

function queuesTable(queues: WorkStatus["queues"]): string {
  const rows = queues.flatMap(({ queue, waiting, paused, health }) => {
    if (health === undefined) return [];
    const { oldestWaitMs, retrying, recent, wait, run } = health;
    return [
      [
        queue,
        String(waiting),
        waiting === 0 ? "-" : spanText(oldestWaitMs),
        String(retrying),
        `${recent.done} / ${recent.failed} / ${recent.dead}`,
        ...[wait, run].map((times) => (times ? percentilesText(times) : "-")),
        paused ? "paused" : drainText(health),
      ],
    ];
  });
  const recent = ["5 min done / failed / dead", "wait p50 / p95", "run p50 / p95"].map(
    (title) => ({ title, align: "right", mayOmit: true }) as const,
  );
  const counts = numberColumns("waiting", "oldest", "retrying");
  return tableText(["queue", ...counts, ...recent, "backlog"], rows);
}

function runningTable({ tasks, total }: RunningTasks): string {
  const table = tableText(
    ["running in", ...numberColumns("task", "for"), "worker", "process", "node"],
    tasks.map(({ queue, task, runMs, worker, client, process, address, node }) => [
      queue,
      String(task),
      spanText(runMs),
      escaped(worker ?? client ?? "-"),
      escaped(process ?? address ?? "-"),
      node ?? "-",
    ]),
  );
  const moreCount = total - tasks.length;
  return moreCount > 0 ? `${table}and ${counted(moreCount, "more running task")}\n` : table;
}
