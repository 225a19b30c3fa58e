/**
 * The session state machine. A session collects records under one owner at a time, and is
 * redelivered until it is deleted (P4). Its states are:
 *
 *     active   held until its owner deletes or stores it, falls silent or disconnects
 *     stored   waiting for its due time, and then for a client to take it
 *     dead     kept after the repeat limit of its kind, until it is revived
 *
 * Each delivery, and its end, sets a new *epoch*, the operation's number, so the former owner is
 * FENCED. A reclaim keeps the epoch: it moves the session to another connection of the same client.
 * See `session-row.ts`, `session-records.ts` and `kind-rows.ts` for the tables, and
 * `session-operation.ts` for the operations.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { Steps } from "../../base/time/steps.ts";
import type { DeliveredSession, RequestOf, ResponseOf } from "../../protocol/verbs/requests.ts";
import { parseTakenKind } from "../../protocol/workflow-names.ts";
import type { State } from "../../state/state.ts";
import { Breakers } from "../failures/breakers.ts";
import type { Moment, TimedMachine } from "../machine.ts";
import type { MachineContext } from "../notices.ts";
import { type OperationReader, operationCodes, type CodeOf, codesOf } from "../operation.ts";
import { type Outcome, type SessionOutcome, done } from "../outcome.ts";
import {
  type Holder,
  type Owner,
  type Release,
  detached,
  readOwner,
  reservationFor,
} from "../owner.ts";
import type { RowSlot, TableSlots } from "../row-slots.ts";
import { supports } from "../rule-levels.ts";
import { ErrorRows } from "./error-rows.ts";
import { KindRows, kindsLayout } from "./kind-rows.ts";
import type { KindSettings } from "./kinds.ts";
import { type Lane, nextLane } from "./lanes.ts";
import { Pacing } from "./pacing.ts";
import { parseSessionId, sessionIdText } from "./session-id.ts";
import { SessionIndex, type SessionTotals } from "./session-index.ts";
import { type SessionOpening, SessionLifecycle } from "./session-lifecycle.ts";
import { SessionNotes } from "./session-notes.ts";
import {
  flagData,
  flagDetached,
  flagStored,
  takeConfirms,
  takeIsolates,
} from "./session-operation.ts";
import {
  type RunLayer,
  type SessionReadVerb,
  type SessionTables,
  getSession,
  kindNumbers,
  listKinds,
  listSessions,
} from "./session-read.ts";
import { SessionRecords } from "./session-records.ts";
import { fenced, kindClosed, noKind, noSession, otherKind, repeatLimit } from "./session-errors.ts";
import { type SessionRow, SessionRows } from "./session-row.ts";
import { sessionIdLayout } from "./session-id.ts";
import { turnLayout } from "./turn-operation.ts";

const breakersTableId = 59;

/** The session operations allowed on a run. A store or turn only releases it, uncounted. */
const codesForRuns: ReadonlySet<number> = new Set([
  operationCodes.sessionTouch,
  operationCodes.sessionReclaim,
  operationCodes.sessionStore,
  operationCodes.sessionTurn,
]);

export class SessionMachine implements TimedMachine, Holder {
  readonly codes = codesOf("session");
  /** Called when a session is stored or rescheduled. Runs during apply, so it must defer work. */
  onReady: (() => void) | undefined;
  readonly #kinds: KindRows;
  readonly #rows: SessionRows;
  readonly #index: SessionIndex;
  readonly #tables: SessionTables;
  readonly #life: SessionLifecycle;
  #runs: RunLayer | undefined;

  constructor(state: State, context: MachineContext) {
    this.#kinds = new KindRows(state);
    this.#rows = new SessionRows(state);
    this.#index = new SessionIndex(this.#rows, state.heap);
    this.#index.onStored = () => this.onReady?.();
    this.#tables = {
      kinds: this.#kinds,
      rows: this.#rows,
      records: new SessionRecords(state, context),
      notes: new SessionNotes(state, context),
      index: this.#index,
      pacing: new Pacing(state, this.#kinds, context),
      breakers: new Breakers(state, {
        tableId: breakersTableId,
        pressure: context.pressure,
        onChange: () => this.onReady?.(),
      }),
      errors: new ErrorRows(state, context),
      context,
      runs: () => must(this.#runs, "the session machine has no workflow layer"),
    };
    this.#tables.records.errors = this.#tables.errors;
    this.#life = new SessionLifecycle(this.#tables);
  }

  /** Changes the settings of a kind that a definition has declared. */
  applyDeclared(name: string, settings: Partial<KindSettings>): Outcome {
    const kind = this.#kinds.forNew(name);
    if (kind === undefined) return noKind(name);
    if (kind.closed) return kindClosed(name);
    this.#kinds.alter(kind, settings);
    return done;
  }

  settingsOf(name: string): KindSettings | undefined {
    return this.#kinds.forNew(name);
  }

  /** Attaches the workflow layer, which changes its own sessions directly, not by operations. */
  addLayer(runs: RunLayer): { readonly tables: SessionTables; readonly life: SessionLifecycle } {
    this.#runs = runs;
    return { tables: this.#tables, life: this.#life };
  }

  /** Session counts by state. */
  get totals(): SessionTotals {
    return this.#index.totals;
  }

  /** Counts the sessions of all kinds with this name, by state. */
  totalsOf(kind: string): SessionTotals {
    const sum = { active: 0, stored: 0, dead: 0 };
    for (const number of this.#kinds.numbersOf(kind)) {
      const { active, stored, dead } = this.#index.totalsOf(number);
      sum.active += active;
      sum.stored += stored;
      sum.dead += dead;
    }
    return sum;
  }

  /**
   * The log time from which a take of these kinds finds a session; Infinity if never. A run that is
   * due to resume at `resumesAtMs` counts as long overdue, so that its partition is asked first.
   */
  nextStored(kinds: readonly string[], resumesAtMs = -Infinity): number {
    let next = Infinity;
    if (this.totals.stored === 0) return next;
    for (const name of kinds)
      for (const lane of this.#lanesOf(name) ?? []) {
        const dueMs = this.#dueAtMs(lane);
        next = Math.min(
          next,
          lane.isResumed && dueMs <= resumesAtMs ? dueMs - limits.delayMaxMs : dueMs,
        );
      }
    return next;
  }

  /** The due sessions of all kinds with this name, even if a full partition holds them back. */
  backlogOf(kind: string, nowMs: number): { due: number; overdueMs: number } {
    const backlog = { due: 0, overdueMs: 0 };
    for (const number of this.#kinds.numbersOf(kind))
      for (const { order } of this.#index.lanesOf(number)) {
        backlog.due += order.countUpTo(nowMs);
        backlog.overdueMs = Math.max(backlog.overdueMs, nowMs - order.first());
      }
    return backlog;
  }

  /** Counts the sessions that a take of this name may deliver. Counting may stop at `enough`. */
  dueCount(kind: string, nowMs: number, enough?: number): number {
    let count = 0;
    for (const lane of this.#lanesOf(kind) ?? [])
      if (this.#dueAtMs(lane) <= nowMs)
        count += Math.min(
          lane.order.countUpTo(nowMs, enough),
          this.#tables.pacing.allowance(lane),
          this.#breakerAllowance(lane),
        );
    return count;
  }

  rowOf(number: number): SessionRow | undefined {
    const address = this.#rows.find(number);
    return address === 0 ? undefined : this.#rows.read(address);
  }

  /** The size of a session's records, without their values on disk. */
  memoryOfRecords({ number, recordsCount }: SessionRow): number {
    const summaries = this.#tables.records.summaries(number, recordsCount);
    return summaries.reduce((sum, { length }) => sum + length, 0);
  }

  /** Opens a session that is stored and due immediately. Its number is `moment.number`. */
  start(opening: Pick<SessionOpening, "kind" | "tag" | "data">, moment: Moment): Outcome {
    return this.#life.open({ ...opening, afterMs: 0 }, moment);
  }

  /** Adds the owner's pending signals to the outcome of its write. */
  withSignals(outcome: SessionOutcome): SessionOutcome {
    const address = this.#rows.find(parseSessionId(outcome.session).number);
    if (address === 0 || this.#rows.epoch(address) !== outcome.epoch) return outcome;
    return this.#withSignals(outcome, this.#rows.read(address));
  }

  /** Whether declaring these kinds for this node would change the stored kinds. */
  kindsDiffer(kinds: readonly KindSettings[], node: number): boolean {
    return this.#kinds.differ(node, kinds);
  }

  /** Throws TrubaError NOKIND unless there is such a kind, open or closed. */
  mustHaveKind(name: string): void {
    if (this.#lanesOf(name) === undefined) kindNumbers(this.#kinds, name);
  }

  /** Throws TrubaError BADSESSION, NOSESSION, NOKIND, BADVALUE. */
  read<V extends SessionReadVerb>(verb: V, request: RequestOf<V>): ResponseOf<V>;
  read(verb: SessionReadVerb, request: object): object {
    const tables = this.#tables;
    switch (verb) {
      case "session.get":
        return getSession(tables, request as RequestOf<"session.get">);
      case "session.list":
        return listSessions(tables, request);
      case "session.kinds":
        return listKinds(tables);
      default:
        return verb satisfies never;
    }
  }

  get failureBytes(): number {
    return this.#tables.notes.lastErrors.memoryBytes + this.#tables.errors.memoryBytes;
  }

  /** The names of the kinds that deliver only probes, because their failures would not fit. */
  get probingKinds(): string[] {
    const open = new Set(this.#tables.breakers.open);
    if (open.size === 0) return [];
    return this.#kinds.all().flatMap(({ number, name }) => (open.has(number) ? name : []));
  }

  /** The names of the kinds whose sessions advance only a few at a time. */
  get heldKinds(): string[] {
    if (!this.#tables.pacing.holdsAll) return [];
    return this.#kinds.all().flatMap(({ number, name }) => {
      const { active, stored } = this.#index.totalsOf(number);
      return active + stored > 0 ? name : [];
    });
  }

  *loaded(): Steps {
    yield* this.#tables.notes.lastErrors.loaded();
    yield* this.#tables.errors.loaded();
    yield* this.#tables.breakers.loaded();
    yield* this.#kinds.loaded();
    yield* this.#index.loaded();
  }

  rowSlots(): TableSlots[] {
    const { kinds, rows, records, notes, pacing, breakers, errors, runs } = this.#tables;
    const sessions = rows.slots();
    const ofSession = (number: number): RowSlot => {
      const address = rows.find(number);
      return address === 0 ? runs().slotOf(number) : sessions.slotOf(address);
    };
    return [
      kinds.slots(),
      pacing.slots(),
      breakers.slots(() => "all"),
      ...errors.slots(ofSession),
      sessions,
      ...records.slots(ofSession),
      ...notes.slots(ofSession),
    ];
  }

  /** The session must exist. */
  kindAndId(number: number): { kind: string; id: string } {
    const { kind, tag } = this.#rows.read(this.#rows.find(number));
    return { kind: this.#kinds.of(kind).name, id: sessionIdText(number, tag) };
  }

  nextDue(): number {
    return Math.min(this.#index.silences.first(), this.#tables.breakers.nextDue(0));
  }

  /** Stores the sessions whose owner has been silent for too long, so they are delivered again. */
  handleDue(moment: Moment, maxRows: number): number {
    const { silences } = this.#index;
    let rows = this.#tables.breakers.handleDue(moment.timestamp, maxRows);
    for (; rows < maxRows && silences.first() <= moment.timestamp; rows++) {
      const session = this.#rows.read(this.#rows.find(silences.first(1)));
      this.#life.expire(session, moment);
    }
    return rows;
  }

  heldBy(owner: Owner): number {
    return this.#index.holdings.countOf(owner);
  }

  holdingNodes(): number[] {
    return this.#index.holdings.nodes;
  }

  reservations(): Owner[] {
    return this.#index.holdings.reservations;
  }

  heldOn(node: number): number {
    return this.#index.holdings.countOn(node);
  }

  release(owner: Owner, release: Release): number {
    return this.#releaseAll(this.#index.holdings.of(owner, release.maxRows), release);
  }

  releaseOtherIncarnations(node: number, incarnation: number, release: Release): number {
    return this.#releaseAll(
      this.#index.holdings.ofOtherIncarnations(node, incarnation, release.maxRows),
      release,
    );
  }

  /** Stores every active session, detached ones too, without counting its repeat. */
  releaseAll(moment: Moment): void {
    const { silences } = this.#index;
    while (silences.size > 0)
      this.#life.interrupt(this.#rows.read(this.#rows.find(silences.first(1))), moment);
  }

  /** Clears which node named each kind. The next node to name its kinds adopts them all. */
  forgetNodes(): void {
    this.#kinds.forgetNodes();
  }

  apply(operation: OperationReader, moment: Moment): Outcome {
    const code = operation.code as CodeOf<"session">;
    switch (code) {
      case operationCodes.sessionNew:
      case operationCodes.sessionOpen:
        return this.#open(operation, moment);
      case operationCodes.sessionTake:
        return this.#take(operation, moment);
      case operationCodes.sessionDamaged:
        return this.#failDamaged(operation, moment);
      case operationCodes.sessionKinds:
        this.#kinds.set(kindsLayout.read(operation), (number) => this.#index.isUsed(number));
        return done;
      case operationCodes.sessionNameKinds: {
        const node = operation.f64();
        this.#kinds.name(node, kindsLayout.read(operation), (number) => this.#index.isUsed(number));
        return done;
      }
      case operationCodes.sessionCloseKind: {
        const name = text(operation, "latin1");
        if (this.#kinds.numbersOf(name).length === 0) return noKind(name);
        this.#tables.context.deleted({ type: "kind", name });
        return { kind: "count", count: this.#kinds.close(name) ? 1 : 0 };
      }
      case operationCodes.sessionCreateKind: {
        const alters = operation.u8() === 1;
        const kind = must(kindsLayout.read(operation)[0]);
        return this.#kinds.create(kind, alters, (number) => this.#index.isUsed(number));
      }
      case operationCodes.sessionSignal:
      case operationCodes.sessionSignalOfKind:
      case operationCodes.sessionRemove:
      case operationCodes.sessionRevive:
      case operationCodes.sessionTurn:
      case operationCodes.sessionAppend:
      case operationCodes.sessionReplace:
      case operationCodes.sessionDelete:
      case operationCodes.sessionStore:
      case operationCodes.sessionReclaim:
      case operationCodes.sessionTouch:
        return this.#applyToOne(operation, moment);
      default:
        return code satisfies never;
    }
  }

  #open(operation: OperationReader, moment: Moment): Outcome {
    const requester = readOwner(operation);
    const traceparent =
      operation.code === operationCodes.sessionOpen ? text(operation, "latin1") : "";
    const flags = operation.u8();
    const hasData = (flags & flagData) !== 0;
    const owner = (flags & flagDetached) === 0 ? requester : detached;
    const tag = text(operation, "utf8");
    const kind = text(operation, "latin1");
    const afterMs = (flags & flagStored) === 0 ? undefined : operation.f64();
    const data = hasData ? rest(operation) : undefined;
    return this.#life.open({ kind, tag, data, owner, afterMs, traceparent }, moment);
  }

  /** See `damaged-items.ts`. */
  #failDamaged(operation: OperationReader, moment: Moment): Outcome {
    const address = this.#rows.find(operation.f64());
    if (address !== 0 && this.#rows.epoch(address) === operation.f64())
      this.#life.failDamaged(this.#rows.read(address), rest(operation).toString(), moment);
    return done;
  }

  /** Applies an operation on one session. Only operations by its owner also carry an epoch. */
  #applyToOne(operation: OperationReader, moment: Moment): Outcome {
    const { code } = operation;
    const removes = code === operationCodes.sessionRemove;
    const namesKind = removes || code === operationCodes.sessionSignalOfKind;
    const kindName = namesKind ? text(operation, "latin1") : "";
    const { tag, number } = sessionIdLayout.read(operation);
    const address = this.#rows.find(number);
    const isRun = address !== 0 && this.#kinds.isWorkflow(this.#rows.kind(address));
    if (address === 0 || !this.#rows.hasTag(address, tag) || (isRun && !codesForRuns.has(code)))
      return removes ? { kind: "count", count: 0 } : noSession(number, tag.toString("utf8"));
    const session = this.#rows.read(address);
    const kind = this.#kinds.of(session.kind);
    if (kindName !== "" && kindName !== kind.name) return otherKind(session, kind, kindName);
    if (removes) {
      this.#life.remove(session);
      return { kind: "count", count: 1 };
    }
    if (code === operationCodes.sessionRevive) return this.#life.revive(session, moment);
    if (session.state === "dead") return repeatLimit(session);
    if (code === operationCodes.sessionSignal || code === operationCodes.sessionSignalOfKind) {
      const record = operation.u8() === flagData ? rest(operation) : undefined;
      return this.#life.signal(session, record, moment);
    }
    const epoch = operation.f64();
    const held = this.#life.heldOrResumed(session, epoch, moment);
    if (held === undefined) return fenced(session, epoch);
    const endsDelivery =
      code === operationCodes.sessionStore || code === operationCodes.sessionTurn;
    if (isRun && endsDelivery) {
      this.#tables.runs().interrupted(held.number);
      return this.#life.release(held, moment);
    }
    const outcome = this.#applyAsOwner(operation, held, moment);
    return outcome.kind === "session" ? this.#withSignals(outcome, held) : outcome;
  }

  #withSignals(outcome: SessionOutcome, session: SessionRow): SessionOutcome {
    const signals = this.#tables.notes.signals(session);
    return signals.length === 0 ? outcome : { ...outcome, signals };
  }

  #applyAsOwner(operation: OperationReader, session: SessionRow, moment: Moment): Outcome {
    switch (operation.code) {
      case operationCodes.sessionTurn:
        return this.#life.turn(session, turnLayout.read(operation), moment);
      case operationCodes.sessionAppend:
        return this.#life.append(session, rest(operation), moment);
      case operationCodes.sessionReplace:
        return this.#life.replace(session, rest(operation), moment);
      case operationCodes.sessionDelete: {
        // The owner may not have received the last ones yet.
        const signals = this.#tables.notes.signals(session);
        const outcome = this.#life.finish(session);
        return signals.length === 0 ? outcome : { ...outcome, signals };
      }
      case operationCodes.sessionStore:
        return this.#life.store(session, operation.f64(), rest(operation).toString(), moment);
      case operationCodes.sessionReclaim:
        return this.#life.touch({ ...session, owner: readOwner(operation) }, moment);
      default:
        if (operation.at < operation.end) this.#tables.notes.maybeEndProvisional(session.number);
        return this.#life.touch(session, moment);
    }
  }

  #take(operation: OperationReader, moment: Moment): Outcome {
    const owner = readOwner(operation);
    const count = operation.u16();
    const lanes: Lane[] = [];
    let takesTails = true;
    for (let kinds = operation.u16(); kinds > 0; kinds--) {
      const name = text(operation, "latin1");
      const ofKind = this.#lanesOf(name);
      if (ofKind === undefined) return noKind(name);
      lanes.push(...ofKind);
      takesTails &&= parseTakenKind(name).takesTails;
    }
    const flags = operation.at < operation.end ? operation.u8() : 0;
    const isolates = (flags & takeIsolates) !== 0;
    const taker = { owner, takesTails, isolates, confirms: (flags & takeConfirms) !== 0 };
    const sessions: DeliveredSession[] = [];
    let bytes = 0;
    while (sessions.length < count) {
      const lane = nextLane(lanes, moment, sessions.length, this.#dueAtMs);
      if (lane === undefined) break;
      const session = this.#rows.read(this.#rows.find(lane.order.first(2)));
      bytes += session.bytes;
      if (this.#kinds.isWorkflow(session.kind))
        bytes += this.#tables.runs().pendingSignalBytes(session.number);
      if (sessions.length > 0 && bytes > limits.takeMaxBytes) break;
      this.#tables.breakers.delivered(lane.kind, moment.timestamp);
      const isFavoured = this.#tables.pacing.delivered(lane, moment.timestamp);
      const paced = isFavoured === session.isFavoured ? session : { ...session, isFavoured };
      sessions.push(this.#life.deliver(paced, taker, moment));
    }
    return { kind: "sessions", sessions };
  }

  readonly #dueAtMs = (lane: Lane): number =>
    this.#breakerAllowance(lane) > 0
      ? Math.max(lane.order.first(), this.#tables.pacing.opensAtMs(lane))
      : Infinity;

  #breakerAllowance({ kind }: Lane): number {
    const { breakers } = this.#tables;
    return breakers.count === 0
      ? Infinity
      : breakers.allowance(kind, this.#index.totalsOf(kind).active);
  }

  /** The lanes from which a take of this name delivers; `undefined` if there is no such kind. */
  #lanesOf(name: string): Lane[] | undefined {
    const { kind, version, hasRules3 } = parseTakenKind(name);
    const numbers = this.#kinds.numbersOf(
      supports(this.#tables.context.level(), hasRules3 ? "runRules3" : "runLanes") ? kind : name,
    );
    if (numbers.length === 0) return undefined;
    const lanes: Lane[] = [];
    for (const number of numbers)
      for (const lane of this.#index.lanesOf(number))
        if (lane.version <= version && (hasRules3 || !lane.needsRules3)) lanes.push(lane);
    return lanes;
  }

  #releaseAll(numbers: readonly number[], release: Release): number {
    const { moment, isOrderly } = release;
    for (const number of numbers) {
      const session = this.#rows.read(this.#rows.find(number));
      const reservation = reservationFor(session.owner, release);
      if (reservation !== undefined) this.#rows.put({ ...session, owner: reservation });
      else if (isOrderly) this.#life.interrupt(session, moment);
      else this.#life.lose(session, "disconnection", moment);
    }
    return numbers.length;
  }
}

function text(operation: OperationReader, encoding: "utf8" | "latin1"): string {
  const bytes = operation.u8();
  const start = operation.skip(bytes);
  return operation.buffer.toString(encoding, start, start + bytes);
}

function rest({ buffer, at, end }: OperationReader): Buffer {
  return buffer.subarray(at, end);
}
