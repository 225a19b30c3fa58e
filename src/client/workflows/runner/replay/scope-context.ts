/** Builds the `ctx` of a scope, whose methods register calls in a replay. */
import { must } from "../../../../base/assert.ts";
import type { Random } from "../../../../base/random.ts";
import { warnOfSurplus } from "../../../../base/surplus-arguments.ts";
import { functionGiven } from "../../../options.ts";
import type { Answers } from "./answers.ts";
import type { Call, CallTree, Scope, ScopeOutcome } from "../calls/call-tree.ts";
import {
  type Ask,
  atomicAsk,
  callText,
  childAsk,
  scopeAsk,
  sleepAsk,
  stepAsk,
  type StepAsk,
  taskAsk,
  type TaskAsk,
  waitAsk,
} from "../calls/asks.ts";
import type { MapOptions, ScopeOptions, WaitOptions, WorkflowContext } from "../../context.ts";
import type { WorkflowDefinition } from "../../definition.ts";
import type { RunValues } from "./run-values.ts";
import type { Scopes } from "../scopes/scopes.ts";
import { withGetter } from "../calls/shared-getter.ts";
import { TrubaError } from "../../../../base/errors.ts";
import { mapItemsOf } from "../maps/map-items.ts";
import { RunningMap } from "../maps/running-map.ts";

/** The replay, as a context sees it. */
export interface ContextHost {
  readonly parts: {
    readonly definition: WorkflowDefinition;
    readonly id: string;
    readonly version: number;
    readonly random: Random;
  };
  readonly calls: CallTree;
  readonly scopes: Scopes;
  readonly answers: Answers;
  readonly values: RunValues;
  readonly rules: number;
  /** False outside the workflow's code, which also fails the run, and after the code's end. */
  admitsCall(): boolean;
  /** Encodes the input of a new call, if it has one that is still to be sent. */
  readInput(call: Call): void;
  fail(error: unknown): void;
  restart(input: unknown, from: Scope): void;
}

type ItemWork = (ctx: WorkflowContext, item: never, index: number) => unknown;
type ScopeWork = (ctx: WorkflowContext) => unknown;

/** Its methods are bound, so the code may destructure them. */
export function contextOf(host: ContextHost, scope: Scope): WorkflowContext {
  const { parts: defaults } = host;
  const { id, version, definition } = defaults;
  const { calls, scopes, values } = host;
  const call = (method: string, surplus: unknown[], ask: () => Ask): Promise<never> =>
    guarded(host, scope, () => {
      warnOfSurplus(method, surplus);
      const added = calls.add(namedIn(scope, ask()), scope);
      if (added.type === "answer") host.answers.made(added);
      host.readInput(added);
      return added.promise;
    });
  const members: Omit<WorkflowContext, "isLong"> = {
    id,
    version,
    now(...surplus: unknown[]) {
      warnOfSurplus("ctx.now", surplus);
      host.admitsCall();
      return values.now();
    },
    uuid(...surplus: unknown[]) {
      warnOfSurplus("ctx.uuid", surplus);
      host.admitsCall();
      return values.uuid();
    },
    step: (name: string, work: StepAsk["work"], options?: object, ...surplus: unknown[]) =>
      call("ctx.step", surplus, () =>
        stepAsk(name, work, options, { defaults, inherited: scope.rules }),
      ),
    sleep: (until, ...surplus: unknown[]) => call("ctx.sleep", surplus, () => sleepAsk(until)),
    waitFor: (names: string | readonly string[], options?: WaitOptions, ...surplus: unknown[]) =>
      call("ctx.waitFor", surplus, () => waitAsk(names, options, definition)),
    answer: (...given: unknown[]) =>
      guarded(host, scope, () =>
        host.answers.begin(
          { definition, scope, add: (ask) => call("ctx.answer", [], () => ask) },
          given,
        ),
      ),
    child: (name, child, ...[input, options, ...surplus]) =>
      call("ctx.child", surplus, () => childAsk(name, child, input, { options, defaults })),
    task: (
      name: string,
      queue: TaskAsk["definition"] | string,
      value: unknown,
      options?: object,
      ...surplus: unknown[]
    ) =>
      call("ctx.task", surplus, () =>
        taskAsk(name, queue, value, { options, defaults, inherited: scope.rules }),
      ),
    atomic: (name, record, ...surplus: unknown[]) =>
      call("ctx.atomic", surplus, () => atomicAsk(name, record, defaults)),
    scope: (
      name: string,
      first: ScopeOptions | ScopeWork,
      second?: ScopeWork,
      ...surplus: unknown[]
    ) =>
      guarded(host, scope, () => {
        warnOfSurplus("ctx.scope", surplus);
        const [options, work] =
          typeof first === "function" && second === undefined
            ? [undefined, first]
            : [first as ScopeOptions, second];
        const ask = scopeAsk(name, options, scope.rules);
        functionGiven(work, `the work of scope "${name}"`);
        return runScope(host, scopes.open(namedIn(scope, ask), scope), must(work));
      }),
    map: (
      name: string,
      list: Iterable<unknown>,
      first: object | ItemWork,
      second?: ItemWork,
      ...surplus: unknown[]
    ) =>
      guarded(host, scope, () => {
        warnOfSurplus("ctx.map", surplus);
        const [options, given] =
          typeof first === "function" && second === undefined
            ? [undefined, first as ItemWork]
            : [first as MapOptions<unknown>, second];
        const items = mapItemsOf(name, list, options);
        const work = must(functionGiven(given, `the work of map "${name}"`));
        const runItem = (item: Scope, index: number): Promise<unknown> =>
          runScope(host, item, (ctx) => work(ctx, items.values[index] as never, index));
        return new RunningMap(namedIn(scope, { name }).name, scope, {
          calls,
          scopes,
          items,
          runItem,
        }).promise;
      }),
    rollback: (...surplus: unknown[]) =>
      guarded(host, scope, () => {
        warnOfSurplus("ctx.rollback", surplus);
        const rollback = scopes.rollback(scope, host.rules);
        // Avoid an unhandled rejection: the code may await the promise later, or never.
        rollback.catch(() => {});
        return rollback;
      }),
    restart: (input?: unknown, ...surplus: unknown[]) =>
      guarded(host, scope, () => {
        warnOfSurplus("ctx.restart", surplus);
        if (scope.item !== undefined)
          throw new TrubaError(
            "BADVALUE",
            `ctx.restart was called in ${callText(must(scope.item.call))}, and would drop the other items; call it after the map`,
          );
        // A branch that was stopped must not end the run.
        if (scope.path.every(({ state, call: opener }) => state === "open" || opener === undefined))
          host.restart(input, scope);
        return never();
      }),
  };
  return withGetter(members, "isLong", () => values.readIsLong());
}

function runScope(host: ContextHost, scope: Scope, work: ScopeWork): Promise<unknown> {
  const end = (outcome: ScopeOutcome): void => {
    if (!host.admitsCall()) return;
    if (scope.item === scope && "error" in outcome) host.scopes.abandon(scope, outcome.error);
    else host.scopes.end(scope, outcome);
  };
  new Promise((resolve) => resolve(work(contextOf(host, scope)))).then(
    (value) => end({ value }),
    (error: unknown) => end({ error }),
  );
  return must(scope.call).promise;
}

/** Within an item, a name begins with the item's. */
function namedIn<Named extends { readonly name: string }>({ item }: Scope, ask: Named): Named {
  return item === undefined ? ask : { ...ask, name: `${must(item.call).name}/${ask.name}` };
}

/** A retry reopens single items, which is safe only if no other call has followed from them. */
function checkIndependence({ currentItem }: CallTree, scope: Scope): void {
  if (currentItem === undefined || scope.path.includes(currentItem)) return;
  const text = `${callText(must(currentItem.call))} has led to a call of another ctx than its own; use the ctx that map passes to its function, and its option concurrency instead of a shared limiter`;
  throw new TrubaError("BADVALUE", text);
}

/** A call that is not admitted, or whose arguments are invalid, never settles. */
function guarded(host: ContextHost, scope: Scope, call: () => Promise<unknown>): Promise<never> {
  try {
    if (!host.admitsCall()) return never();
    checkIndependence(host.calls, scope);
    return call() as Promise<never>;
  } catch (error) {
    host.fail(error);
    return never();
  }
}

function never(): Promise<never> {
  return new Promise(() => {});
}
