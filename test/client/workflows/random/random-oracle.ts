/** The observations of a play, and their checks against the model. */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { must } from "../../../../src/base/assert.ts";
import {
  type CallEvent,
  type CallName,
  type HistoryEvent,
  keyOfCall,
  labelOfCall,
} from "../../../../src/protocol/workflow-history.ts";
import { Model, type ModelCall } from "./random-model.ts";
import type { Input } from "./random-program.ts";

/** A run from its start or restart to its next restart or its finish. */
export interface Life {
  readonly input: Input;
  /** The events that the node has acknowledged. */
  readonly events: HistoryEvent[];
  /** The log time at which each event was written. */
  readonly writtenMs: number[];
  /** `at` is the number of preceding events. A failed run may end more than once. */
  readonly ends: { at: number; next: string; data?: string; wasCancelled: boolean }[];
  /**
   * The starts of steps and undos, each with the number of durable events and ends at that time.
   */
  readonly starts: Start[];
  /** By the place of a step's result: the attempt that the writing worker ran last. */
  readonly recorded: Map<number, Start>;
}

export interface Start {
  readonly type: string;
  readonly path: string;
  readonly key: string;
  readonly attempt: number;
  readonly atMs: number;
  readonly at: number;
  readonly ends: number;
  /** What `ctx.now()` and `ctx.uuid()` returned just before the call, if the code asked. */
  readonly stamp: string;
  /** Whether the attempt has succeeded, even if that was never recorded. */
  hasActed?: boolean;
  readonly worker: unknown;
  /** What it has emitted. No two attempts emit the same value. */
  readonly output: string[];
}

export interface SentSignal {
  readonly name: string;
  readonly value: number;
  readonly atMs: number;
}

export interface Run {
  readonly id: string;
  readonly lives: Life[];
  readonly signals: SentSignal[];
  /** What `onError` has received about the calls that a retry has matched or set aside. */
  readonly reports: string[];
  /** The node has acknowledged a cancel. */
  isCancelled: boolean;
}

/**
 * Returns how many tasks each execution of an atomic group must have pushed; `undefined` allows
 * none or one.
 */
export async function checkRuns(
  runs: ReadonlyMap<string, Run>,
): Promise<Map<string, (number | undefined)[]>> {
  const tasks = new Map<string, (number | undefined)[]>();
  const keys = new Set<string>();
  const keyed = new Set<string>();
  for (const [name, { id, lives, signals, reports }] of runs) {
    const unused = [...signals];
    const reportable = new Set<string>();
    for (const [restarts, life] of lives.entries()) {
      checkKeysAfterRewinds(life);
      for (const { type, path, key: own, at, ends, stamp } of life.starts) {
        const key = `${own} ${lastRewind(life, at)}`;
        const call = `${name} ${restarts} ${lastRewind(life, at)} ${type} ${path}`;
        const first = life.starts.find((each) => each.path === path && each.ends === ends);
        assert.equal(stamp, first?.stamp, `the time or UUID before ${call} has changed`);
        assert.ok(ends < life.ends.length, `${call} started after the end of its run`);
        // The undo of an unfinished step has that step's key.
        if (keyed.has(`${call} ${key}`) || (type === "undo" && key.includes(".step."))) continue;
        assert.ok(!keyed.has(call), `the key of ${call} has changed`);
        assert.ok(!keys.has(key), `${call} has the key of another call`);
        keyed.add(call).add(`${call} ${key}`);
        keys.add(key);
      }
      const calls = new Map<HistoryEvent, ModelCall>();
      const former: FormerCall[] = [];
      const counts = new Map<string, number | undefined>();
      for (const ends of life.ends.keys()) {
        const made = await checkPass(life, ends, { calls, former }, runs);
        for (const text of reportableAt(life, ends, made)) reportable.add(text);
        for (const { type, path, events } of made) {
          const outcome = events.at(-1)?.event;
          const count = outcome === undefined ? undefined : Number(outcome === "done");
          if (type === "atomic") counts.set(path, count);
        }
        if (life.ends[ends]?.next === "rewind") counts.clear();
      }
      const repeated = rewoundPlaces(life)
        .map((at) => must(life.events[at]))
        .flatMap((event) =>
          event.event === "done" && event.type === "atomic"
            ? [[must(calls.get(event)).path, 1] as const]
            : [],
        );
      for (const [path, count] of [...counts, ...repeated])
        tasks.set(`${id} ${restarts} ${path}`, [
          ...(tasks.get(`${id} ${restarts} ${path}`) ?? []),
          count,
        ]);
      for (const [at, event] of life.events.entries())
        if ("type" in event) {
          const seen = { writtenMs: must(life.writtenMs[at]), unused, runs };
          checkEvent(event, must(calls.get(event)), seen);
        } else if (event.event === "rewind") {
          const skipped = event.skips.map((place) => must(life.events[place]));
          unused.unshift(
            ...skipped.flatMap((each) =>
              signals.filter(
                (signal) =>
                  "signal" in each && each.signal === signal.name && each.value === signal.value,
              ),
            ),
          );
        }
    }
    for (const report of reports) {
      const named = report.match(/\w+ "[^"]+" (\(a retry has set it aside\)|by its name)/g) ?? [];
      assert.ok(named.length > 0 && named.every((text) => reportable.has(text)), report);
    }
  }
  return tasks;
}

/**
 * The calls that a report may name at this end, in its words. One is set aside if a retry has skipped
 * its events, and it has no result now. A name is doubtful if a retry has kept its first call, and the
 * code has made a second one.
 */
function reportableAt(life: Life, ends: number, made: readonly ModelCall[]): string[] {
  const events = life.events.slice(0, must(life.ends[ends]).at);
  const callsAt = (places: readonly number[]): CallEvent[] =>
    places.map((place) => must(events[place])).filter((event) => "type" in event);
  const madeAs = (name: CallName) => made.find(({ key }) => key === keyOfCall(name));
  const setAside = callsAt(events.flatMap((event) => ("skips" in event ? event.skips : [])))
    .filter((event) => madeAs(event)?.events.at(-1)?.event !== "done")
    .map((event) => `${event.type} "${labelOfCall(event)}" (a retry has set it aside)`);
  const doubtful = callsAt(events.flatMap((event) => ("keeps" in event && event.keeps) || []))
    .filter((event) => event.occurrence === 1 && madeAs({ ...event, occurrence: 2 }))
    .map(({ type, name }) => `${type} "${name}" by its name`);
  return [...setAside, ...doubtful];
}

/** The places that going back has skipped, within the first `length` events. */
export function rewoundPlaces({ events }: Life, length = Infinity): number[] {
  return [
    ...new Set(
      events
        .slice(0, length)
        .flatMap((event) =>
          event.event === "rewind" ? event.skips.filter((at) => !event.keeps?.includes(at)) : [],
        ),
    ),
  ];
}

function lastRewind({ events }: Life, before: number): number {
  return events.slice(0, before).findLastIndex(({ event }) => event === "rewind");
}

/** A key is never used after its result is recorded, and only a result, an undo or a note renews it. */
function checkKeysAfterRewinds({ starts, recorded, events }: Life): void {
  const last = new Map<string, Start>();
  for (const start of starts.filter(({ type }) => type === "step")) {
    const { key, at, path } = start;
    const isSpent = (each: string) =>
      [...recorded].some(([place, done]) => done.key === each && place < at);
    const [, call = ""] = /\.step\.(\w\.\d+)/.exec(key) ?? [];
    const before = last.get(call) ?? start;
    const wasUndone = events
      .slice(before.at, at)
      .some(
        (each) =>
          "type" in each && each.type === "undo" && `${each.name}.${each.occurrence}` === call,
      );
    const wasRenewed = events
      .slice(before.at, at)
      .some(
        (each) =>
          each.event === "renew" && each.renews.includes(`step ${call.slice(2)} ${call[0]}`),
      );
    assert.ok(!isSpent(key), `${path} has the key of a step that has succeeded`);
    assert.ok(
      key === before.key || isSpent(before.key) || wasUndone || wasRenewed,
      `${path} has lost its key`,
    );
    last.set(call, start);
  }
}

/** A call of an earlier pass, and where that pass ended. A later pass may give its key to another. */
interface FormerCall {
  readonly call: ModelCall;
  readonly endAt: number;
}

/** Follows the history up to one of its ends. Each retry begins a new pass from the start. */
async function checkPass(
  life: Life,
  ends: number,
  { calls, former }: { calls: Map<HistoryEvent, ModelCall>; former: FormerCall[] },
  runs: ReadonlyMap<string, Run>,
): Promise<ModelCall[]> {
  const { at: length, wasCancelled, ...end } = must(life.ends[ends]);
  const events = life.events.slice(0, length);
  const isSkippedAfter = (place: number, at: number, by: string): boolean =>
    events
      .slice(at)
      .some((each) => each.event === by && "skips" in each && each.skips.includes(place));
  const model = new Model();
  await model.start(life.input);
  for (let at = 0; at <= length; at++) {
    for (const start of life.starts)
      if (start.ends === ends && start.at === at) checkStart(start, model);
    const event = events[at];
    if (event === undefined) break;
    model.note(event);
    for (const place of event.event === "reuse" ? event.places : [])
      if (!isSkippedAfter(place, at, "rewind") && !isSkippedAfter(place, at, "failed")) {
        const kept = must(events[place]);
        assert.equal(
          (await model.give(kept))?.path,
          calls.get(kept)?.path,
          "a call has the kept event of another",
        );
      }
    if (event.event === "adopt") {
      const made = former.filter(({ endAt }) => endAt <= event.place);
      for (const key of event.calls)
        model.adopt(must(made.findLast(({ call }) => call.key === key)).call);
    }
    if (isSkippedAfter(at, at, "rewind")) continue;
    if (isSkippedAfter(at, at, "failed")) {
      const call = calls.get(event);
      const wasStopped =
        event.event === "stop" ||
        life.events.some((each) => each.event === "stop" && each.dropped.includes(must(call).key));
      assert.ok(
        call?.events.at(-1)?.event === "error" || wasStopped || hasFailedUnseen(call, runs),
        "a retry repeats a call that has not failed",
      );
      assert.notEqual(event.event, "done", "a retry repeats a finished call");
      continue;
    }
    const call = await model.give(event);
    if (call !== undefined) calls.set(event, call);
    if (call?.inner?.isClosed && event.event === "error" && !call.inner.hasUndoFailed)
      checkUndone(`${call.path}.`, model, life, runs);
  }
  former.push(...model.calls.map((call) => ({ call, endAt: length })));
  if (end.next === "rewind") return model.calls;
  const [, matched] = /^a retry has matched (.* by its name)/.exec(end.data ?? "") ?? [];
  // The worker has ended the code, so the model has no outcome.
  if (reportableAt(life, ends, model.calls).includes(matched ?? "")) return model.calls;
  assert.deepEqual(
    withoutLeftovers(end),
    model.end && withoutLeftovers(model.end),
    "the outcome is not the one that the history implies",
  );
  if (end.next === "cancelled") checkUndone("p", model, life, runs);
  if (wasCancelled)
    assert.ok(
      events.some(({ event }) => event === "cancel"),
      "an acknowledged cancel had no effect",
    );
  for (const { type, path, events: own } of end.next === "failed" ? [] : model.open) {
    const mayBeOpen =
      type === "sleep" || type === "waitFor" || (/child|task/.test(type) && own.length > 0);
    assert.ok(mayBeOpen, `the run has ended without ${type} ${path}`);
  }
  return model.calls;
}

/** The model does not word what a failed run has not undone. */
function withoutLeftovers(end: { next: string; data?: string }): object {
  return end.next === "failed" ? { ...end, data: end.data?.split("; not undone: ")[0] } : end;
}

function hasFailedUnseen(call: ModelCall | undefined, runs: ReadonlyMap<string, Run>): boolean {
  const last = call?.events.at(-1);
  if (last?.event !== "begun") return false;
  if (call?.leaf.is === "task") return call.leaf.fails > 0;
  return [...runs.values()].some(
    ({ id, lives }) =>
      id === last.child?.id &&
      lives.some(({ ends }) => ends.some(({ next }) => /failed|cancelled/.test(next))),
  );
}

const isDone = ({ events }: ModelCall): boolean => events.at(-1)?.event === "done";

/**
 * The promise of a stop, checked on the history and on what steps really did: nothing under
 * `prefix` is open, and whatever has finished there was undone exactly once.
 */
function checkUndone(
  prefix: string,
  model: Model,
  life: Life,
  runs: ReadonlyMap<string, Run>,
): void {
  for (const call of model.calls.filter(({ path }) => path.startsWith(prefix))) {
    const {
      type,
      path,
      leaf,
      scope,
      events: [first],
    } = call;
    assert.ok(!model.open.has(call), `${type} ${path} is open after its stop`);
    const child = first?.event === "begun" ? runs.get(first.child?.id ?? "") : undefined;
    const [childEnd] = child?.lives.at(-1)?.ends ?? [];
    if (childEnd?.next === "done" && call.events.length === 1)
      assert.fail(`the child ${path} has finished unnoticed`);
    if (type === "task")
      assert.notEqual(call.events.at(-1)?.event, "begun", `the task ${path} outlives its stop`);
    if (type === "undo" || !("undo" in leaf)) continue;
    // A call that a cancel has adopted shares its path with the one that the code makes afterwards.
    const undos = model.calls
      .filter((each) => each.type === "undo" && each.path === path && isDone(each))
      .filter(({ occurrence }) => occurrence === call.occurrence);
    const hasActed = life.starts.some(
      (start) =>
        start.type === "step" &&
        start.path === path &&
        start.hasActed &&
        start.at > lastRewind(life, model.eventsCount) &&
        start.at < model.eventsCount,
    );
    const hasFailedToUndo = life.events.some(
      (each) => "failedChildren" in each && each.failedChildren.includes(call.key),
    );
    const maybe =
      (scope.undoesUnfinished && type === "step") || hasFailedToUndo
        ? Math.min(undos.length, 1)
        : 0;
    assert.equal(
      undos.length,
      isDone(call) || (scope.undoesUnfinished && hasActed) ? 1 : maybe,
      `the undos of ${path}`,
    );
  }
}

/** `model` has received the events that were durable when the step started. */
function checkStart({ type, path, attempt, atMs }: Start, model: Model): void {
  const isIt = (call: ModelCall): boolean => call.type === type && call.path === path;
  const call = [...model.open].find(isIt);
  const fault = model.calls.some(isIt)
    ? "after its outcome was"
    : "before the records that led to it were";
  assert.ok(call, `${type} ${path} started ${fault} durable`);
  assert.ok(!model.isStopping(call) && !call.isDeferred, `${type} ${path} started after its stop`);
  assert.equal(attempt, call.events.length + 1, `the attempt of ${type} ${path}`);
  const last = call.events.at(-1);
  if (last?.event === "attempt") assert.ok(atMs >= last.untilMs, `${path} was retried early`);
}

function checkEvent(
  event: CallEvent,
  { type, leaf, path, events: [first] }: ModelCall,
  seen: { writtenMs: number; unused: SentSignal[]; runs: ReadonlyMap<string, Run> },
): void {
  const begun = first?.event === "begun" ? first : undefined;
  const untilMs = begun?.untilMs ?? Infinity;
  if (event === begun) {
    const ms = ("ms" in leaf && type !== "task" ? leaf.ms : undefined) ?? Infinity;
    return assert.equal(untilMs, event.atMs + ms, `the deadline of ${path}`);
  }
  if (/step|task/.test(type) && event.event === "done")
    assert.equal(event.value, path, "a step has the result of another");
  if (type === "sleep" || event.event === "timeout")
    assert.ok(seen.writtenMs >= untilMs, `${type} ${path} ended early`);
  if (leaf.is === "waitFor") {
    const oldest = seen.unused.find(({ name }) => leaf.names.includes(name));
    // A signal in the same millisecond as the deadline may arrive before or after the timeout.
    if (event.event !== "done")
      return assert.ok((oldest?.atMs ?? Infinity) >= untilMs, `${path} missed a timely signal`);
    assert.deepEqual(
      [event.signal, event.value],
      [oldest?.name, oldest?.value],
      `${path} did not take the oldest unused signal`,
    );
    assert.ok(must(oldest).atMs <= untilMs, `${path} took a late signal`);
    seen.unused.splice(seen.unused.indexOf(must(oldest)), 1);
  }
  if (type === "child" && leaf.is === "child") {
    // A stop also records the result of a child whose start a retry has skipped.
    if (begun === undefined) return assert.equal(event.event, "done");
    // After going back, a new child may replace a failed one under the same id.
    const lives = [...seen.runs.values()].flatMap(
      (run) => (run.id === begun.child?.id && run.lives.at(-1)) || [],
    );
    const ends = lives.flatMap((life) =>
      isDeepStrictEqual(life.input.body, leaf.body) ? life.ends : [],
    );
    assert.ok(ends.length > 0, `${path} has the child of another call`);
    const told = event.event === "done" ? event.value : "error" in event && event.error.message;
    const isTold = ends.some(({ next, data }) =>
      next === "cancelled" ? String(told).endsWith("was cancelled") : data === told,
    );
    assert.ok(isTold, `${path} got an outcome that its child never had`);
  }
}
