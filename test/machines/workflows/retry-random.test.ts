/** Any client may write a turn, so a retry must cope with any history while it applies the log. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { RunReplica, named, operation } from "./run-replica.ts";

test("a retry of a senseless history is applied or refused, and never throws", () => {
  const random = new SeededRandom(1);
  const pick = <T>(...items: T[]) => items[randomBelow(random, items.length)] as T;
  const key = () => `${pick("step", "scope", "child", "undo")} 1 ${pick("a", "b")}`;
  const recordAt = (place: number) => {
    const places = () =>
      place === 0 ? [] : [randomBelow(random, place), randomBelow(random, place)];
    const call = {
      type: pick("step", "undo", "scope", "child", "task", "waitFor"),
      name: pick("a", "b"),
      occurrence: pick(1, 1, 2),
      event: pick("begun", "done", "error", "attempt", "timeout"),
      cause: pick(undefined, -1, randomBelow(random, 9)),
      scope: pick(undefined, key()),
      error: { message: "declined" },
      child: named("{r}c"),
    };
    const other = pick<object>(
      { event: "failed", skips: places() },
      { event: "rewind", place: 0, skips: places(), keeps: places(), renews: [key()] },
      { event: "reuse", places: places(), causes: [-1, 7] },
      { event: "stop", dropped: [key()] },
      { event: "started", call: key() },
    );
    const event: Record<string, unknown> = { ...pick(call, call, other), atMs: 1 };
    if (randomBelow(random, 10) === 0)
      event[pick(...Object.keys(event))] = pick<unknown>(null, {}, "", [null], -5);
    return Buffer.from(JSON.stringify(event));
  };
  const replica = RunReplica.with({}, 4);
  const seen = new Set<string>();
  for (let round = 0; round < 500; round++) {
    const held = replica.begin("r");
    const child = replica.begin("{r}c", { parent: held.session });
    const records = Array.from({ length: 8 }, (_, place) => recordAt(place));
    replica.turn(held, "failed", { records, final: pick(true, false) });
    replica.turn(child, pick("failed", "waiting", "done"));
    const label = `${pick("step", "scope", "child")}:a`;
    const options = pick<object>({}, { from: label }, { only: JSON.stringify([label]) });
    const { digest } = replica.state;
    const { kind } = replica.apply(operation("workflow.retry", { ...named("r"), ...options }));
    assert.equal(replica.state.digest === digest, kind === "error");
    seen.add(`${Object.keys(options).join()} ${kind}`);
    for (const id of ["{r}c", "r"]) replica.call("workflow.remove", named(id));
  }
  assert.equal(seen.size, 6);
});
