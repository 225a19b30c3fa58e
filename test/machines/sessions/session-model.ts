/**
 * A simple model of a partition's sessions. It uses the real machine only to draw the random part
 * of a delay, which other tests check.
 */
import { must } from "../../../src/base/assert.ts";
import type { ErrorCode } from "../../../src/base/errors.ts";
import type { Moment } from "../../../src/machines/machine.ts";
import type { Outcome, SessionStatus } from "../../../src/machines/outcome.ts";
import type { Owner } from "../../../src/machines/owner.ts";
import type { KindSettings } from "../../../src/machines/sessions/kinds.ts";
import { kindDelayMs } from "../../../src/machines/sessions/repeat-time.ts";
import type { SessionVerb } from "../../../src/machines/sessions/session-operation.ts";
import type { SessionState } from "../../../src/protocol/results/session-results.ts";
import type { RequestOf } from "../../../src/protocol/verbs/requests.ts";

type WriteVerb = Exclude<SessionVerb, `session.${"get" | "list" | "kinds" | "createkind"}`>;

/** A request together with the owner that sends it. */
export type Asked = {
  readonly [V in WriteVerb]: {
    readonly verb: V;
    readonly request: RequestOf<V>;
    readonly owner: Owner;
  };
}[WriteVerb];

export type Action =
  | { readonly does: "verb"; readonly asked: Asked }
  | { readonly does: "due" }
  | { readonly does: "level" }
  | { readonly does: "disconnected" | "closed"; readonly owner: Owner }
  | { readonly does: "restarted"; readonly node: number; readonly incarnation: number }
  | { readonly does: "kinds"; readonly node: number; readonly kinds: readonly KindSettings[] }
  | { readonly does: "group"; readonly asked: readonly Asked[] };

export interface ModelSession {
  id: string;
  number: number;
  kind: number;
  state: SessionState;
  epoch: number;
  due: number;
  opened: number;
  repeats: number;
  owner: Owner;
  records: string[];
  /** The records of signals received while active, or `undefined` if there was no signal. */
  signals?: string[] | undefined;
  /** The arrival times of the most recent signals: those received at feature level 2. */
  signalTimes?: number[] | undefined;
  lastError?: string | undefined;
  failures?: number | undefined;
}

/** A kind, with the nodes that have configured it since it was opened. */
export type ModelKind = KindSettings & { closed: boolean; nodes: readonly number[] };

const second = 1_000;
const noSignals = { signals: undefined, signalTimes: undefined };

export class SessionModel {
  sessions = new Map<number, ModelSession>();
  kinds: ModelKind[] = [];
  level = 1;
  readonly moment: Moment = { timestamp: 0, position: 0, number: 0, seed: 0 };

  /** Returns the outcome, with empty error texts. */
  apply(timestamp: number, seed: number, action: Action): Outcome {
    Object.assign(this.moment, { timestamp, seed });
    if (action.does !== "level") this.moment.number++;
    switch (action.does) {
      case "level":
        this.level = 3;
        return { kind: "done" };
      case "due": {
        const silent = this.#sorted((one) => one.state === "active" && one.due <= timestamp);
        for (const one of silent)
          this.#putOff(one, this.#kindDue(one), "its owner was silent for too long");
        return { kind: "done" };
      }
      case "closed":
      case "disconnected":
        return this.#release(({ node, incarnation, connection }) => {
          const { owner } = action;
          return (
            node === owner.node &&
            incarnation === owner.incarnation &&
            connection === owner.connection
          );
        }, action.does === "closed");
      case "restarted":
        return this.#release(
          ({ node, incarnation }) => node === action.node && incarnation !== action.incarnation,
        );
      case "kinds":
        for (const kind of this.kinds) {
          if (action.kinds.some(({ number }) => number === kind.number)) continue;
          const moves = action.kinds.some(({ name }) => name === kind.name);
          if (moves || kind.nodes.every((node) => node === action.node)) kind.closed = true;
        }
        for (const kind of action.kinds) {
          const known = this.kinds.find(({ number }) => number === kind.number);
          const nodes = known === undefined || known.closed ? [] : known.nodes;
          this.kinds = this.kinds.filter((each) => each !== known);
          this.kinds.push({ ...kind, closed: false, nodes: [...nodes, action.node] });
        }
        return { kind: "done" };
      case "group": {
        const before = structuredClone({ sessions: this.sessions, kinds: this.kinds });
        const outcomes: Outcome[] = [];
        for (const [index, each] of action.asked.entries()) {
          this.moment.number++;
          const outcome = this.#verb(each);
          if (outcome.kind === "error") {
            Object.assign(this, before);
            return { kind: "aborted", index, code: outcome.code, text: "" };
          }
          outcomes.push(outcome);
        }
        return { kind: "group", outcomes };
      }
      case "verb":
        return this.#verb(action.asked);
      default:
        return action satisfies never;
    }
  }

  ofState(state: SessionState): ModelSession[] {
    return this.#sorted((one) => one.state === state);
  }

  nextStored(names: readonly string[]): number {
    const numbers = this.#numbersOf(names);
    const dues = this.ofState("stored").filter(({ kind }) => numbers.includes(kind));
    return Math.min(Infinity, ...dues.map(({ due }) => due));
  }

  nextDue(): number {
    return Math.min(Infinity, ...this.ofState("active").map(({ due }) => due));
  }

  #verb(asked: Asked): Outcome {
    switch (asked.verb) {
      case "session.new":
        return this.#open(asked.request, asked.owner);
      case "session.take":
        return this.#take(asked.request, asked.owner);
      case "session.signal":
        return this.#signal(asked.request);
      case "session.revive": {
        const one = this.#find(asked.request.session);
        if (one === undefined) return error("NOSESSION");
        if (one.state !== "dead") return error("NOTDEAD");
        Object.assign(one, { state: "stored", due: this.moment.timestamp, repeats: 0 });
        one.failures = undefined;
        one.epoch = this.moment.number;
        return outcomeOf("stored", one);
      }
      case "session.closekind": {
        const named = this.kinds.filter(({ name }) => name === asked.request.kind);
        if (named.length === 0) return error("NOKIND");
        const open = named.filter(({ closed }) => !closed);
        for (const kind of open) kind.closed = true;
        return { kind: "count", count: Math.min(1, open.length) };
      }
      case "session.remove": {
        const one = this.#find(asked.request.session);
        if (one === undefined) return { kind: "count", count: 0 };
        if (!this.#hasKind(one, asked.request.kind)) return error("NOSESSION");
        return { kind: "count", count: Number(this.sessions.delete(one.number)) };
      }
      case "session.turn":
      case "session.append":
      case "session.replace":
      case "session.touch":
      case "session.reclaim":
      case "session.delete":
      case "session.store":
        return this.#held(asked);
      default:
        return asked satisfies never;
    }
  }

  #open(
    { kind: name, data, tag, detached, afterMs }: RequestOf<"session.new">,
    owner: Owner,
  ): Outcome {
    const named = this.kinds.filter((each) => each.name === name);
    if (named.length === 0) return error("NOKIND");
    const kind = named.find(({ closed }) => !closed);
    if (kind === undefined) return error("KINDCLOSED");
    if ((data?.length ?? 0) > kind.maxBytes) return error("SESSIONTOOLONG");
    const { number, timestamp } = this.moment;
    const one: ModelSession = {
      id: `{${tag ?? "t"}}${number.toString(16).padStart(16, "0")}`,
      number,
      kind: kind.number,
      state: "active",
      epoch: number,
      due: timestamp + kind.silenceMs,
      opened: timestamp,
      repeats: 0,
      owner: detached === true ? { node: 0, incarnation: 0, connection: 0 } : owner,
      records: data === undefined ? [] : [Buffer.from(data).toString("latin1")],
    };
    if (afterMs !== undefined) Object.assign(one, { state: "stored", due: this.#after(afterMs) });
    this.sessions.set(number, one);
    return outcomeOf("created", one);
  }

  #signal({ session, data, kind }: RequestOf<"session.signal">): Outcome {
    const one = this.#find(session);
    if (one === undefined || !this.#hasKind(one, kind)) return error("NOSESSION");
    if (one.state === "dead") return error("REPEATLIMIT");
    const signals = [...(one.signals ?? [])];
    if (data !== undefined) {
      signals.push(Buffer.from(data).toString("latin1"));
      const { length } = [...one.records, ...signals].join("");
      if (length > this.#kindOf(one).maxBytes) return error("SESSIONTOOLONG");
      if (this.level > 1) one.signalTimes = [...(one.signalTimes ?? []), this.moment.timestamp];
    }
    one.signals = signals;
    if (one.state === "active") return outcomeOf("touched", one);
    return this.#wake(one, Math.min(one.due, this.moment.timestamp));
  }

  #wake(one: ModelSession, due: number): Outcome {
    one.records.push(...must(one.signals));
    Object.assign(one, { state: "stored", due, repeats: 0, failures: undefined });
    Object.assign(one, noSignals);
    return outcomeOf("stored", one);
  }

  #take({ kinds, count }: RequestOf<"session.take">, owner: Owner): Outcome {
    if (kinds.some((name) => this.kinds.every((each) => each.name !== name)))
      return error("NOKIND");
    const { number, timestamp } = this.moment;
    const numbers = this.#numbersOf(kinds);
    const ready = this.ofState("stored")
      .filter(({ kind, due }) => numbers.includes(kind) && due <= timestamp)
      .sort((a, b) => a.due - b.due || a.epoch - b.epoch || a.number - b.number);
    const sessions = ready.slice(0, count).map((one) => {
      const kind = this.#kindOf(one);
      one.repeats++;
      Object.assign(one, {
        state: "active",
        owner,
        epoch: number,
        due: timestamp + kind.silenceMs,
      });
      return {
        session: one.id,
        epoch: number,
        kind: kind.name,
        repeats: one.repeats,
        createdAtMs: one.opened,
        records: one.records.map((record) => Buffer.from(record, "latin1")),
        ...(one.failures === undefined ? {} : { failures: one.failures }),
      };
    });
    return { kind: "sessions", sessions };
  }

  #held(
    asked: Extract<
      Asked,
      {
        verb: `session.${"append" | "replace" | "touch" | "reclaim" | "delete" | "store" | "turn"}`;
      }
    >,
  ): Outcome {
    const { session, epoch } = asked.request;
    const one = this.#find(session);
    if (one === undefined) return error("NOSESSION");
    if (one.state === "dead") return error("REPEATLIMIT");
    if (one.state === "stored" || one.epoch !== epoch) return error("FENCED");
    const { maxBytes, silenceMs } = this.#kindOf(one);
    if (asked.verb === "session.delete") return this.#delete(one);
    if (asked.verb === "session.turn") return this.#turn(one, asked.request);
    if (asked.verb === "session.store") {
      const { afterMs, reason } = asked.request;
      one.lastError = reason;
      if (reason === undefined) one.failures = undefined;
      return this.#putOff(one, afterMs === undefined ? this.#kindDue(one) : this.#after(afterMs));
    }
    if (asked.verb === "session.reclaim") one.owner = asked.owner;
    else if (asked.verb !== "session.touch") {
      const added = Buffer.from(asked.request.data).toString("latin1");
      const records = asked.verb === "session.append" ? [...one.records, added] : [added];
      if ([...records, ...(one.signals ?? [])].join("").length > maxBytes)
        return error("SESSIONTOOLONG");
      one.records = records;
    }
    one.due = this.moment.timestamp + silenceMs;
    const status = {
      "session.append": "appended",
      "session.replace": "replaced",
      "session.touch": "touched",
      "session.reclaim": "touched",
    } as const;
    return outcomeOf(status[asked.verb], one);
  }

  #delete(one: ModelSession): Outcome {
    this.sessions.delete(one.number);
    return outcomeOf("deleted", { ...one, records: [], due: 0 });
  }

  #turn(one: ModelSession, turn: RequestOf<"session.turn">): Outcome {
    const { next = "hold", afterMs = 0, seen = Infinity, reason } = turn;
    const { maxBytes, silenceMs } = this.#kindOf(one);
    const { timestamp, number } = this.moment;
    const signals = one.signals ?? [];
    if (signals.length > seen) return error("SIGNALLED");
    if (next === "delete") return this.#delete(one);
    if (turn.records !== undefined) {
      const added = turn.records.map((record) => Buffer.from(record).toString("latin1"));
      const records = turn.replace === true ? added : [...one.records, ...added];
      if ([...records, ...signals].join("").length > maxBytes) return error("SESSIONTOOLONG");
      Object.assign(one, { records, repeats: Math.min(one.repeats, 1), failures: undefined });
    }
    if (next === "hold")
      return outcomeOf("appended", Object.assign(one, { due: timestamp + silenceMs }));
    if (next === "release") one.repeats = Math.max(0, one.repeats - 1);
    else {
      one.lastError = reason;
      one.failures = next === "retry" ? (one.failures ?? 0) + 1 : undefined;
    }
    if (next === "sleep") one.repeats = 0;
    if (next !== "dead") return this.#putOff(one, timestamp + afterMs);
    one.records.push(...signals);
    Object.assign(one, { state: "dead", due: 0, epoch: number, ...noSignals });
    one.lastError ??= `it was given up after ${one.repeats} deliveries`;
    return outcomeOf("dead", one);
  }

  #hasKind(one: ModelSession, name: string | undefined): boolean {
    return name === undefined || name === this.#kindOf(one).name;
  }

  #putOff(one: ModelSession, due: number, cause?: string): Outcome {
    const { maxRepeats } = this.#kindOf(one);
    one.epoch = this.moment.number;
    one.owner = { node: 0, incarnation: 0, connection: 0 };
    if (one.signals !== undefined) return this.#wake(one, this.moment.timestamp);
    const dead = maxRepeats > 0 && one.repeats >= maxRepeats;
    one.state = dead ? "dead" : "stored";
    one.due = dead ? 0 : due;
    if (dead && this.level > 1)
      one.lastError = cause ?? one.lastError ?? `it was given up after ${one.repeats} deliveries`;
    return outcomeOf(one.state, one);
  }

  #release(isGone: (owner: Owner) => boolean, isOrderly = false): Outcome {
    const gone = this.ofState("active").filter(
      ({ owner }) => owner.connection !== 0 && isGone(owner),
    );
    for (const one of gone) {
      if (isOrderly) one.repeats = Math.max(0, one.repeats - 1);
      this.#putOff(
        one,
        this.moment.timestamp,
        isOrderly ? undefined : "its owner's connection ended",
      );
    }
    return { kind: "count", count: gone.length };
  }

  #kindDue(one: ModelSession): number {
    const kind = this.#kindOf(one);
    return this.#after(kindDelayMs(kind, this.moment, one.number));
  }

  #after(ms: number): number {
    const { timestamp } = this.moment;
    return ms === 0 ? timestamp : Math.ceil((timestamp + ms) / second) * second;
  }

  #kindOf(one: ModelSession): KindSettings & { closed: boolean } {
    return must(this.kinds.find(({ number }) => number === one.kind));
  }

  #numbersOf(names: readonly string[]): number[] {
    return this.kinds.filter(({ name }) => names.includes(name)).map(({ number }) => number);
  }

  #find(id: string): ModelSession | undefined {
    return [...this.sessions.values()].find((one) => one.id === id);
  }

  #sorted(keep: (one: ModelSession) => boolean): ModelSession[] {
    return [...this.sessions.values()].filter(keep).sort((a, b) => a.number - b.number);
  }
}

function outcomeOf(status: SessionStatus, one: ModelSession): Outcome {
  return {
    kind: "session",
    status,
    session: one.id,
    epoch: one.epoch,
    dueAtMs: one.due,
    recordsCount: one.records.length,
    bytes: one.records.join("").length,
  };
}

function error(code: ErrorCode): Outcome & { kind: "error" } {
  return { kind: "error", code, text: "" };
}
