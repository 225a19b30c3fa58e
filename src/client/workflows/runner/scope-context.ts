/** Builds the `ctx` of a scope, whose methods register calls in a replay. */
import { must } from "../../../base/assert.ts";
import type { Random } from "../../../base/random.ts";
import { warnOfSurplus } from "../../../base/surplus-arguments.ts";
import { functionGiven } from "../../options.ts";
import type { Call, CallTree, Scope, ScopeOutcome } from "./call-tree.ts";
import {
  type Ask,
  atomicAsk,
  childAsk,
  scopeAsk,
  sleepAsk,
  stepAsk,
  type StepAsk,
  taskAsk,
  type TaskAsk,
  waitAsk,
} from "./calls.ts";
import type { ScopeOptions, WaitOptions, WorkflowContext } from "../context.ts";
import type { WorkflowDefinition } from "../definition.ts";
import type { RunValues } from "./run-values.ts";
import type { Scopes } from "./scopes.ts";
import { withGetter } from "./shared-getter.ts";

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
  readonly values: RunValues;
  readonly rules: number;
  /** False outside the workflow's code, which also fails the run, and after the code's end. */
  admitsCall(): boolean;
  /** Encodes the input of a new call, if it has one that is still to be sent. */
  readInput(call: Call): void;
  fail(error: unknown): void;
  restart(input: unknown, from: Scope): void;
}

type ScopeWork = (ctx: WorkflowContext) => unknown;

/** Its methods are bound, so the code may destructure them. */
export function contextOf(host: ContextHost, scope: Scope): WorkflowContext {
  const { id, version, definition, random } = host.parts;
  const { calls, scopes, values } = host;
  const call = (method: string, surplus: unknown[], ask: () => Ask): Promise<never> =>
    guarded(host, () => {
      warnOfSurplus(method, surplus);
      const added = calls.add(ask(), scope);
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
        stepAsk(name, work, options, { random, inherited: scope.rules }),
      ),
    sleep: (until, ...surplus: unknown[]) => call("ctx.sleep", surplus, () => sleepAsk(until)),
    waitFor: (names: string | readonly string[], options?: WaitOptions, ...surplus: unknown[]) =>
      call("ctx.waitFor", surplus, () => waitAsk(names, options, definition)),
    child: (name, child, ...[input, options, ...surplus]) =>
      call("ctx.child", surplus, () => childAsk(name, child, input, { options, random })),
    task: (
      name: string,
      queue: TaskAsk["definition"] | string,
      value: unknown,
      options?: object,
      ...surplus: unknown[]
    ) =>
      call("ctx.task", surplus, () =>
        taskAsk(name, queue, value, { options, random, inherited: scope.rules }),
      ),
    atomic: (name, record, ...surplus: unknown[]) =>
      call("ctx.atomic", surplus, () => atomicAsk(name, record, random)),
    scope: (
      name: string,
      first: ScopeOptions | ScopeWork,
      second?: ScopeWork,
      ...surplus: unknown[]
    ) =>
      guarded(host, () => {
        warnOfSurplus("ctx.scope", surplus);
        const [options, work] =
          typeof first === "function" && second === undefined
            ? [undefined, first]
            : [first as ScopeOptions, second];
        const ask = scopeAsk(name, options, scope.rules);
        functionGiven(work, `the work of scope "${name}"`);
        return runScope(host, scopes.open(ask, scope), must(work));
      }),
    rollback: (...surplus: unknown[]) =>
      guarded(host, () => {
        warnOfSurplus("ctx.rollback", surplus);
        const rollback = scopes.rollback(scope, host.rules);
        // Avoid an unhandled rejection: the code may await the promise later, or never.
        rollback.catch(() => {});
        return rollback;
      }),
    restart: (input?: unknown, ...surplus: unknown[]) =>
      guarded(host, () => {
        warnOfSurplus("ctx.restart", surplus);
        // A branch that was stopped must not end the run.
        if (scope.path.every(({ state, call: opener }) => state === "open" || opener === undefined))
          host.restart(input, scope);
        return never();
      }),
  };
  return withGetter(members, "isLong", () => {
    values.watchesLength = true;
    return values.isLong;
  });
}

function runScope(host: ContextHost, scope: Scope, work: ScopeWork): Promise<unknown> {
  const end = (outcome: ScopeOutcome): void => {
    if (host.admitsCall()) host.scopes.end(scope, outcome);
  };
  new Promise((resolve) => resolve(work(contextOf(host, scope)))).then(
    (value) => end({ value }),
    (error: unknown) => end({ error }),
  );
  return must(scope.call).promise;
}

/** A call that is not admitted, or whose arguments are invalid, never settles. */
function guarded(host: ContextHost, call: () => Promise<unknown>): Promise<never> {
  try {
    return host.admitsCall() ? (call() as Promise<never>) : never();
  } catch (error) {
    host.fail(error);
    return never();
  }
}

function never(): Promise<never> {
  return new Promise(() => {});
}
