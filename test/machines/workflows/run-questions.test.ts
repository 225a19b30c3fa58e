/** Questions on the node: turns in flight, older workers, and how long outcomes are kept. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { RunReplica, named, operation } from "./run-replica.ts";

const request = (question: string) => ({ ...named("r"), name: "add", question });
const answer = ({ stack }: RunReplica, question = "q") =>
  stack.workflows.reads.answer(request(question));
const taking = { seen: 1, used: "[0]", replies: "answered q 7" };

/** A held run with the pending question "q". */
function asked(level = 4) {
  const replica = RunReplica.with({}, level);
  const held = replica.begin("r");
  replica.apply(operation("workflow.ask", { ...request("q"), timeoutMs: 1_000 }), "first");
  return { replica, held };
}

function drain(replica: RunReplica, ms: number): void {
  replica.pass(ms);
  while (replica.stack.nextDue() <= replica.moment.timestamp) replica.pass(0);
}

suite("the questions of a run", () => {
  test("a question is not among the signals, and does not keep its run from older workers", () => {
    const { replica, held } = asked();
    const { signals, questions } = replica.turn(held);
    assert.deepEqual([signals, questions?.[0]?.name], [[], "add"]);
    replica.turn({ ...held, seen: 1 }, "restart");
    const older = must(replica.take("workflow w 1"));
    assert.deepEqual(older.run.signals, []);
    replica.turn(older.held, "done");
    assert.throws(() => answer(replica), { code: "RUNSTATE" });
  });

  test("a timeout does not withdraw a question from a turn in flight, and the first reply stays", () => {
    const { replica, held } = asked();
    replica.pass(2_000);
    assert.equal(answer(replica).state, "pending");
    replica.turn(held, "hold", taking);
    replica.turn(held, "failed", { ...taking, replies: "answered q 8" });
    assert.equal(answer(replica).output, "7");
  });

  test("a turn that has lost its run takes nothing", () => {
    for (const isRemoved of [true, false]) {
      const { replica, held } = asked();
      if (isRemoved) replica.call("workflow.remove", named("r"));
      else for (const ms of [limits.silenceDefaultMs + 1_000, 1_000]) drain(replica, ms);
      assert.match(replica.refusal("workflow.turn", { ...held, ...taking }), /^(NOSESSION|FENCED)/);
      assert.throws(() => answer(replica), { code: "RUNSTATE" });
    }
  });

  test("a cancel refuses new questions, and lets the turn in flight answer", () => {
    const { replica, held } = asked();
    replica.call("workflow.cancel", named("r"));
    replica.apply(operation("workflow.ask", request("late")));
    assert.throws(() => answer(replica, "late"), { code: "RUNSTATE" });
    assert.match(
      replica.refusal("workflow.turn", { ...held, ...taking, next: "done" }),
      /^SIGNALLED/,
    );
    replica.turn(held, "hold", taking);
    assert.equal(answer(replica).output, "7");
  });

  test("an aborted group and a checkpoint leave a taken question with its run", () => {
    const { replica, held } = asked();
    replica.turn(held, "hold", { used: "[0]" });
    const group = [
      operation("workflow.turn", { ...held, ...taking }),
      operation("workflow.cancel", named("none")),
    ];
    assert.equal(replica.apply({ group }).kind, "aborted");
    for (const each of [replica.reloaded(), replica]) {
      each.turn(held, "done");
      assert.equal(answer(each).state, "abandoned");
    }
  });

  test("only an outcome is forgotten, and a delayed copy of its request asks nothing", () => {
    const { replica, held } = asked();
    const forget = () => replica.call("workflow.forget", { ...named("r"), question: "q" }).removed;
    assert.equal(forget(), false);
    replica.turn(held, "hold", { used: "[0]" });
    assert.equal(forget(), false);
    replica.turn(held, "hold", taking);
    assert.equal(forget(), true);
    replica.apply(operation("workflow.ask", { ...request("q"), timeoutMs: 1_000 }), "first");
    assert.equal(replica.stack.workflows.questions.count, 0);
  });

  for (const [level, mib] of [
    [5, 16],
    [6, 64],
  ] as const)
    test(`P8: answers beyond ${mib} MiB go after a minute at level ${level}, and all ids after ten`, () => {
      const { replica, held } = asked(level);
      const count = Math.floor((mib * 2 ** 20) / 999_000) + 2;
      const { questions } = replica.stack.workflows;
      const large = `"${"x".repeat(999_000)}"`;
      replica.turn(held, "hold", taking);
      for (let at = 1; at <= count; at++) {
        replica.apply(operation("workflow.ask", request(`q${at}`)));
        replica.turn(held, "hold", { used: `[${at}]`, replies: `answered q${at} ${large}` });
      }
      drain(replica, limits.answerKeepMinMs - 1_000);
      assert.equal(answer(replica, "q1").state, "answered");
      drain(replica, 3_000);
      assert.ok(questions.dataBytes <= mib * 2 ** 20);
      assert.ok(questions.dataBytes > (mib - 1) * 2 ** 20);
      assert.throws(() => answer(replica, "q1"), { code: "REQUESTDONE" });
      assert.deepEqual(
        [answer(replica).output, answer(replica, `q${count}`).state],
        ["7", "answered"],
      );
      drain(replica, limits.onceWindowMs);
      assert.deepEqual([questions.count, questions.dataBytes], [0, 0]);
    });

  test("questions share the limits of signals, and malformed replies are refused", () => {
    const { replica, held } = asked();
    for (let count = 1; count < limits.runSignalsMaxCount; count++) replica.signal("r");
    assert.match(replica.refusal("workflow.ask", request("more")), /^TOOMANY/);
    for (const replies of ["", "pending q", "answered", "answered q {", "rejected q 7"])
      assert.throws(() => replica.turn(held, "hold", { replies }), { code: /^BAD(VALUE|JSON)$/ });
  });
});
