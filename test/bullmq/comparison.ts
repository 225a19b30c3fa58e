/** Compares what a scenario observes on BullMQ and on Truba. */
import assert from "node:assert/strict";
import { inspect, isDeepStrictEqual } from "node:util";
import { normalized, type Observation } from "./observation.ts";
import { type Scenario, Stage, type System } from "./stage.ts";

/** Plays the scenario on one system, where it must reach its end and observe something. */
export async function recordOf(scenario: Scenario, system: System): Promise<Observation[]> {
  const { observed, failure } = await Stage.play(scenario, system);
  if (failure !== undefined)
    throw new Error("the scenario does not reach its end", { cause: failure });
  assert.ok(observed.length > 0, "the scenario observes nothing");
  const { adapt = (value) => value } = system;
  return normalized(observed.map(([label, value]) => [label, adapt(value)]));
}

/** Fails with the first differences, and the labels of the observations before them. */
export async function assertObserves(
  scenario: Scenario,
  truba: System,
  ...records: (readonly Observation[])[]
): Promise<void> {
  const { observed, failure } = await Stage.play(scenario, truba);
  for (const expected of records) assertSame(expected, normalized(observed), failure);
}

function assertSame(
  expected: readonly Observation[],
  actual: Observation[],
  failure: unknown,
): void {
  const length = Math.max(actual.length, failure === undefined ? expected.length : 0);
  const found = Array.from({ length }, (_, at) =>
    differences(expected[at], actual[at], `"${expected[at]?.[0]}"`),
  );
  const first = found.findIndex((lines) => lines.length > 0);
  if (first === -1) return assert.ifError(failure);
  const before = new Set(actual.slice(0, first).map(([label]) => `after ${label}`));
  throw new Error([...before, ...found.flat().slice(0, 20)].join("\n"), { cause: failure });
}

function differences(bullmq: unknown, truba: unknown, path: string): string[] {
  if (isDeepStrictEqual(bullmq, truba)) return [];
  const inner =
    bullmq instanceof Object && truba instanceof Object
      ? [...new Set([bullmq, truba].flatMap(Object.keys))].flatMap((key) =>
          differences(Reflect.get(bullmq, key), Reflect.get(truba, key), `${path}.${key}`),
        )
      : [];
  const [wanted, got] = [bullmq, truba].map((value) =>
    inspect(value, { breakLength: Infinity, compact: true, depth: 3 }),
  );
  return inner.length > 0 ? inner : [`${path}: BullMQ has ${wanted}, Truba has ${got}`];
}
