/** A session as its owner has it. */
import { TrubaError } from "../base/errors.ts";
import { shown } from "../base/shown-value.ts";
import type { StoredResponse } from "../protocol/requests.ts";
import { writeNames, type WriteOptions } from "./caller.ts";
import { type Duration, optionalDelayMs } from "./duration.ts";
import type { HeldSession, SessionKeeper } from "./held-session.ts";
import { optionsOf } from "./options.ts";
import type { ValueCodec } from "./values.ts";

/** A session's data when it is opened or delivered. */
export interface SessionFacts<Out> {
  readonly kind: string;
  /** Deliveries so far, this one included; 0 for a new one. */
  readonly repeats: number;
  readonly createdAtMs: number;
  readonly records: readonly Out[];
}

export interface SessionParts<In, Out> {
  readonly held: HeldSession;
  readonly keeper: SessionKeeper;
  readonly values: ValueCodec<In, Out>;
}

/**
 * A session that you own. It collects records durably until you delete it. If you store it or
 * vanish, its kind's handler gets it with all records. With `await using`, leaving the scope stores
 * it, due at once. Writes reject with TrubaError FENCED once it has another owner.
 */
export class Session<In, Out> implements AsyncDisposable {
  readonly #parts: SessionParts<In, Out>;
  readonly #facts: SessionFacts<Out>;
  #records: readonly Out[];

  constructor(parts: SessionParts<In, Out>, facts: SessionFacts<Out>) {
    this.#parts = parts;
    this.#facts = facts;
    this.#records = facts.records;
  }

  /** For atomic groups. */
  static partsOf<In, Out>(session: Session<In, Out>): SessionParts<In, Out> {
    if (typeof session !== "object" || session === null || !(#parts in session))
      throw new TrubaError("BADVALUE", `${shown(session)} is no session that you own`);
    return session.#parts;
  }

  /** For atomic groups that have changed the session's records. */
  static remember<Out>(session: Session<never, Out>, records: readonly Out[]): void {
    session.#records = records;
  }

  /** `{tag}` and 16 hexadecimal digits. */
  get id(): string {
    return this.#parts.held.session;
  }

  /** Of this ownership; it grows with each. */
  get epoch(): number {
    return this.#parts.held.epoch;
  }

  get kind(): string {
    return this.#facts.kind;
  }

  /** How often it was handed to a handler, this time included; 0 for a new one. */
  get repeats(): number {
    return this.#facts.repeats;
  }

  get createdAt(): Date {
    return new Date(this.#facts.createdAtMs);
  }

  /** The records known to this owner, in order. */
  get records(): readonly Out[] {
    return this.#records;
  }

  /** Aborted when the session is lost: it was stored or given to somebody else. */
  get signal(): AbortSignal {
    return this.#parts.held.signal;
  }

  /** Whether it was deleted, stored or lost. */
  get settled(): boolean {
    return this.#parts.held.fate !== "held";
  }

  /** Adds a record. Over the kind's limit, rejects with SESSIONTOOLONG and changes nothing. */
  async append(record: In, options?: WriteOptions): Promise<void> {
    const { held, keeper, values } = this.#parts;
    const limited = optionsOf(options, writeNames, "append");
    const data = await values.encode(record);
    held.mustBeHeld();
    await keeper.append(held, data, limited);
    this.#records = [...this.#records, await values.decode(data)];
  }

  /** Drops the records so far and keeps this one. */
  async replace(record: In, options?: WriteOptions): Promise<void> {
    const { held, keeper, values } = this.#parts;
    const limited = optionsOf(options, writeNames, "replace");
    const data = await values.encode(record);
    held.mustBeHeld();
    await keeper.replace(held, data, limited);
    this.#records = [await values.decode(data)];
  }

  /** Tells that its owner is alive: its silence begins anew. Every other write tells it too. */
  async touch(options?: WriteOptions): Promise<void> {
    const { held, keeper } = this.#parts;
    const limited = optionsOf(options, writeNames, "touch");
    held.mustBeHeld();
    await keeper.touch(held, limited);
  }

  /** The session is done; it goes. */
  async delete(options?: WriteOptions): Promise<void> {
    const { held, keeper } = this.#parts;
    const limited = optionsOf(options, writeNames, "delete");
    held.mustBeHeld();
    await keeper.delete(held, limited);
  }

  /**
   * Hands the session to its handler after this time (default: the kind's delay; 0 = at once). Past
   * the repeat limit it is dead instead.
   */
  async store(after?: Duration, options?: WriteOptions): Promise<StoredResponse> {
    const { held, keeper } = this.#parts;
    const limited = optionsOf(options, writeNames, "store");
    held.mustBeHeld();
    return keeper.store(held, optionalDelayMs(after, "after"), limited);
  }

  /** Stores it, due at once, unless it is settled. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.settled) return;
    const { held, keeper } = this.#parts;
    await keeper.store(held, 0).catch((error: unknown) => {
      // Lost: then somebody else has it already.
      const { fate } = held;
      if (!(error instanceof TrubaError && fate === "lost")) throw error;
    });
  }
}
