/** The observations of a play, and their checks against the model. */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { must } from "../../../../src/base/assert.ts";
import type { CallEvent, HistoryEvent } from "../../../../src/protocol/workflow-history.ts";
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
  /** By the place of a `rewind` event: the key of the call that the operator has named. */
  readonly targets: Map<number, string>;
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
  /** The keys of the calls to which the run has gone back, until a worker receives that event. */
  readonly targets: string[];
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
  /** By idempotency key: the call that has used it. */
  const owners = new Map<string, string>();
  for (const [name, { id, lives, signals }] of runs) {
    const unused = [...signals];
    for (const [restarts, life] of lives.entries()) {
      checkKeysAfterRewinds(life);
      const keys = new Map<string, string>();
      for (const { type, path, key, at, ends, stamp } of life.starts) {
        const call = `${name} ${restarts} ${type} ${path}`;
        const first = life.starts.find((each) => each.path === path && each.ends === ends);
        assert.equal(stamp, first?.stamp, `the time or UUID before ${call} has changed`);
        assert.ok(ends < life.ends.length, `${call} started after the end of its run`);
        // The undo of an unfinished step has that step's key.
        if (type === "undo" && key.includes(".step.")) continue;
        const former = keys.getOrInsert(`${call} ${lastRewind(life, at)}`, key);
        assert.equal(key, former, `the key of ${call} has changed`);
        assert.equal(owners.getOrInsert(key, call), call, `${call} has the key of another call`);
      }
      const calls = new Map<HistoryEvent, ModelCall>();
      const counts = new Map<string, number | undefined>();
      for (const ends of life.ends.keys()) {
        const made = await checkPass(life, ends, calls, runs);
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
  }
  return tasks;
}

/** The places that going back has skipped. */
export function rewoundPlaces({ events }: Life): number[] {
  return [...new Set(events.flatMap((event) => (event.event === "rewind" ? event.skips : [])))];
}

function lastRewind({ events }: Life, before: number): number {
  return events.slice(0, before).findLastIndex(({ event }) => event === "rewind");
}

/** A key is never used after its result is recorded. Only going back past a record renews it. */
function checkKeysAfterRewinds(life: Life): void {
  const { starts, recorded } = life;
  const last = new Map<string, Start>();
  for (const start of starts.filter(({ type }) => type === "step")) {
    const { key, at, path } = start;
    const isSpent = [...recorded].some(([place, done]) => done.key === key && place < at);
    const before = last.get(callOf(start)) ?? start;
    assert.ok(!isSpent, `${path} has the key of a step that has succeeded`);
    assert.equal(key !== before.key, isNewWork(life, before, at), `the key of ${path}`);
    last.set(callOf(start), start);
  }
}

/** The step of a start, as the history names it. */
function callOf({ key }: Start): string {
  const [, name, occurrence] = must(/\.step\.(\w)\.(\d+)/.exec(key) ?? undefined);
  return `step ${occurrence} ${name}`;
}

/**
 * Whether the run has gone back past a record of this step, within the first `length` events. The
 * target remains the same work while it has neither a result nor an undo.
 */
function isNewWork({ events, targets }: Life, start: Start, length: number): boolean {
  const call = callOf(start);
  const keyAt = (place: number): string => {
    const event = must(events[place]);
    if ("type" in event) return `${event.type} ${event.occurrence} ${event.name}`;
    return event.event === "started" ? event.call : "";
  };
  return events.slice(0, length).some((event, at) => {
    if (at < start.at || event.event !== "rewind") return false;
    const own = event.skips.filter((place) => keyAt(place) === call);
    const hasResult = own.some((place) => events[place]?.event === "done");
    const hasUndo = event.skips.some((place) => keyAt(place) === call.replace("step", "undo"));
    return own.length > 0 && (hasResult || hasUndo || targets.get(at) !== call);
  });
}

/** Follows the history up to one of its ends. Each retry begins a new pass from the start. */
async function checkPass(
  life: Life,
  ends: number,
  calls: Map<HistoryEvent, ModelCall>,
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
  if (end.next === "rewind") {
    checkNoUndoIsLost(life, length, model);
    return model.calls;
  }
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

/** The `rewind` event at `place` may skip the result of a call only if its undo has run. */
function checkNoUndoIsLost(life: Life, place: number, { calls }: Model): void {
  const rewind = must(life.events[place]);
  const skipped = new Set("skips" in rewind ? rewind.skips.map((at) => life.events[at]) : []);
  for (const call of calls) {
    const { type, path, leaf, events } = call;
    if (type === "undo" || !("undo" in leaf) || !isDone(call) || !skipped.has(events.at(-1)))
      continue;
    const isUndone = calls.some(
      (each) => each.type === "undo" && each.path === path && isDone(each),
    );
    assert.ok(isUndone, `going back has lost the undo of ${path}`);
  }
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
    const undos = model.calls.filter(
      (each) => each.type === "undo" && each.path === path && isDone(each),
    );
    const hasActed = life.starts.some(
      (start) =>
        start.type === "step" &&
        start.path === path &&
        start.hasActed &&
        !isNewWork(life, start, model.eventsCount) &&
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
    // After going back, a new child may replace a cancelled one under the same id.
    const lives = [...seen.runs.values()].flatMap((run) =>
      run.id === begun.child?.id ? run.lives : [],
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
