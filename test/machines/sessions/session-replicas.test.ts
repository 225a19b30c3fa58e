/**
 * Applies random session requests to a replica that never restarts, a replica that does, and the
 * model. All three must agree on outcomes, deadlines and order, and the replicas on digests (P5).
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { levelOperation } from "../../../src/machines/members/level.ts";
import type { Operation } from "../../../src/machines/operation.ts";
import type { Outcome } from "../../../src/machines/outcome.ts";
import type { Owner } from "../../../src/machines/owner.ts";
import {
  kindsOperation,
  sessionOperation,
} from "../../../src/machines/sessions/session-operation.ts";
import { closed } from "../../../src/partition/own-operations.ts";
import { pluck } from "../../support/checks.ts";
import { type Draws, forSeedsAsync } from "../../state/draws.ts";
import { outcomesText } from "../replica.ts";
import { DiskReplica } from "../disk-replica.ts";
import { type Action, type Asked, SessionModel } from "./session-model.ts";
import {
  type Group,
  SessionReplica,
  disconnected,
  due,
  kind,
  restarted,
  start,
} from "./session-replica.ts";
import { byRound } from "../../support/round.ts";

interface Step {
  readonly timestamp: number;
  readonly seed: number;
  readonly action: Action;
}

const names = ["mail", "bill", "post", "none"];

/** Generates requests: mostly valid, some with stale ids and epochs. */
class Clients {
  readonly #draws: Draws;
  readonly #model: SessionModel;
  readonly #ids: string[] = ["{t}00000000000000ff"];
  readonly #epochs: number[] = [1];
  #incarnation = 1;

  constructor(draws: Draws, model: SessionModel) {
    this.#draws = draws;
    this.#model = model;
  }

  next(timestamp: number): Action {
    const draws = this.#draws;
    if (this.#model.nextDue() <= timestamp && draws.oneIn(2)) return { does: "due" };
    if (this.#model.level === 1 && draws.oneIn(60)) return { does: "level" };
    if (this.#model.level > 1 && draws.oneIn(25)) return { does: "closed", owner: this.#owner() };
    if (draws.oneIn(25)) return { does: "disconnected", owner: this.#owner() };
    if (draws.oneIn(60))
      return { does: "restarted", node: 1 + draws.below(2), incarnation: ++this.#incarnation };
    if (draws.oneIn(40) || this.#model.kinds.length === 0) return this.#kinds();
    if (!draws.oneIn(6)) return { does: "verb", asked: this.#verb() };
    return { does: "group", asked: Array.from({ length: draws.below(5) }, () => this.#verb()) };
  }

  /** Remembers the ids and epochs in an outcome. */
  learn(outcome: Outcome): void {
    if (outcome.kind === "session") {
      if (outcome.status === "created") this.#ids.push(outcome.session);
      this.#epochs.push(outcome.epoch);
    } else if (outcome.kind === "sessions")
      for (const { epoch } of outcome.sessions) this.#epochs.push(epoch);
    else if (outcome.kind === "group") for (const each of outcome.outcomes) this.learn(each);
  }

  #owner(): Owner {
    const draws = this.#draws;
    if (draws.oneIn(8)) return { node: 0, incarnation: 0, connection: 0 };
    return {
      node: 1 + draws.below(2),
      incarnation: this.#incarnation,
      connection: 1 + draws.below(3),
    };
  }

  #kinds(): Action {
    const draws = this.#draws;
    const kinds = names.slice(0, 3).flatMap((name, at) => {
      if (draws.oneIn(6)) return [];
      const number = draws.oneIn(10) ? 10 + at + draws.below(2) * 10 : at;
      return kind(name, {
        number,
        delayMs: draws.pick([0, 1, 999, 5_000]),
        spreadMs: draws.pick([0, 0, 1, 3_000]),
        maxRepeats: draws.pick([0, 1, 2, 3]),
        maxBytes: draws.pick([0, 10, 100]),
        silenceMs: draws.pick([1_000, 2_500, 30_000]),
      });
    });
    return { does: "kinds", node: 1 + draws.below(2), kinds };
  }

  #verb(): Asked {
    const draws = this.#draws;
    const owner = this.#owner();
    if (draws.oneIn(4)) {
      const data = draws.oneIn(2) ? { data: this.#data() } : {};
      const rest = draws.oneIn(5) ? { detached: true, tag: draws.pick(["t", "u", "Ёж"]) } : {};
      const after = draws.oneIn(5) ? { afterMs: draws.pick([0, 1_500]) } : {};
      return {
        verb: "session.new",
        request: { kind: draws.pick(names), ...data, ...rest, ...after },
        owner,
      };
    }
    if (draws.oneIn(4)) {
      const kinds = draws.pick([["mail"], ["bill", "mail"], ["post", "mail", "bill"], ["none"]]);
      return { verb: "session.take", request: { kinds, count: 1 + draws.below(4) }, owner };
    }
    if (draws.oneIn(60))
      return { verb: "session.closekind", request: { kind: draws.pick(names) }, owner };
    if (draws.oneIn(8)) return { verb: "session.revive", request: { session: this.#id() }, owner };
    const held = this.#held();
    if (this.#model.level > 1 && draws.oneIn(2)) return this.#newVerb(held, owner);
    if (draws.oneIn(8)) {
      const data = draws.oneIn(3) ? {} : { data: this.#data() };
      return { verb: "session.signal", request: { session: held.session, ...data }, owner };
    }
    const afterMs = draws.pick([-1, 0, 1, 1_000, 1_500, 7_001]);
    const store = afterMs < 0 ? held : { ...held, afterMs };
    return draws.pick<Asked>([
      { verb: "session.append", request: { ...held, data: this.#data() }, owner },
      { verb: "session.append", request: { ...held, data: this.#data() }, owner },
      { verb: "session.replace", request: { ...held, data: this.#data() }, owner },
      { verb: "session.touch", request: held, owner },
      { verb: "session.delete", request: held, owner },
      { verb: "session.store", request: store, owner },
      { verb: "session.store", request: { ...store, reason: `причина ${afterMs}` }, owner },
    ]);
  }

  /** Generates a request that uses the verbs and fields of feature levels 2 and 3. */
  #newVerb(held: { session: string; epoch: number }, owner: Owner): Asked {
    const draws = this.#draws;
    const named = { session: held.session, kind: draws.pick(names) };
    if (draws.oneIn(8)) return { verb: "session.reclaim", request: held, owner };
    if (draws.oneIn(10)) return { verb: "session.remove", request: named, owner };
    if (draws.oneIn(4))
      return { verb: "session.signal", request: { ...named, data: this.#data() }, owner };
    const records = Array.from({ length: draws.below(3) }, () => this.#data());
    const end = draws.pick([
      {},
      { seen: 0 },
      { next: "sleep", afterMs: 7 },
      { next: "retry", afterMs: 1_500, reason: "no stock" },
      { next: "retry" },
      { next: "release", afterMs: 30 },
      { next: "dead" },
      { next: "delete", seen: 0 },
    ] as const);
    const added = records.length === 0 ? {} : { records, replace: draws.oneIn(4) };
    return { verb: "session.turn", request: { ...held, ...added, ...end }, owner };
  }

  #held(): { session: string; epoch: number } {
    const active = this.#model.ofState("active");
    if (active.length > 0 && !this.#draws.oneIn(4)) {
      const { id, epoch } = this.#draws.pick(active);
      return { session: id, epoch: this.#draws.oneIn(8) ? this.#draws.pick(this.#epochs) : epoch };
    }
    return { session: this.#id(), epoch: this.#draws.pick(this.#epochs) };
  }

  #id(): string {
    const dead = this.#model.ofState("dead");
    if (dead.length > 0 && this.#draws.oneIn(2)) return this.#draws.pick(dead).id;
    return this.#draws.pick(this.#ids);
  }

  #data(): Buffer {
    return this.#draws.bytes(this.#draws.pick([0, 1, 5, 9, 40]));
  }
}

function operationOf({ verb, request, owner }: Asked): Operation {
  return sessionOperation(verb, request, { owner, tag: "t" });
}

function written(action: Action): Operation | Group {
  switch (action.does) {
    case "due":
      return due;
    case "level":
      return levelOperation(3);
    case "closed":
      return { ...closed(action.owner), slot: 0 };
    case "disconnected":
      return disconnected(action.owner);
    case "restarted":
      return restarted(action.node, action.incarnation);
    case "kinds":
      return kindsOperation(action.kinds, action.node);
    case "group":
      return { group: action.asked.map(operationOf) };
    case "verb":
      return operationOf(action.asked);
    default:
      return action satisfies never;
  }
}

function applyStep(replica: SessionReplica, { timestamp, seed, action }: Step): Outcome {
  Object.assign(replica.moment, { timestamp, seed });
  return replica.apply(written(action));
}

/** Strips error texts, which the model lacks, and signals, which `compareStates` checks. */
function plain(outcome: Outcome): Outcome {
  if (outcome.kind === "error" || outcome.kind === "aborted") return { ...outcome, text: "" };
  if (outcome.kind === "group") return { ...outcome, outcomes: outcome.outcomes.map(plain) };
  if (outcome.kind !== "session") return outcome;
  const { signals: _, ...rest } = outcome;
  return rest;
}

function compareStates(replica: SessionReplica, model: SessionModel): void {
  for (const one of model.sessions.values()) {
    const { texts, ...info } = replica.get(one.id);
    assert.deepEqual(
      [
        info.state,
        info.epoch,
        info.dueAtMs,
        info.repeats,
        info.createdAtMs,
        info.recordsCount,
        texts,
      ],
      [one.state, one.epoch, one.due, one.repeats, one.opened, one.records.length, one.records],
    );
    assert.equal(info.lastError, one.lastError);
    const { signals = [] } = replica.stack.sessions.read("session.get", { session: one.id });
    const records = signals.map(({ record }) => Buffer.from(record).toString("latin1"));
    const times = one.signalTimes ?? [];
    assert.deepEqual(records, one.signals ?? []);
    assert.deepEqual(pluck(signals.slice(signals.length - times.length), "atMs"), times);
  }
  for (const state of ["active", "stored", "dead"] as const)
    assert.deepEqual(
      replica.list({ state, count: 1_000 }),
      pluck(model.ofState(state), "id"),
      state,
    );
  const records = [...model.sessions.values()].reduce((sum, one) => sum + one.records.length, 0);
  let notes = Number(model.level > 1);
  for (const { signals, signalTimes = [], lastError, failures } of model.sessions.values()) {
    notes += [signals, lastError, failures].filter((each) => each !== undefined).length;
    notes += (signals?.length ?? 0) + signalTimes.length;
  }
  const rows = model.sessions.size + records + notes + model.kinds.length;
  assert.equal(replica.state.rows, rows, "no row is left over");
}

function compareIndexes(replica: SessionReplica, model: SessionModel): void {
  const { sessions } = replica.stack;
  assert.equal(sessions.nextDue(), model.nextDue(), "first silence");
  for (const kinds of [["mail"], ["bill"], ["post"], ["mail", "bill", "post"]]) {
    assert.equal(
      sessions.nextStored(kinds),
      model.nextStored(kinds),
      `first stored of ${kinds.join()}`,
    );
  }
  const count = (state: "active" | "stored" | "dead"): number => model.ofState(state).length;
  const totals = { active: count("active"), stored: count("stored"), dead: count("dead") };
  assert.deepEqual({ ...sessions.totals }, totals);
  const sum = { active: 0, stored: 0, dead: 0 };
  for (const name of new Set(model.kinds.map((each) => each.name)))
    for (const state of ["active", "stored", "dead"] as const)
      sum[state] += sessions.totalsOf(name)[state];
  assert.deepEqual(sum, totals, "totals of the kinds");
}

/** Counts statuses and errors, to show that the runs reach them all. */
const met = new Map<string, number>();

function note(outcome: Outcome): void {
  const text =
    outcome.kind === "session"
      ? outcome.status
      : outcome.kind === "error" || outcome.kind === "aborted"
        ? outcome.code
        : outcome.kind === "sessions" && outcome.sessions.length === 0
          ? "nothing due"
          : outcome.kind;
  met.set(text, (met.get(text) ?? 0) + 1);
}

async function checkRandomHistory(draws: Draws): Promise<void> {
  const steady = new SessionReplica({ indexSeed: draws.seed });
  const disk = new DiskReplica(draws, (indexSeed) => new SessionReplica({ indexSeed }));
  const model = new SessionModel();
  const clients = new Clients(draws, model);
  const log: { step: Step; text: string }[] = [];
  let timestamp = start;

  const step = (): void => {
    if (draws.oneIn(3)) timestamp += draws.pick([1, 40, 500, 1_000, 1_000, 7_000]);
    const next: Step = { timestamp, seed: draws.below(2 ** 32), action: clients.next(timestamp) };
    const outcome = applyStep(steady, next);
    const text = outcomesText([outcome]);
    log.push({ step: next, text });
    const expected = model.apply(timestamp, next.seed, next.action);
    assert.equal(
      outcomesText([plain(outcome)]),
      outcomesText([expected]),
      JSON.stringify(next.action),
    );
    assert.equal(
      outcomesText([applyStep(disk.replica, next)]),
      text,
      "outcome of the other replica",
    );
    clients.learn(outcome);
    note(outcome);
    compare();
  };
  const compare = (): void => {
    assert.equal(disk.replica.state.digest, steady.state.digest, "digest");
    assert.deepEqual(disk.replica.moment, steady.moment);
    for (const replica of [steady, disk.replica]) compareIndexes(replica, model);
  };
  const restart = (): Promise<void> =>
    disk.restart((replica, position) => {
      for (const { step: each, text } of log.slice(position))
        assert.equal(outcomesText([applyStep(replica, each)]), text, "outcome applied again");
    });

  for (let i = 0; i < 220; i++) {
    if (draws.oneIn(30)) {
      await disk.checkpoint(() => {
        if (draws.oneIn(2)) step();
      });
    } else if (draws.oneIn(40)) {
      await restart();
      compareStates(disk.replica, model);
    } else step();
    if (i % 20 === 0) compareStates(steady, model);
  }
  await restart();
  compare();
  compareStates(disk.replica, model);
  await disk.close();
}

suite("random session operations on replicas of one log (P4, P5)", () => {
  test("S21: a randomly restarting replica, a steady replica and the session model always agree", async () => {
    await forSeedsAsync(1, byRound({ short: 24, long: 40 }), checkRandomHistory);
  });

  test("the random session histories reached every status and every error", () => {
    const statuses = "created appended replaced touched deleted stored dead";
    const errors = "NOSESSION FENCED REPEATLIMIT NOTDEAD NOKIND KINDCLOSED SESSIONTOOLONG";
    const others = ["sessions", "nothing due", "group", "count", "done"];
    const all = [...statuses.split(" "), ...errors.split(" "), ...others];
    assert.ok(met.has("SIGNALLED"), "SIGNALLED");
    for (const each of all)
      assert.ok(
        (met.get(each) ?? 0) >= byRound({ short: 1, long: 10 }),
        `${each}: ${met.get(each)}`,
      );
  });
});
