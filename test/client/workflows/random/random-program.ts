/** Random workflows as data, and the code that runs them on a context or on the model. */
import { must } from "../../../../src/base/assert.ts";
import { chance, type Random, randomBelow } from "../../../../src/base/random.ts";

/** A failure count that outlasts all attempts, until the run is retried or cancelled. */
export const forGood = 99;
export const attemptsCount = 3;

export interface Work {
  readonly ms: number;
  /** The number of attempts that fail. */
  readonly fails: number;
}

export type Step = { is: "step"; name: string; undo?: Work; emits?: boolean } & Work;
/** Its handler works for `ms`. The task dies if it `fails` for good. */
export type Task = { is: "task"; name: string; queue: "near" | "far"; undo?: Work } & Work;
/** `near` is on the run's partition. `late` is on another, and is created during the run. */
export type Atomic = { is: "atomic"; name: string; queue: "near" | "far" | "late" | "missing" };
export type Wait = { is: "waitFor"; names: string[]; ms?: number };
export type Child = { is: "child"; name: string; body: Program; undo?: Work };
export type Scope = {
  is: "scope";
  name: string;
  body: Program;
  ms?: number;
  grace?: number;
  undoUnfinished?: boolean;
};
export type Leaf = Step | Task | Atomic | Wait | Child | { is: "sleep"; ms: number };

export type Program =
  | Leaf
  | Scope
  | { is: "sequence" | "branch" | "catch" | "all" | "allSettled" | "race" | "any"; of: Program[] }
  | { is: "loop" | "unawaited"; body: Program }
  | { is: "rollback" | "restart" | "throw" };

export interface Input {
  readonly body: Program;
  readonly restarts: number;
}

/** `path` identifies a call within its run, regardless of names and order. */
export interface Calls {
  call(leaf: Leaf, path: string): Promise<unknown>;
  scope(scope: Scope, path: string, work: (calls: Calls) => Promise<string>): Promise<unknown>;
  rollback(): Promise<void>;
  restart(): Promise<unknown>;
}

/** Runs the program. The result encodes every outcome and the call that received it. */
export function runProgram({ body, restarts }: Input, outermost: Calls): Promise<string> {
  const run = async (program: Program, path: string, calls: Calls): Promise<string> => {
    const part = (at: number, inner = calls): Promise<string> =>
      run("of" in program ? must(program.of[at]) : (program as Child).body, `${path}.${at}`, inner);
    const parts = (): Promise<string>[] =>
      ("of" in program ? program.of : []).map((_, at) => part(at));
    switch (program.is) {
      case "sequence":
      case "loop": {
        const results: string[] = [];
        while (results.length < ("of" in program ? program.of.length : 2))
          results.push(await part(results.length));
        return `(${results.join(" ")})`;
      }
      case "branch": {
        const result = await part(0);
        return `${result}?${await part(1 + (Buffer.from(result).reduce((a, b) => a ^ b, 0) % 2))}`;
      }
      case "catch":
        return part(0).catch(async (error: Error) => `${error.message}!${await part(1)}`);
      case "all":
        return `[${(await Promise.all(parts())).join(" ")}]`;
      case "allSettled":
        return (await Promise.allSettled(parts()))
          .map((each) => (each.status === "fulfilled" ? each.value : String(each.reason)))
          .join("|");
      case "race":
        return Promise.race(parts());
      case "any":
        return Promise.any(parts()).catch(() => Promise.reject(new Error(`${path} throws`)));
      case "unawaited":
        part(0).catch(() => {});
        return "unawaited";
      case "scope":
        return `{${String(await calls.scope(program, path, (inner) => part(0, inner)))}}`;
      case "rollback":
        return calls.rollback().then(() => "undone");
      case "restart":
        return restarts === 0 ? String(await calls.restart()) : "restarted";
      case "throw":
        throw new Error(`${path} throws`);
      case "step":
      case "task":
      case "atomic":
      case "sleep":
      case "waitFor":
      case "child":
        break;
    }
    try {
      return `${path}=${JSON.stringify(await calls.call(program, path))}`;
    } catch (error) {
      // A task's number differs from one play to the next.
      throw Object.assign(error as Error, {
        message: (error as Error).message.replace(/^task \d+/, "task"),
      });
    }
  };
  return run(body, "p", outermost);
}

/**
 * With `isDeterministic`, the program's result is independent of the order and timing of outcomes.
 */
export function randomProgram(random: Random, isDeterministic: boolean): Program {
  const pick = <T>(...choices: T[]): T => must(choices[randomBelow(random, choices.length)]);
  const ms = (): number => pick(0, 0, 10, 30, 70, 150);
  const work = (): Work => ({ ms: ms(), fails: pick(0, 0, 0, 0, 0, 1, 2, forGood) });
  const name = (): string => pick("a", "a", "b");

  const leaf = (isParallel: boolean): Program => {
    const roll = randomBelow(random, 20);
    if (roll < 2) return { is: "sleep", ms: ms() };
    if (roll < 6) {
      const queue = pick<Atomic["queue"]>(
        "near",
        "far",
        "far",
        isDeterministic ? "far" : "late",
        "missing",
      );
      return { is: "atomic", name: name(), queue };
    }
    if (!(isDeterministic && isParallel)) {
      if (roll < 10 && isDeterministic) return { is: "waitFor", names: [pick("x", "y")] };
      if (roll < 10) {
        const names = pick(["x"], ["x"], ["y"], ["x", "y"]);
        return { is: "waitFor", names, ...(chance(random, 0.7) && { ms: 20 + ms() }) };
      }
      if (roll < 12) return { is: pick("rollback", "rollback", "rollback", "restart", "throw") };
    }
    const call = { name: name(), ...work(), ...(chance(random, 0.6) && { undo: work() }) };
    if (roll < 17) return { is: "step", emits: roll % 2 === 0, ...call };
    // The undo of a task has the default attempts and timeout, like that of a child.
    const undo = call.undo && { undo: { ...call.undo, ms: 0 } };
    return { is: "task", queue: roll === 17 ? "near" : "far", ...call, ...undo };
  };

  const scope = (size: number, isParallel: boolean): Program => {
    const timed = {
      ...(chance(random, 0.6) && { ms: 5 + ms() }),
      ...(chance(random, 0.3) && { grace: 40 }),
      ...(chance(random, 0.4) && { undoUnfinished: chance(random, 0.8) }),
    };
    const inner: Program = {
      is: "scope",
      name: name(),
      body: tree(size, isParallel),
      ...(!isDeterministic && timed),
    };
    return chance(random, 0.6) ? { is: "catch", of: [inner, leaf(isParallel)] } : inner;
  };

  const tree = (size: number, isParallel: boolean): Program => {
    if (chance(random, size <= 1 ? 0.1 : 0.3)) return scope(size, isParallel);
    if (size <= 1) return leaf(isParallel);
    const timed = isDeterministic
      ? []
      : (["all", "all", "race", "race", "any", "unawaited"] as const);
    const is = pick(
      "sequence",
      "sequence",
      "loop",
      "branch",
      "catch",
      "allSettled",
      "child",
      ...timed,
    );
    if (is === "child")
      return {
        is,
        name: name(),
        body: tree(size - 1, false),
        ...(chance(random, 0.5) && { undo: { ms: 0, fails: pick(0, 0, 1, forGood) } }),
      };
    if (is === "loop" || is === "unawaited") return { is, body: tree(size / 2, isParallel) };
    const length = is === "catch" ? 2 : is === "branch" ? 3 : pick(2, 2, 3);
    const isInParallel = isParallel || is === "allSettled";
    return { is, of: Array.from({ length }, () => tree(size / length, isInParallel)) };
  };

  return { is: "sequence", of: [tree(pick(2, 4, 6), false), tree(pick(1, 2, 4), false)] };
}
