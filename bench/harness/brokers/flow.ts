/** Runs producers and a worker concurrently, with a bounded backlog between them. */
import { LatencyHistogram } from "../../../src/cli/commands/latency-histogram.ts";
import { type Point, Timeline } from "../payloads/timeline.ts";
import { type Broker, IN_FLIGHT, payloadText } from "./broker.ts";

/** Without a bound, fast pushes would take the processor from the worker. */
const backlogMaxCount = 1_000;

export interface Flow {
  readonly queue: string;
  readonly bytes: number;
  readonly seconds: number;
}

export interface FlowResult {
  /** Jobs per second, from the first push to the last acknowledgement. */
  readonly perSecond: number;
  /** The p99 latency of pushes. */
  readonly p99Ms: number;
  readonly timeline: readonly Point[];
}

/** Every job's payload is checked by its handler. */
export async function runFlow(broker: Broker, flow: Flow): Promise<FlowResult> {
  const text = payloadText(flow.bytes);
  const waiting: (() => void)[] = [];
  let pushed = 0;
  let handled = 0;
  const jobs = await broker.jobs?.(flow.queue, ({ payload }) => {
    if (payload !== text) throw new Error("a job has another payload than was pushed");
    handled++;
    waiting.shift()?.();
  });
  if (jobs === undefined) throw new Error("this broker has no worker");
  const nextHandled = (): Promise<void> => new Promise((resolve) => waiting.push(resolve));
  const startMs = performance.now();
  const timeline = new Timeline({ startMs, windowMs: 1_000 });
  const latencies = new LatencyHistogram();
  const produce = async (): Promise<void> => {
    for (let nowMs = startMs; nowMs < startMs + flow.seconds * 1_000;) {
      if (pushed - handled >= backlogMaxCount) await nextHandled();
      const sentMs = performance.now();
      pushed++;
      await jobs.push({ payload: text });
      nowMs = performance.now();
      latencies.record(nowMs - sentMs);
      timeline.answered({ sentMs, nowMs }, handled);
    }
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, produce));
  for (let left = pushed - handled; left > 0; left = pushed - handled) await nextHandled();
  await jobs.stop();
  const perSecond = (handled / (performance.now() - startMs)) * 1_000;
  return { perSecond, p99Ms: latencies.percentileMs(0.99), timeline: timeline.points };
}
