/** Any client may write a turn, so a retry must cope with any history, in a read and in the log. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pick as pickOf } from "../../../simulator/draws.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import { type Random, randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import {
  type Operation,
  type OperationWriter,
  operationCodes,
} from "../../../src/machines/operation.ts";
import { retryOnlyLayout } from "../../../src/machines/workflows/released-retry/retry-check.ts";
import { cutOperation } from "../../../src/machines/workflows/retry/cut.ts";
import { slotOfRun } from "../../../src/machines/workflows/run-row.ts";
import { label, runNameLayout } from "../../../src/machines/workflows/workflow-bodies.ts";
import { byRound } from "../../support/round.ts";
import { RunReplica, named, operation } from "./run-replica.ts";

const run = named("r");
const roundsCount = byRound({ short: 500, long: 20_000 });

function randomRecord(random: Random, place: number): Buffer {
  const pick = <T>(...items: T[]) => pickOf(random, items);
  const key = () => `${pick("step", "scope", "child", "undo")} 1 ${pick("a", "b")}`;
  const places = () =>
    place === 0 ? [] : [randomBelow(random, place), randomBelow(random, place)];
  const cause = () => [undefined, -1, randomBelow(random, 9)][randomBelow(random, 3)];
  const call = {
    type: pick("step", "step", "undo", "scope", "item", "child", "task", "waitFor", "question"),
    name: pick("a", "b"),
    occurrence: pick(1, 1, 2),
    event: pick("begun", "done", "error", "attempt", "timeout"),
    cause: cause(),
    ...pick<object>({}, {}, { scope: key() }),
    ...pick<object>({}, {}, { hasUndo: true }, { signal: "go" }, { items: 2 }),
    error: { message: "declined" },
    child: named("{r}c"),
  };
  const byOrder = pick<object>({}, { byOrder: true });
  const other = pick<object>(
    { event: "failed", skips: places(), ...byOrder },
    { event: "rewind", place: 0, skips: places(), renews: [key()], ...byOrder },
    { event: "rewind", place: 0, skips: places(), keeps: places(), renews: [key()] },
    { event: "reuse", places: places(), causes: [-1, 7] },
    { event: "unrecorded", causes: { [pick(key(), "", "step")]: cause() } },
    { event: "stop", dropped: [key()], ...pick<object>({}, { hasUnrecorded: true }) },
    { event: "started", call: key() },
  );
  const event: Record<string, unknown> = { ...pick(call, call, other), atMs: 1 };
  if (randomBelow(random, 10) === 0)
    event[pick(...Object.keys(event))] = [null, {}, "", [null], -5][randomBelow(random, 5)];
  return Buffer.from(JSON.stringify(event));
}

/** Gives `retry` failed runs with senseless histories, and returns all its different results. */
function play(
  level: number,
  retry: (replica: RunReplica, from: string, random: Random) => string,
): string[] {
  const random = new SeededRandom(1);
  const replica = RunReplica.with({}, level);
  const seen = new Set<string>();
  for (let round = 0; round < roundsCount; round++) {
    const held = replica.begin("r");
    const child = replica.begin("{r}c", { parent: held.session });
    const length = 1 + randomBelow(random, 8);
    const records = Array.from({ length }, (_, place) => randomRecord(random, place));
    replica.turn(held, "failed", { records, final: pickOf(random, [true, false]) });
    replica.turn(child, pickOf(random, ["failed", "waiting", "done"] as const));
    const from = `${pickOf(random, ["step", "scope", "child"])}:a`;
    try {
      seen.add(retry(replica, from, random));
    } catch (cause) {
      throw new Error(`from ${from}, with the records\n${records.join("\n")}`, { cause });
    }
    for (const id of ["{r}c", "r"]) replica.call("workflow.remove", named(id));
  }
  return [...seen].sort();
}

/** Asserts that the operation changes the rows if and only if it is accepted. */
function apply(replica: RunReplica, applied: Operation): "applied" | "refused" {
  const { digest } = replica.state;
  const isRefused = replica.apply(applied).kind === "error";
  assert.equal(replica.state.digest === digest, isRefused);
  return isRefused ? "refused" : "applied";
}

function unlessRefused<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof TrubaError) return undefined;
    throw error;
  }
}

/** A node of version 0.8.0 writes these during an upgrade. */
function releasedRetry(option: "from" | "only", call: string): Operation {
  const encode = (writer: OperationWriter): void => {
    runNameLayout.write(writer, run);
    if (option === "from") label.write(writer, call);
    else retryOnlyLayout.write(writer, { isForced: false, only: [call] });
  };
  const code = operationCodes[option === "from" ? "workflowRewind" : "workflowRetryOnly"];
  return { code, slot: slotOfRun(run.id), encode };
}

suite("a senseless history", () => {
  for (const level of [5, 6])
    test(`is retried exactly if its dry run succeeds, at level ${level}`, () => {
      const results = play(level, (replica, _from, random) => {
        const retried = pickOf(random, [run, run, named("{r}c")]);
        const listed = unlessRefused(() => replica.dryRun(retried));
        const result = apply(replica, operation("workflow.retry", retried));
        assert.equal(result, listed === undefined ? "refused" : "applied");
        return result;
      });
      assert.deepEqual(results, ["applied", "refused"]);
    });

  test("goes back exactly if its dry run has a plan", () => {
    const results = play(6, (replica, from) => {
      const plan = unlessRefused(() => replica.dryRun({ ...run, from }))?.plan;
      if (plan !== undefined) {
        const request = { ...run, from, plan };
        assert.equal(apply(replica, cutOperation(request, replica.cut(request))), "applied");
        return "applied";
      }
      assert.throws(() => replica.cut({ ...run, from }), TrubaError);
      return "refused";
    });
    assert.deepEqual(results, ["applied", "refused"]);
  });

  for (const option of ["from", "only"] as const)
    test(`accepts or refuses a retry with ${option} from a node of version 0.8.0`, () => {
      const results = play(5, (replica, call) => apply(replica, releasedRetry(option, call)));
      assert.deepEqual(results, ["applied", "refused"]);
    });
});
