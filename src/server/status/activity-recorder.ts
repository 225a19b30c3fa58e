/**
 * Keeps the last hour of cluster activity in this node's memory. At the end of each interval it
 * reads every partition's counters and stores the differences.
 *
 * A replica's counters start at zero when it is loaded, so its first reading is only a baseline.
 * This handles restarts, installed checkpoints and a switch to another replica.
 */
import { type Timer, checkAfter } from "../../base/time/clock.ts";
import { errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { WorkReading } from "../../node/routing/status-queries.ts";
import type { Activity, WorkCounts } from "../../protocol/overview.ts";
import { askPartitions } from "./cluster-status.ts";
import type { ServerContext } from "../server-context.ts";

const { activityIntervalMs: intervalMs, activityIntervalsCount } = limits;

const works = ["tasks", "sessions", "runs"] as const;
type Work = (typeof works)[number];

interface Interval extends Record<Work, Record<keyof WorkCounts, number>> {
  readonly endMs: number;
}

export class ActivityRecorder {
  readonly #context: ServerContext;
  /** Oldest first. */
  readonly #intervals: Interval[] = [];
  /** The last reading of each partition, and the end of its interval. */
  readonly #readings = new Map<number, WorkReading & { readonly endMs: number }>();
  #lastEndMs: number | undefined;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(context: ServerContext) {
    this.#context = context;
  }

  /** Records until {@link stop}. Resolves after the first reading, and never rejects. */
  async run(): Promise<void> {
    const { clock, logger, node } = this.#context;
    await this.#record().catch((error: unknown) => {
      logger.error({ error: errorText(error) }, "failed to record activity");
    });
    if (this.#isStopped) return;
    const delayMs = intervalMs - (node.requests.logTimeMs % intervalMs);
    this.#timer = checkAfter(clock, delayMs, () => void this.run());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** The intervals that end after `sinceMs`. */
  since(sinceMs: number): Activity {
    const intervals = this.#intervals.filter(({ endMs }) => endMs > sinceMs);
    const seriesOf = (work: Work): Activity[Work] => ({
      added: intervals.map((interval) => interval[work].added),
      done: intervals.map((interval) => interval[work].done),
      failed: intervals.map((interval) => interval[work].failed),
      backlog: intervals.map((interval) => interval[work].backlog),
    });
    return {
      timesMs: intervals.map(({ endMs }) => endMs),
      intervalMs,
      tasks: seriesOf("tasks"),
      sessions: seriesOf("sessions"),
      runs: seriesOf("runs"),
    };
  }

  async #record(): Promise<void> {
    const { node } = this.#context;
    const nowMs = node.requests.logTimeMs;
    const endMs = nowMs - (nowMs % intervalMs);
    if (endMs <= (this.#lastEndMs ?? -1)) return;
    const readings = await askPartitions(this.#context, node.routes, (route, options) =>
      route.query("work", { nowMs }, options),
    );
    const counts = this.#countsOf(readings, endMs);
    // After a stall or a jump of the clock, several intervals have ended.
    const fromMs = Math.max(this.#lastEndMs ?? endMs, endMs - activityIntervalsCount * intervalMs);
    for (let atMs = fromMs + intervalMs; atMs <= endMs; atMs += intervalMs)
      this.#intervals.push({ ...counts, endMs: atMs });
    this.#intervals.splice(0, this.#intervals.length - activityIntervalsCount);
    this.#lastEndMs = endMs;
  }

  /** If readings were missed, uses the partition's average rate and its last known backlog. */
  #countsOf(
    readings: readonly (WorkReading | undefined)[],
    endMs: number,
  ): Omit<Interval, "endMs"> {
    const sums = { tasks: noWork(), sessions: noWork(), runs: noWork() };
    for (const reading of readings) {
      if (reading === undefined) continue;
      const before = this.#readings.get(reading.partition);
      this.#readings.set(reading.partition, { ...reading, endMs });
      if (before?.seed !== reading.seed) continue;
      const passed = (endMs - before.endMs) / intervalMs;
      for (const work of works)
        for (const name of ["added", "done", "failed"] as const)
          sums[work][name] += Math.round((reading[work][name] - before[work][name]) / passed);
    }
    for (const reading of this.#readings.values())
      for (const work of works) sums[work].backlog += reading[work].backlog;
    return sums;
  }
}

function noWork(): Interval[Work] {
  return { added: 0, done: 0, failed: 0, backlog: 0 };
}
