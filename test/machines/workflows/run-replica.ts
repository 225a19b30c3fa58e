/** A test harness for the workflow `w`: applies verbs to a partition and returns responses. */
import assert from "node:assert/strict";
import { must } from "../../../src/base/assert.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import type { Operation } from "../../../src/machines/operation.ts";
import type { Outcome } from "../../../src/machines/outcome.ts";
import { type Cut, cutOperation } from "../../../src/machines/workflows/retry/cut.ts";
import { slotOfRun } from "../../../src/machines/workflows/run-row.ts";
import { operationOf, responseOf } from "../../../src/node/requests/request-operation.ts";
import type {
  AnyRequest,
  RequestOf,
  ResponseOf,
  Verb,
} from "../../../src/protocol/verbs/requests.ts";
import { BaseReplica, type Group, due, write } from "../base-replica.ts";
import { alice, start } from "../sessions/session-replica.ts";

export type Held = Pick<RequestOf<"workflow.turn">, "session" | "epoch" | "seen">;
type TurnRequest = Partial<RequestOf<"workflow.turn">>;

export const declined = '{"name":"Error","message":"declined"}';
export const record = Buffer.from('{"event":"cancel","atMs":1}');

export const named = (id: string) => ({ workflow: "w", id });

export function operation<V extends Verb>(verb: V, request: RequestOf<V>): Operation {
  return operationOf({ verb, request } as AnyRequest, { owner: alice, tag: "t" });
}

export class RunReplica extends BaseReplica {
  static with(settings: Partial<RequestOf<"workflow.define">> = {}, level = 2): RunReplica {
    const replica = new RunReplica(1);
    replica.moment.timestamp = start;
    replica.apply(levelOperation(level));
    replica.call("workflow.define", { workflow: "w", ...settings });
    return replica;
  }

  /** Returns a copy of this replica, as if restarted from a checkpoint. */
  reloaded(): RunReplica {
    return new RunReplica(2).restore(this);
  }

  apply(applied: Operation | Group, requestId?: string): Outcome {
    write(this.writer, applied, requestId);
    return must(this.commit()[0]);
  }

  /** Advances log time and handles one slice of the passed deadlines. */
  pass(ms: number): void {
    this.moment.timestamp += ms;
    this.apply(due);
  }

  /** Applies a verb and returns its response. Throws a TrubaError if it is rejected. */
  call<V extends Verb>(verb: V, request: RequestOf<V>, requestId?: string): ResponseOf<V> {
    return responseOf(verb, this.apply(operation(verb, request), requestId)) as ResponseOf<V>;
  }

  /** Asserts that the verb fails and changes nothing. Returns the error's code and text. */
  refusal<V extends Verb>(verb: V, request: RequestOf<V>): string {
    const { digest } = this.state;
    const outcome = this.apply(operation(verb, request));
    assert.ok(outcome.kind === "error", `${verb} is not refused`);
    assert.equal(this.state.digest, digest);
    return `${outcome.code} ${outcome.text}`;
  }

  /** Takes the run that has been due longest. */
  take(kind = "workflow w") {
    const [taken] = this.call("session.take", { kinds: [kind], count: 1 }).sessions;
    if (taken === undefined) return undefined;
    const run = must(taken.run);
    const held: Held = { session: taken.session, epoch: taken.epoch, seen: run.sent };
    const pendingSignals = run.signals.map(({ type, name, data }) =>
      [type, name, data].join(" ").trim(),
    );
    return { ...taken, run, held, pendingSignals };
  }

  /** Starts a run and takes it. No other run may be due. */
  begin(id: string, more: Partial<RequestOf<"workflow.start">> = {}): Held {
    this.call("workflow.start", { ...named(id), ...more });
    const { run, held } = must(this.take());
    assert.equal(run.id, id);
    return held;
  }

  turn(held: Held, next: TurnRequest["next"] = "hold", more: TurnRequest = {}) {
    const error = (next === "failed" || next === "blocked") && { data: declined };
    return this.call("workflow.turn", { ...held, next, ...error, ...more });
  }

  /** Plans going back, as a read does. Throws a TrubaError if it is refused. */
  cut(request: RequestOf<"workflow.retry">): Cut {
    return this.stack.workflows.reads.cut(request, this.moment.timestamp);
  }

  /** Plans going back, and applies it. */
  goBack(request: RequestOf<"workflow.retry">, requestId?: string): Outcome {
    return this.apply(cutOperation(request, this.cut(request)), requestId);
  }

  dryRun(request: RequestOf<"workflow.dryrun">): ResponseOf<"workflow.dryrun"> {
    const asked = { verb: "workflow.dryrun", request } as const;
    const { reads } = this.stack.workflows;
    return reads.read(asked, this.moment.timestamp) as ResponseOf<"workflow.dryrun">;
  }

  signal(id: string, name = "go", data?: string) {
    return this.call("workflow.signal", { ...named(id), name, ...(data && { data }) });
  }

  get(id: string): ResponseOf<"workflow.get"> {
    const asked = { verb: "workflow.get", request: named(id) } as const;
    return this.stack.workflows.reads.read(asked) as ResponseOf<"workflow.get">;
  }

  list(): ResponseOf<"workflow.list">["runs"] {
    const asked = { verb: "workflow.list", request: { workflow: "w", count: 1_000 } } as const;
    return (this.stack.workflows.reads.read(asked) as ResponseOf<"workflow.list">).runs;
  }

  /** Returns the digest and everything that can be read from the indexes. */
  view(): unknown {
    const { workflows, sessions } = this.stack;
    return {
      digest: this.state.digest,
      definitions: workflows.reads.definitions(),
      runs: this.list().map(({ id }) => this.get(id)),
      sessions: { ...sessions.totals },
      nextDue: this.stack.nextDue(),
      indexedCount: workflows.indexedCount,
    };
  }

  /** Checks that sessions, runs, names and indexes agree, and that each row belongs to a run. */
  checkInvariants(): void {
    const { workflows, sessions } = this.stack;
    const runs = this.list();
    const count = (...states: string[]) =>
      runs.filter(({ state }) => states.includes(state)).length;
    const { active, stored, dead } = sessions.totals;
    assert.equal(active + stored, count("running", "waiting", "blocked"));
    assert.equal(dead, count("failed"));
    assert.ok(count("waiting") <= stored);
    for (const table of [33, 34]) assert.equal(this.state.table(table)?.count, runs.length);
    for (const { id, state, error, endedAtMs } of runs) {
      const hasStopError =
        state === "cancelled" && ["TimeoutError", "Cancelled"].includes(error?.name ?? "");
      assert.equal(this.get(id).state, state);
      assert.equal(error !== undefined, state === "failed" || state === "blocked" || hasStopError);
      assert.equal(endedAtMs !== undefined, ["failed", "done", "cancelled"].includes(state));
    }
    const slots = new Set<unknown>(["all", 0, ...runs.map(({ id }) => slotOfRun(id))]);
    for (const { table, slotOf } of [...sessions.rowSlots(), ...workflows.rowSlots()])
      table.each((address) => assert.ok(slots.has(slotOf(address)), `table ${table.id}`));
  }
}
