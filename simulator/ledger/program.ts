/** Random workflows that pay into a ledger, as data. `program-code.ts` runs them. */
import { present } from "../../src/base/present.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { pick } from "../draws.ts";

export const people = ["ann", "bob", "cy", "di"] as const;

export interface Fault {
  /** The first two have no effect. The others pay, and then throw or never answer. */
  readonly how: "declines" | "is down" | "loses the answer" | "hangs";
  /** It lasts for this many repairs by the operator. With 0, only the first request fails. */
  readonly repairs: number;
  /** In a loop or map, it affects only this person. */
  readonly person?: string;
}

export interface Work {
  readonly ms?: number;
  readonly fault?: Fault;
  readonly heedsAbort?: boolean;
}

interface Undoable {
  readonly name: string;
  readonly undo?: Work;
  /** The code overwrites the value right after it has passed it to a task or child. */
  readonly reusesValue?: boolean;
}

export interface Payment extends Work, Undoable {
  readonly is: "step" | "task";
  readonly undoUnfinished?: boolean;
  /** Of a step. Default 2. */
  readonly attempts?: number;
  readonly backoffMs?: number;
  readonly usesUuid?: boolean;
  readonly onExhausted?: "fail";
}

export interface Child extends Undoable {
  readonly is: "child";
  readonly body: Program;
}

export interface Scope {
  readonly is: "scope";
  readonly name: string;
  readonly body: Program;
  readonly timeout?: number;
  readonly grace?: number;
  readonly undoUnfinished?: boolean;
}

export interface Loop {
  readonly is: "loop";
  readonly name: string;
  readonly body: Program;
  readonly count: number;
  /** Without it, the items run one after another. */
  readonly join?: "all" | "allSettled";
  readonly limit?: number;
  readonly sharesNames?: boolean;
  /** A step loads the list. */
  readonly list?: "stable" | "changing";
}

export interface MapPart extends Pick<Loop, "name" | "body" | "count" | "list"> {
  readonly is: "map";
  readonly concurrency: number;
  readonly isKeyed?: boolean;
}

/** Waits for a question, and answers it with the receipts of its body. */
export interface Answer {
  readonly is: "answer";
  readonly name: string;
  readonly body: Program;
  readonly timeout?: number;
}

export type Program =
  | Payment
  | Child
  | Scope
  | Loop
  | MapPart
  | Answer
  | { readonly is: "atomic"; readonly name: string }
  | { readonly is: "waitFor"; readonly name: string; readonly timeout?: number }
  | { readonly is: "sleep"; readonly duration: number }
  | { readonly is: "rollback" }
  | { readonly is: "sequence" | "all" | "allSettled" | "race"; readonly of: readonly Program[] }
  | { readonly is: "catch" | "rethrow"; readonly body: Program; readonly handler: Program };

export interface Plan {
  /** Decides what the operator does. */
  readonly seed: number;
  readonly program: Program;
  /** The timeout of the outermost run. */
  readonly timeout?: number;
}

/** The parts that a plan may leave out. */
export type Feature = "map" | "answer";

/** What lies around a part. */
interface Nesting {
  readonly isInLoop: boolean;
  /** The number of loops and maps. */
  readonly depth: number;
}

const outermost: Nesting = { isInLoop: false, depth: 0 };
const innermost: Nesting = { isInLoop: true, depth: 2 };

const featureMixtures: readonly (readonly Feature[])[] = [
  [],
  [],
  ["map"],
  ["map"],
  ["map"],
  ["answer"],
  ["map", "answer"],
];

export function randomPlan(
  seed: number,
  features = pick(new SeededRandom(seed + 3), featureMixtures),
): Plan {
  const random = new SeededRandom(seed);
  const forExhaustion = new SeededRandom(seed + 5);
  const failShare = pick(forExhaustion, [0, 0, 0, 0.5, 1]);
  const hasMaps = features.includes("map");
  const oneOf = <const T>(...choices: T[]): T => pick(random, choices);
  const maybe = <const T>(share: number, value: T) => (chance(random, share) ? value : undefined);
  const faultShare = oneOf(0.15, 0.3, 0.6);
  // Undone work rules out most retries, so some programs stop nothing by themselves.
  const hasStops = chance(random, 0.55);
  // Rare cases need much of one thing, so each program has its own mixture.
  const favourite = oneOf("child", "child", "loop", "loop", "rethrow", hasStops ? "scope" : "all");
  const undoFaultShare = oneOf(0, 0.1, 0.5);
  const hangShare = oneOf(0, 0, 0, 0.05, 0.5);
  const taskShare = oneOf(0, 0.2, 0.6);
  let namesCount = 0;
  const name = (word: string): string => `${word}${++namesCount}`;
  const ms = (): number => oneOf(0, 10, 30, 70, 150);

  const fault = (how: Fault["how"]): Fault => ({
    how,
    repairs: how === "hangs" ? 0 : oneOf(0, 1, 1, 1, 2),
    ...present({ person: maybe(0.6, oneOf("ann", "bob")) }),
  });
  const failure = () => oneOf("declines", "is down", "loses the answer", "loses the answer");
  const undo = (): Work => ({
    ms: oneOf(0, 20),
    ...maybe(undoFaultShare, { fault: { how: failure(), repairs: oneOf(0, 1, 2, 3) } }),
  });

  const payment = (is: Payment["is"]): Payment => ({
    is,
    name: name("pay"),
    ...present({
      ms: ms(),
      fault: maybe(faultShare, fault(maybe(hangShare, "hangs") ?? failure())),
      heedsAbort: maybe(0.3, true),
      reusesValue: maybe(is === "task" ? 0.1 : 0, true),
    }),
    ...maybe(0.7, present({ undo: undo(), undoUnfinished: maybe(0.35, true) })),
    ...(hasMaps && maybe(0.3, { usesUuid: true })),
    ...(chance(forExhaustion, failShare) && { onExhausted: "fail" }),
    // A map only counts the attempts between the first and the last.
    ...(hasMaps && is === "step" && maybe(0.3, { attempts: 4, backoffMs: oneOf(10, 10, 2_000) })),
  });

  const leaf = (): Program => {
    const roll = randomBelow(random, 20);
    if (roll === 0) return { is: "sleep", duration: ms() };
    if (roll === 1) return { is: "atomic", name: name("book") };
    if (roll === 2)
      return { is: "waitFor", name: name("go"), ...maybe(0.5, { timeout: 20 + ms() }) };
    if (roll === 3 && hasStops) return { is: "rollback" };
    return payment(chance(random, taskShare) ? "task" : "step");
  };

  const tree = (size: number, nesting: Nesting): Program => {
    const { isInLoop, depth } = nesting;
    if (size <= 1 && chance(random, 0.75)) return leaf();
    const feature = features.length > 0 ? maybe(0.3, pick(random, features)) : undefined;
    if (feature === "answer") return wrap(feature, tree(size - 1, nesting));
    if (feature === "map" && depth < 2)
      return wrap(feature, tree(size * 0.7, { isInLoop, depth: depth + 1 }));
    const is =
      maybe(isInLoop && favourite === "loop" ? 0 : 0.3, favourite) ??
      oneOf(
        ...(["sequence", "sequence", "child", "child", "rethrow", "catch"] as const),
        ...(["all", oneOf("all", "allSettled"), oneOf("allSettled", "race")] as const),
        ...(hasStops ? (["scope", "scope", "scope"] as const) : []),
        ...(isInLoop ? [] : (["loop", "loop", "loop"] as const)),
      );
    if (is === "loop")
      return depth < 2 ? wrap(is, tree(size / 2, { isInLoop: true, depth: depth + 1 })) : leaf();
    if (is === "child" || is === "scope" || is === "catch" || is === "rethrow")
      return wrap(is, tree(size - 1, nesting));
    const length = oneOf(2, 2, 3);
    return { is, of: Array.from({ length }, () => tree(size / length, nesting)) };
  };

  const wrap = (is: Extract<Program, { body: Program }>["is"], body: Program): Program => {
    switch (is) {
      case "child": {
        const options = present({ undo: maybe(0.5, undo()), reusesValue: maybe(0.1, true) });
        return { is, name: name("child"), ...options, body };
      }
      case "scope": {
        const options = present({
          timeout: maybe(0.5, 5 + 2 * ms()),
          grace: maybe(0.25, 40),
          undoUnfinished: maybe(0.3, true),
        });
        return { is, name: name("scope"), ...options, body };
      }
      case "loop": {
        const options = present({
          sharesNames: maybe(0.5, true),
          list: maybe(0.5, oneOf("stable", "changing", "changing")),
          ...maybe(0.7, { join: oneOf("all", "allSettled"), limit: maybe(0.4, oneOf(1, 2)) }),
        });
        const count = oneOf(2, 3, 4);
        return { is, name: name("load"), count, ...options, body };
      }
      case "map": {
        const options = present({
          isKeyed: maybe(0.65, true),
          list: maybe(0.35, oneOf("stable", "changing", "changing")),
        });
        const count = maybe(0.05, oneOf(0, 1)) ?? oneOf(2, 2, 3, 4);
        return { is, name: name("map"), count, concurrency: oneOf(1, 2, 2, 3), ...options, body };
      }
      case "answer":
        return { is, name: name("ask"), ...maybe(0.3, { timeout: 50 + 2 * ms() }), body };
      case "catch":
        return { is, body, handler: leaf() };
      case "rethrow":
        break;
    }
    const handler = maybe(hasStops ? 0.25 : 0, { is: "rollback" });
    return { is, body, handler: handler ?? { is: "step", name: name("alert") } };
  };

  // The usual shape of a payroll or a saga, which a free tree seldom has. It is sure to fail.
  const batch = (): Program => {
    let body: Program = {
      ...payment(oneOf("step", "step", "task")),
      fault: { ...fault(failure()), repairs: oneOf(1, 1, 2) },
    };
    if (chance(random, 0.6)) body = { is: "sequence", of: oneOf([leaf(), body], [body, leaf()]) };
    if (chance(random, 0.4)) body = wrap("child", body);
    if (chance(random, 0.2)) body = wrap(oneOf("scope", "catch", "rethrow", "child"), body);
    if (features.includes("answer"))
      body = oneOf(wrap("answer", body), beside(body, wrap("answer", leaf())));
    body = hasMaps ? mapOf(body) : wrap("loop", body);
    return chance(random, 0.5) ? wrap("rethrow", body) : body;
  };

  const beside = (one: Program, other: Program): Program => ({
    is: oneOf("sequence", "all", "all", "allSettled", "race"),
    of: oneOf([one, other], [other, one]),
  });

  const mapOf = (item: Program): Program => {
    let body = wrap("map", chance(random, 0.3) ? beside(item, tree(2, innermost)) : item);
    if (chance(random, 0.3)) body = beside(body, tree(2, innermost));
    return chance(random, 0.4) ? wrap(oneOf("map", "loop", "scope", "catch", "child"), body) : body;
  };

  const of = chance(random, features.length > 0 ? 0.5 : 0.35)
    ? [leaf(), batch(), leaf()]
    : [tree(oneOf(1, 2, 4), outermost), tree(oneOf(1, 3, 6), outermost)];
  const timeout = maybe(0.15 + hangShare, oneOf(50, 200, 1_000, 5_000));
  return { seed, program: { is: "sequence", of }, ...present({ timeout }) };
}

/** The program and all its parts. */
export function partsOf(program: Program): Program[] {
  const inner = "of" in program ? program.of : "body" in program ? [program.body] : [];
  return [
    program,
    ...[...inner, ...("handler" in program ? [program.handler] : [])].flatMap(partsOf),
  ];
}
