/** The owner's handle on a session. */
import { TrubaError } from "../../base/errors.ts";
import { shown } from "../../base/shown-value.ts";
import { guardMethods } from "../../base/surplus-arguments.ts";
import type { StoredResponse } from "../../protocol/results/session-results.ts";
import type { WaitingSignal } from "../../protocol/verbs/requests.ts";
import { slotOfName } from "../../slots/slots.ts";
import { writeNames, type WriteOptions } from "../caller.ts";
import { delayMsOf, type Duration, optionalDelayMs } from "../duration.ts";
import type { HeldSession } from "./held-session.ts";
import type { SessionKeeper } from "./session-keeper.ts";
import { type DecodedRecord, decodeRecord, listOfRecords } from "./session-records.ts";
import { optionsOf } from "../options.ts";
import { attempted, type ValueCodec, withField } from "../values.ts";

/** A session's data when it is opened or delivered. */
export interface SessionFacts<Out> {
  readonly kind: string;
  /** Deliveries so far, this one included; 0 for a new one. */
  readonly repeats: number;
  readonly createdAtMs: number;
  readonly records: readonly DecodedRecord<Out>[];
}

/** A signal that was sent while you own the session. */
export interface SessionSignal<Out> {
  /** Throws TrubaError BADVALUE if it does not fit the schema. */
  readonly record: Out;
  readonly at: Date;
}

export interface SessionParts<In, Out> {
  readonly held: HeldSession;
  readonly keeper: SessionKeeper;
  readonly values: ValueCodec<In, Out>;
}

/**
 * A session that you own. It collects records durably until you delete it. If you store it or your
 * process dies, its kind's handler receives it with all records. With `await using`, leaving the
 * scope stores it, due immediately. Writes reject with TrubaError FENCED once it has another owner.
 */
export class Session<In, Out = In> implements AsyncDisposable {
  static {
    guardMethods(this, "session");
  }

  readonly #parts: SessionParts<In, Out>;
  readonly #facts: SessionFacts<Out>;
  /** Made when it is read, from `#placed`. */
  #records: readonly Out[] | undefined;
  /** The records by index. Parallel appends leave holes until all have their responses. */
  #placed: DecodedRecord<Out>[];
  #signals: readonly SessionSignal<Out>[] = [];
  /** Set while an asynchronous schema decodes signals. */
  #decoding: Promise<void> | undefined;
  readonly #writes = new Set<Promise<void>>();
  #replacing: Promise<void> | undefined;

  constructor(parts: SessionParts<In, Out>, facts: SessionFacts<Out>) {
    this.#parts = parts;
    this.#facts = facts;
    this.#placed = [...facts.records];
    parts.held.onSignal = (signal) => this.#addSignal(signal);
    for (const signal of parts.held.signals) this.#addSignal(signal);
  }

  /** Internal, for atomic groups. */
  static partsOf<In, Out>(session: Session<In, Out>): SessionParts<In, Out> {
    if (typeof session !== "object" || session === null || !(#parts in session))
      throw new TrubaError("BADVALUE", `${shown(session)} is not a session that you own`);
    return session.#parts;
  }

  /** For atomic groups: a record was stored at `place`, from 0. */
  static remember<Out>(
    session: Session<never, Out>,
    place: number,
    record: DecodedRecord<Out>,
  ): void {
    session.#placed[place] = record;
    session.#records = undefined;
  }

  /** For atomic groups: the records were dropped. */
  static forget(session: Session<never, unknown>): void {
    session.#placed = [];
  }

  /** The session's id. */
  get id(): string {
    return this.#parts.held.session;
  }

  /** The fencing number, which increases each time the session gets an owner. */
  get epoch(): number {
    return this.#parts.held.epoch;
  }

  get kind(): string {
    return this.#facts.kind;
  }

  /** How many times a handler has received the session, including this time; 0 if it is new. */
  get repeats(): number {
    return this.#facts.repeats;
  }

  get createdAt(): Date {
    return new Date(this.#facts.createdAtMs);
  }

  /**
   * The records known to this owner, in order. Without a schema, a record that is not an object or
   * array throws TrubaError BADVALUE when it is read.
   */
  get records(): readonly Out[] {
    const placed = () => this.#placed.filter(() => true);
    return (this.#records ??= listOfRecords(this.#parts.values, placed()));
  }

  /**
   * The signals with a record that have arrived during this delivery, oldest first. When the
   * session is stored they become records, and it is due at once. `delete` drops them, and logs
   * a warning if you have not read them.
   * @example const isCancelled = session.signals.some(({ record }) => record.step === "cancel");
   */
  get signals(): readonly SessionSignal<Out>[] {
    this.#parts.held.readSignalsCount = this.#signals.length;
    return this.#signals;
  }

  /**
   * Aborted when the session is lost: the node stored it, removed it or gave it to another owner.
   * In a handler, it also aborts at the `timeout`, and when the worker is closed.
   */
  get signal(): AbortSignal {
    const { held } = this.#parts;
    return (held.attempt ?? held).signal;
  }

  /** Whether it was deleted, stored or lost. */
  get settled(): boolean {
    return this.#parts.held.fate !== "held";
  }

  /**
   * Adds a record. Over the kind's limit, rejects with SESSIONTOOLONG and changes nothing.
   * @example await session.append({ step: "charged" });
   */
  async append(record: In, options?: WriteOptions): Promise<void> {
    const limited = optionsOf(options, writeNames, "append");
    await this.#track(this.#write("append", record, limited, this.#replacing));
  }

  /**
   * Replaces all records with this one.
   * @example await session.replace({ step: "shipped" });
   */
  async replace(record: In, options?: WriteOptions): Promise<void> {
    const limited = optionsOf(options, writeNames, "replace");
    const earlier = this.#writes.size === 0 ? undefined : Promise.allSettled(this.#writes);
    this.#replacing = this.#write("replace", record, limited, earlier);
    await this.#track(this.#replacing);
  }

  /**
   * Sends a heartbeat, which restarts the silence timeout. Every other write does so too, and
   * handlers send heartbeats automatically.
   * @example await session.touch();
   */
  async touch(options?: WriteOptions): Promise<void> {
    const { held, keeper } = this.#parts;
    const limited = optionsOf(options, writeNames, "touch");
    held.mustBeHeld();
    await keeper.touch(held, limited);
    await this.#decoding;
  }

  /**
   * Deletes the finished session and its records.
   * @example await session.delete();
   */
  async delete(options?: WriteOptions): Promise<void> {
    const { held, keeper } = this.#parts;
    const limited = optionsOf(options, writeNames, "delete");
    held.mustBeHeld();
    await keeper.delete(held, limited);
  }

  /**
   * Hands the session to its handler after the delay `after` (default: the kind's `delay`; 0 = at
   * once). Past the repeat limit it is dead instead.
   * @example await session.store("30s");
   */
  async store(after?: Duration, options?: WriteOptions): Promise<StoredResponse> {
    const { held, keeper } = this.#parts;
    const limited = optionsOf(options, writeNames, "store");
    held.mustBeHeld();
    return keeper.store(held, optionalDelayMs(after, "after"), limited);
  }

  /**
   * Hands the session to its handler after `duration`, or when a signal arrives. Unlike `store`, it
   * resets the repeats, so a session may sleep any number of times.
   * @example await session.sleep("1d");
   */
  async sleep(duration: Duration, options?: WriteOptions): Promise<void> {
    const { held, keeper } = this.#parts;
    const limited = optionsOf(options, writeNames, "sleep");
    held.mustBeHeld();
    await keeper.sleep(held, { afterMs: delayMsOf(duration, "sleep") }, limited);
  }

  /** Stores the session, due immediately, unless it is settled. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.settled) return;
    const { held, keeper } = this.#parts;
    await keeper.store(held, 0).catch((error: unknown) => {
      // If the session is lost, there is nothing left to store.
      const { fate } = held;
      if (!(error instanceof TrubaError && fate === "lost")) throw error;
    });
  }

  /** Appends run in parallel, since each response has the record's index. A replace runs alone. */
  async #write(
    how: "append" | "replace",
    record: In,
    options: WriteOptions,
    earlier: Promise<unknown> | undefined,
  ): Promise<void> {
    const { held, keeper, values } = this.#parts;
    held.mustBeHeld();
    const encoded = keeper.caller.unready.checked(values.encode(record), options.signal);
    const ready =
      earlier === undefined
        ? encoded
        : Promise.all([encoded, earlier.catch(() => {})]).then(([data]) => data);
    const send = (data: Uint8Array, turn: WriteOptions) => keeper[how](held, data, turn);
    const { recordsCount } = await (ready instanceof Promise
      ? keeper.caller.unready.inTurn([slotOfName(held.session)], ready, options, send)
      : send(ready, options));
    const decoded = await decodeRecord(values, await encoded);
    if (how === "replace") Session.forget(this);
    Session.remember(this, recordsCount - 1, decoded);
    await this.#decoding;
  }

  async #track(write: Promise<void>): Promise<void> {
    this.#writes.add(write);
    try {
      await write;
    } finally {
      this.#writes.delete(write);
      if (this.#replacing === write) this.#replacing = undefined;
    }
  }

  #addSignal({ record, atMs }: WaitingSignal): void {
    const add = (read: () => Out): void => {
      const signal = { at: new Date(atMs) };
      this.#signals = [...this.#signals, withField(signal, "record", read)];
    };
    const read = attempted(() => this.#parts.values.decode(record));
    if (this.#decoding === undefined && !(read instanceof Promise)) return add(read);
    this.#decoding = Promise.all([read, this.#decoding]).then(([settled]) => add(settled));
  }
}
