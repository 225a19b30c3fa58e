/** Shrinks a plan that violates a property. */
import type { Evidence } from "./evidence.ts";
import type { Plan } from "./program.ts";

/** A smaller program changes the operator's choices, so each is tried with several seeds. */
const seedsCount = 3;
const requiredMembers = new Set([
  "seed",
  "program",
  "is",
  "name",
  "body",
  "handler",
  "of",
  "count",
  "concurrency",
  "duration",
  "how",
  "repairs",
]);

export async function shrink(
  failed: Evidence,
  play: (plan: Plan) => Promise<Evidence>,
): Promise<Evidence> {
  const [property = ""] = failed.violations.keys();
  for (let offset = 0; offset < seedsCount; offset++)
    for (const plan of smaller(failed.plan) as Iterable<Plan>) {
      const evidence = await play({ ...plan, seed: plan.seed + offset });
      if ([...evidence.violations.keys()][0] === property) return shrink(evidence, play);
    }
  return failed;
}

/** Yields the value with one part left out, or replaced by a part inside it. */
function* smaller(value: unknown): Iterable<unknown> {
  if (Array.isArray(value)) {
    if (value.length > 2) yield* value.map((_, at) => value.toSpliced(at, 1));
    for (const [at, item] of value.entries())
      for (const each of smaller(item)) yield value.with(at, each);
  } else if (typeof value === "object" && value !== null) {
    if ("body" in value) yield value.body;
    if ("of" in value) yield* value.of as unknown[];
    if ("count" in value && (value.count as number) > 2) yield { ...value, count: 2 };
    for (const [name, member] of Object.entries(value)) {
      if (!requiredMembers.has(name) && !(name === "undo" && "undoUnfinished" in value))
        yield Object.fromEntries(Object.entries(value).filter(([other]) => other !== name));
      for (const each of smaller(member)) yield { ...value, [name]: each };
    }
  }
}
