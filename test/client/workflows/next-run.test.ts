import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { FatalError, type RunOptions, type StepContext } from "../../../src/index.ts";
import { pluck } from "../../support/checks.ts";
import { workshop } from "./workshop.ts";

/** Starts "r" with a message. Each answer takes 28 s, and ignores its signal. */
async function chat(options: RunOptions = {}, undo: () => unknown = () => {}) {
  const w = await workshop();
  await w.deploy(async (ctx, input) => {
    for (let text: unknown; (text = await ctx.waitFor("say", { timeout: "1s" }));) {
      const answer = ({ emit }: StepContext) => (
        w.ran.push(text),
        void emit(text),
        w.pause(28_000)
      );
      await ctx.step("answer", answer, { undo });
    }
    return input;
  });
  const { id } = await w.runs.start("old", { id: "r", ...options });
  const say = (text: string) => w.runs.signal(id, "say", text, { start: text });
  await say("first");
  await w.clock.advance("1s");
  return { ...w, say };
}

describe("a signal with start after a cancel", () => {
  for (const stop of ["cancel", "timeout"])
    test(`it starts the next run after a ${stop}, and each caller gets the end of its own run`, async () => {
      await using w = await chat(stop === "timeout" ? { timeout: "2s" } : {});
      const before = w.runs.result("r").catch(String);
      await w.say("too early");
      await (stop === "timeout" ? w.after("1s") : w.runs.cancel("r"));
      const lines = w.follow((await w.say("second")).lastEvent);
      const after = w.runs.result("r");
      await w.runs.signal("r", "say", "third");
      await w.after("2m");
      assert.deepEqual(w.ran, ["first", "second", "third"]);
      assert.match(String(await before), stop === "timeout" ? /its timeout$/ : /was cancelled$/);
      assert.equal(await after, "second");
      assert.match(lines.join(), /second.*third.*end$/);
    });

  test("a further cancel drops it, unless that only sets a grace", async () => {
    await using w = await chat();
    await w.runs.cancel("r");
    await w.say("second");
    assert.deepEqual([await w.runs.cancel("r"), await w.runs.cancel("r")], [true, false]);
    await w.say("third");
    await w.runs.cancel("r", { grace: "1s" });
    assert.deepEqual([(await w.after("1m")).result, w.ran], ["third", ["first", "third"]]);
  });

  test("what the cancel has not undone reaches result, onError and the next run's get", async () => {
    await using w = await chat();
    const before = w.runs.result("r").catch(String);
    await w.runs.cancel("r", { grace: "1s" });
    await w.say("second");
    const { result, warning } = await w.after("1m");
    assert.equal(result, "second");
    for (const text of [await before, w.errors, warning])
      assert.match(String(text), /not undone: step "answer" \(it was given up/);
    await w.say("third");
    assert.equal((await w.after("1m")).warning, undefined);
  });

  test("it stays with a run whose undo fails, and starts the next one after a retry", async () => {
    let tries = 0;
    await using w = await chat({}, () => tries++ > 0 || Promise.reject(new FatalError("no")));
    await w.runs.cancel("r");
    await w.say("second");
    const { state, signals } = await w.after("1m");
    assert.deepEqual([state, signals.length], ["failed", 1]);
    await w.runs.retry("r");
    assert.equal((await w.after("1m")).result, "second");
  });

  test("the group of the cancelled run goes on", async () => {
    await using w = await chat({ id: "{g}1", group: "g" });
    await w.runs.start("other", { id: "{g}2", group: "g" });
    await w.runs.cancel("{g}1");
    await w.say("second");
    await w.clock.advance("30s");
    assert.deepEqual(pluck(await w.runs.list(), "state"), ["done", "running"]);
    await w.clock.advance("30s");
  });

  test("it replaces a cancelled run at once if no worker has taken that", async () => {
    await using w = await workshop();
    await w.start();
    await w.runs.cancel("r");
    assert.equal((await w.runs.signal("r", "say", 1, { start: null })).created, true);
  });
});
