/** Runs and sessions in a partition that is nearly full: their pace, and the cost of failures. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { fullPressure, pressureFlags, pressureOperation } from "../../../src/machines/pressure.ts";
import { RunReplica, named, operation } from "./run-replica.ts";

const { shortensTexts, limitsFailures, refusesResults, diskRefusesResults } = pressureFlags;

function withRuns(count: number, flags: number): RunReplica {
  const replica = RunReplica.with({}, 4);
  for (let at = 0; at < count; at++) replica.call("workflow.start", named(`{${at}}`));
  replica.apply(pressureOperation(flags));
  return replica;
}

function errorOf(order: number) {
  const message = `заказ "${100_000 + order}" failed: 503`;
  const frames = "\n    at pay (C:\\new\\services\\payments\\client.js:12:9)".repeat(12);
  return { name: "Error", message, stack: `Error: ${message}${frames}\nCaused by: x${frames}` };
}

function event(fields: object): Buffer {
  const facts = { type: "step", name: "pay", occurrence: 1, atMs: 1, startedAtMs: 1 };
  return Buffer.from(JSON.stringify({ ...facts, ...fields }));
}

const attempt = (order: number) => event({ event: "attempt", error: errorOf(order), untilMs: 2 });

suite("the pace of a full partition", () => {
  test("P8: a new run begins after an end or a pause, and children need neither", () => {
    const replica = withRuns(9, fullPressure);
    const { held } = must(replica.take());
    assert.equal(replica.take(), undefined);
    const { sessions } = replica.reloaded().stack;
    const { timestamp } = replica.moment;
    assert.equal(sessions.nextStored(["workflow w"]), timestamp + limits.pacedPauseMs);
    assert.equal(sessions.dueCount("workflow w", timestamp), 0);
    assert.equal(sessions.backlogOf("workflow w", timestamp).due, 8);
    replica.begin("{0}child", { parent: held.session });
    replica.turn(held, "done", { data: "1" });
    assert.deepEqual([replica.get("{0}").output, replica.get("{0}").steps], ["1", undefined]);
    replica.turn(must(replica.take()).held, "waiting");
    assert.equal(replica.take(), undefined);
    replica.pass(limits.pacedPauseMs);
    assert.equal(replica.take()?.run.id, "{2}");
    assert.equal(replica.call("workflow.cancel", named("{8}")).state, "cancelled");
  });

  test("P8: once results are refused, one run and its children go on, and more after pauses", () => {
    for (const flag of [refusesResults, diskRefusesResults]) {
      let replica = withRuns(5, 0);
      const untilMs = replica.moment.timestamp + 1;
      for (let at = 0; at < 5; at++)
        replica.turn(must(replica.take()).held, "waiting", { untilMs });
      replica.apply(pressureOperation(fullPressure | flag));
      replica.pass(1);
      const { held } = must(replica.take());
      replica.turn(replica.begin("{0}child", { parent: held.session }), "waiting");
      replica.turn(held, "waiting", { untilMs });
      replica = replica.reloaded();
      const again = must(replica.take());
      assert.deepEqual([again.run.id, replica.take()], ["{0}", undefined]);
      const bySecond = [1, 2, 3].map(() => (replica.pass(1_000), replica.take()?.run.id));
      assert.deepEqual(bySecond, ["{1}", undefined, "{2}"]);
      replica.turn(again.held, "done");
      assert.equal(replica.take()?.run.id, "{3}");
      replica.pass(2_000);
      assert.equal(replica.take(), undefined, "a slow end does not shorten the pause");
      assert.deepEqual(replica.stack.sessions.heldKinds, ["workflow w"]);
    }
  });
});

suite("the failures of runs and sessions", () => {
  test("errors share their text, read back unchanged, and leave nothing behind", () => {
    let replica = withRuns(0, 0);
    const empty = replica.state.liveBytes;
    const parent = replica.begin("{p}");
    const odd = Buffer.from(',"error":{\0\xff\\n    \\', "latin1");
    const ids = Array.from({ length: 50 }, (_, at) => `{p}${at}`);
    for (const [at, id] of ids.entries()) {
      const held = replica.begin(id, { parent: parent.session });
      const turn = { records: [attempt(at), odd], data: JSON.stringify(errorOf(at)) };
      replica.turn(held, "failed", turn);
    }
    assert.ok(replica.state.liveBytes - empty < 50 * 600);
    assert.ok(replica.stack.failureBytes > 50 * 100);
    replica = replica.reloaded();
    const removals = ids.map((id) => operation("workflow.remove", named(id)));
    assert.equal(
      replica.apply({ group: [...removals, operation("workflow.retry", named("no"))] }).kind,
      "aborted",
    );
    assert.deepEqual(replica.stack.workflows.reads.result(named("{p}7")).error, errorOf(7));
    assert.equal(replica.turn(parent).signals?.[7]?.data, JSON.stringify(errorOf(7)));
    replica.call("workflow.retry", named("{p}7"));
    assert.deepEqual(replica.take()?.records.slice(1), [attempt(7), odd]);
    for (const id of ["{p}", ...ids]) replica.call("workflow.remove", named(id));
    assert.deepEqual([replica.state.liveBytes, replica.stack.failureBytes], [empty, 0]);
  });

  test("P8: attempts are shortened and then left out, but results and last attempts never are", () => {
    const replica = withRuns(limits.failureCredit + 9, shortensTexts | limitsFailures);
    const result = event({ name: "book", event: "done", value: { a: 1, error: {} } });
    let last = "";
    for (let taken; (taken = replica.take()); last = taken.run.id)
      replica.turn(taken.held, "waiting", { records: [result, attempt(1)] });
    assert.equal(replica.get(last).steps?.length, 2);
    assert.deepEqual(replica.get(last).steps?.[1]?.errors, [
      { atMs: 1, message: 'заказ "…" failed: 503' },
    ]);
    const probe = () => (replica.pass(5 * limits.failureProbeMs), must(replica.take()));
    const uncounted = probe();
    replica.turn(uncounted.held, "waiting", { records: [result, attempt(1)] });
    assert.deepEqual(
      replica.get(uncounted.run.id).steps?.map(({ name }) => name),
      ["book"],
    );
    assert.deepEqual(replica.reloaded().stack.sessions.probingKinds, ["workflow w"]);
    assert.equal(replica.stack.sessions.nextStored(["workflow w"]), Infinity);
    const fatal = probe();
    replica.turn(fatal.held, "failed", { records: [event({ event: "error", error: errorOf(1) })] });
    assert.equal(replica.get(fatal.run.id).steps?.[0]?.errors[0]?.stack, errorOf(1).stack);
    replica.pass(limits.failureDelayMaxMs);
    replica.turn(probe().held, "done");
    assert.ok(replica.take());
  });

  test("an attempt that is nested too deeply to be encoded again is stored as it is", () => {
    const replica = withRuns(1, shortensTexts);
    const nested = `${"[".repeat(8_000)}${"]".repeat(8_000)}`;
    const record = Buffer.from(`{"event":"attempt","error":{"message":"","cause":${nested}}}`);
    replica.turn(must(replica.take()).held, "release", { records: [record] });
    assert.deepEqual(replica.take()?.records[1], record);
  });

  test("P8: a session whose failure does not fit goes back uncounted, unless it was its last", () => {
    for (const maxRepeats of [1, 5]) {
      const replica = withRuns(0, shortensTexts | limitsFailures);
      replica.call("session.createkind", { kind: "k", maxRepeats });
      const count = limits.failureCredit + 2;
      for (let at = 0; at <= count; at++) replica.call("session.new", { kind: "k", afterMs: 0 });
      const take = () => replica.call("session.take", { kinds: ["k"], count }).sessions;
      const ends = take().map(({ session, epoch }, at) => {
        const failure = { session, epoch, reason: "down", afterMs: 60_000 };
        if (at % 2 === 0) replica.call("session.store", failure);
        else replica.call("session.turn", { ...failure, next: "retry" });
        const { state, repeats, lastError } = replica.stack.sessions.read("session.get", {
          session,
        });
        return `${state} ${repeats} ${lastError}`;
      });
      const expected = maxRepeats === 1 ? "dead 1 down" : "stored 0 undefined";
      assert.deepEqual(ends.slice(-2), [expected, expected]);
      assert.equal(take().length, 0);
      replica.pass(limits.failureProbeMs);
      assert.equal(take().length, 1);
    }
  });
});
