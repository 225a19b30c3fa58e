/** Summarizes the events of a run or an item: one step per call, in order of first appearance. */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { present, without } from "../../base/present.ts";
import type { HistoryOrder } from "../../protocol/history-order.ts";
import {
  type CallEvent,
  type HistoryEvent,
  isNote,
  keyOfCall,
  labelOfCall,
  type RecordedError,
} from "../../protocol/workflow-history.ts";
import type { RunState } from "../../protocol/results/workflow-results.ts";
import {
  isFinished,
  isOpenRun,
  type RunStep,
  stepTypes,
} from "../../protocol/verbs/workflow-fields.ts";

/** The `skips` of a rewind must leave out the calls that it keeps. */
export interface PlacedEvent {
  readonly place: number;
  readonly event: HistoryEvent;
}

export interface StepsSource {
  /** That of the whole history. */
  readonly order: HistoryOrder;
  readonly state: RunState;
  /** The attempts without a record, by the place of their call's last one. */
  readonly counted: ReadonlyMap<number, { readonly count: number; readonly untilMs: number }>;
}

/** Throws TrubaError DATAVERSION if a record is not an event. */
export function stepsOf(
  events: readonly PlacedEvent[],
  { order, state, counted }: StepsSource,
): RunStep[] {
  let steps = new Map<string, RunStep>();
  const begunAt = new Map<string, number>();
  const stopped = new Map<string, { readonly place: number; readonly before: RunStep }>();
  const lastAt = new Map(
    events.flatMap(({ place, event }) => ("type" in event ? [[keyOfCall(event), place]] : [])),
  );
  const drop = (keys: Iterable<string>): void => {
    for (const key of keys) {
      const step = steps.get(key);
      if (step?.state === "waiting")
        steps.set(key, { ...without(step, "untilMs"), state: "dropped" });
    }
  };
  for (const { place: index, event } of events) {
    try {
      if (event.event === "cancel") {
        drop(steps.keys());
        stopped.clear();
      } else if (event.event === "rewind")
        steps = withSkipped(steps, event, { index, begunAt, order });
      else if (event.event === "stop") {
        // An item has no step of its own.
        const dropped = event.dropped.filter((key) => lastAt.has(key));
        for (const key of dropped) {
          const before = must(steps.get(key));
          stopped.set(key, {
            place: index,
            before: before.state === "dropped" ? (stopped.get(key)?.before ?? before) : before,
          });
        }
        drop(dropped);
        for (const key of dropped)
          steps.set(key, checked({ ...must(steps.get(key)), endedAtMs: event.atMs }));
      } else if (event.event !== "failed" && !isNote(event)) {
        const key = keyOfCall(event);
        const scope = steps.get(event.scope ?? "")?.name;
        if (!steps.has(key)) begunAt.set(key, index);
        const before = steps.get(key) ?? { ...begun(event), ...present({ scope }) };
        const step = checked(withEvent(before, event));
        // The note may be older than the call's next record, which then has its count.
        const more = lastAt.get(key) === index ? counted.get(index) : undefined;
        steps.set(
          key,
          more ? { ...step, attempts: step.attempts + more.count, untilMs: more.untilMs } : step,
        );
      }
    } catch (cause) {
      // Any client may write a turn, so a record may contain arbitrary data.
      const text = `record ${index + 1} of the history is not an event`;
      throw new TrubaError("DATAVERSION", text, { cause });
    }
  }
  if (isFinished({ state })) drop(steps.keys());
  // A retry that skips a stop reopens its calls, and a wait then goes on without a new event.
  for (const [key, { place, before }] of isOpenRun(state) ? stopped : [])
    if (!order.applied.has(place) && steps.get(key)?.state === "dropped") steps.set(key, before);
  // A retry up to 0.8.0 may have kept a call, which counts once the code makes it again.
  return [...steps].map(([key, step]) =>
    order.keptOf(key).length > 0 ? { ...step, state: "skipped" } : step,
  );
}

/**
 * Moves the calls that going back skips to other keys, so that their next execution is a new step.
 */
function withSkipped(
  steps: ReadonlyMap<string, RunStep>,
  { skips, place, atMs }: Extract<HistoryEvent, { event: "rewind" }>,
  {
    index,
    begunAt,
    order,
  }: { index: number; order: HistoryOrder; begunAt: ReadonlyMap<string, number> },
): Map<string, RunStep> {
  const skipped = new Set(
    skips
      .map((at) => must(order.events[at]))
      .flatMap((event) => ("type" in event ? keyOfCall(event) : [])),
  );
  return new Map(
    [...steps].map(([key, step]): [string, RunStep] => {
      if (!skipped.has(key)) return [key, step];
      const { untilMs: _, endedAtMs = atMs, ...facts } = step;
      // A scope that began earlier goes on, and keeps its other calls.
      if ((step.type === "scope" || step.type === "map") && must(begunAt.get(key)) < place)
        return [key, { ...facts, state: "waiting" }];
      return [`${index} ${key}`, checked({ ...facts, state: "skipped", endedAtMs })];
    }),
  );
}

/** Throws unless every field has the type that the response promises. */
function checked(step: RunStep): RunStep {
  const { type, name, startedAtMs, endedAtMs = 0, untilMs = 0, child, errors, queue = "" } = step;
  const { atMs = 0, message = "" } = errors.at(-1) ?? {};
  const texts = [name, message, queue, ...(child === undefined ? [] : [child.workflow, child.id])];
  const areTimes = [startedAtMs, endedAtMs, untilMs, atMs, step.attempts].every(Number.isFinite);
  if (stepTypes.includes(type) && areTimes && texts.every((text) => typeof text === "string"))
    return step;
  throw new Error("a field has the wrong type");
}

function begun(event: CallEvent): RunStep {
  const startedAtMs = ("startedAtMs" in event ? event.startedAtMs : undefined) ?? event.atMs;
  const name = labelOfCall(event);
  return { type: event.type, name, state: "waiting", attempts: 0, startedAtMs, errors: [] };
}

function stepError(atMs: number, { message, stack }: RecordedError): RunStep["errors"][number] {
  return { atMs, message, ...(typeof stack === "string" && { stack }) };
}

function withEvent(before: RunStep, event: CallEvent): RunStep {
  const { untilMs: _, endedAtMs: __, ...step } = before;
  const { atMs } = event;
  const attempts = step.attempts + ("startedAtMs" in event ? 1 : 0) + (event.omitted ?? 0);
  const errors = "error" in event ? [...step.errors, stepError(atMs, event.error)] : step.errors;
  switch (event.event) {
    case "begun":
      return {
        ...step,
        type: event.type === "scope" && event.items !== undefined ? "map" : event.type,
        state: "waiting",
        ...present({
          untilMs: event.untilMs,
          child: event.child && { ...event.child },
          queue: event.task?.queue,
        }),
      };
    case "attempt":
      if (event.isLast) return { ...step, state: "failed", attempts, errors, endedAtMs: atMs };
      // The history does not say when a push that waits for capacity is tried again.
      if (event.type === "task" && event.error.code === "QUEUEFULL")
        return { ...without(step, "queue"), state: "waiting", attempts, errors };
      return { ...step, state: "waiting", attempts, errors, untilMs: event.untilMs };
    case "ignored":
      return { ...before, errors };
    case "timeout":
      return { ...step, state: "timeout", endedAtMs: atMs };
    case "error": {
      const hasTimedOut = step.state === "timeout" && event.error.name === "TimeoutError";
      return {
        ...step,
        state: hasTimedOut ? "timeout" : "failed",
        attempts,
        errors,
        endedAtMs: atMs,
      };
    }
    case "done": {
      if (event.rejected !== undefined)
        return {
          ...step,
          state: "failed",
          errors: [{ atMs, message: event.rejected }],
          endedAtMs: atMs,
        };
      const output = JSON.stringify(event.value) as string | undefined;
      return { ...step, state: "done", attempts, endedAtMs: atMs, ...present({ output }) };
    }
    default:
      throw new Error(`unknown event ${JSON.stringify(event satisfies never)}`);
  }
}
