/** Going back is planned by a read, and applied only to the run that it was planned for. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { reworded } from "../../../src/machines/error-wording.ts";
import { cutOperation } from "../../../src/machines/workflows/retry/cut.ts";
import { takenKind } from "../../../src/protocol/workflow-names.ts";
import { disconnected } from "../base-replica.ts";
import { alice } from "../sessions/session-replica.ts";
import { type Held, RunReplica, named } from "./run-replica.ts";

const hourMs = 3_600_000;
const run = named("r");
const request = { ...run, from: "quote" };

function step(name: string, cause: number): Buffer {
  const event = { event: "done", type: "step", name, occurrence: 1, atMs: 1, cause };
  return Buffer.from(JSON.stringify(event));
}

const take = (replica: RunReplica) => must(replica.take(takenKind("w", 1, true)));

/** The run has made the step `quote`. */
function quoted(replica: RunReplica, next: "waiting" | "failed" | "blocked"): Held {
  const held = replica.begin("r");
  const untilMs = replica.moment.timestamp + hourMs;
  replica.turn(held, next, { records: [step("quote", -1)], ...(next !== "failed" && { untilMs }) });
  return held;
}

function wake(replica: RunReplica): void {
  if (replica.get("r").state === "failed") replica.call("workflow.retry", run);
  else replica.pass(hourMs);
}

function interrupted(level: number): RunReplica {
  const replica = RunReplica.with({}, level);
  replica.turn(replica.begin("r"), "hold", { records: [step("quote", -1)] });
  replica.apply(disconnected(alice));
  for (let count = 0; count < 2; count++) replica.pass(hourMs);
  return replica;
}

suite("a planned cut", () => {
  const changes: Record<string, (replica: RunReplica) => unknown> = {
    "has received a signal": (replica) => replica.signal("r"),
    "is being cancelled": (replica) => replica.call("workflow.cancel", run),
    "has gone back": (replica) => replica.goBack(request),
    "has been taken by a worker"(replica) {
      wake(replica);
      take(replica);
    },
    "has made another step"(replica) {
      const { state } = replica.get("r");
      wake(replica);
      const next = state === "failed" ? state : "waiting";
      replica.turn(take(replica).held, next, { records: [step("book", 0)] });
    },
    "has restarted, and has the same history again"(replica) {
      const { state } = replica.get("r");
      wake(replica);
      replica.turn(take(replica).held, "restart");
      const next = state === "failed" ? state : "waiting";
      replica.turn(take(replica).held, next, { records: [step("quote", -1)] });
    },
    "has finished"(replica) {
      wake(replica);
      replica.turn(take(replica).held, "done");
    },
    "has been replaced by one with the same id and history"(replica) {
      const { state } = replica.get("r");
      replica.call("workflow.remove", run);
      quoted(replica, state === "failed" ? state : "waiting");
    },
  };

  for (const state of ["waiting", "failed"] as const)
    for (const [change, make] of Object.entries(changes))
      test(`is refused if the ${state} run ${change}`, () => {
        const replica = RunReplica.with({}, 6);
        quoted(replica, state);
        const planned = cutOperation(request, replica.cut(request));
        assert.notEqual(replica.reloaded().apply(planned).kind, "error");
        make(replica);
        const before = replica.view();
        const outcome = replica.apply(planned);
        assert.ok(outcome.kind === "error");
        assert.match(`${outcome.code} ${reworded(outcome).text}`, /^RUNSTATE .* has changed since/);
        assert.deepEqual(replica.view(), before);
      });

  test("fences the worker that is replaying a blocked run", () => {
    const replica = RunReplica.with({}, 6);
    quoted(replica, "blocked");
    replica.pass(hourMs);
    const { held } = take(replica);
    assert.notEqual(replica.goBack(request).kind, "error");
    assert.match(replica.refusal("workflow.turn", { ...held, next: "done" }), /^FENCED/);
  });

  test("P3: is applied once with a request id, and a repeat without a cut gets its outcome", () => {
    const replica = RunReplica.with({}, 6);
    quoted(replica, "failed");
    assert.equal(replica.apply(cutOperation(request)).kind, "error");
    const first = replica.goBack(request, "id");
    replica.turn(take(replica).held, "failed", { records: [step("quote", -1)] });
    const before = replica.get("r");
    assert.deepEqual(replica.apply(cutOperation(request), "id"), first);
    assert.deepEqual(replica.goBack(request, "id"), first);
    const other = replica.apply(cutOperation({ ...run, from: "book" }), "id");
    assert.equal(other.kind === "error" && other.code, "REQUESTREUSED");
    assert.deepEqual(replica.get("r"), before);
  });
});

suite("a delivery that ends without a turn", () => {
  test("keeps the run from going back until a worker has replayed it", () => {
    const replica = interrupted(6).reloaded();
    const next = take(replica);
    assert.equal(next.run.wasInterrupted, true);
    replica.turn(next.held, "blocked", { untilMs: replica.moment.timestamp + hourMs });
    assert.throws(() => replica.cut(request), { code: "RUNSTATE", message: /worker was lost/ });
    replica.pass(hourMs);
    replica.turn(take(replica).held, "waiting");
    assert.notEqual(replica.goBack(request).kind, "error");
    assert.equal(take(replica).run.wasInterrupted, undefined);
  });

  test("is not noted below feature level 6", () => {
    assert.equal(take(interrupted(5)).run.wasInterrupted, undefined);
  });
});
