/** The reads that one answer waits for. See answer-values.ts. */
import { TrubaError, asError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Reference } from "./reference.ts";
import type { ReadPurpose, Unreadable, ValueSource } from "./value-source.ts";

/** Describes the first of these buffers whose value is damaged. */
export type DamageOf = (buffers: readonly (Uint8Array | undefined)[]) => string | undefined;

/** Describes the first of these buffers whose value is unreadable, but not damaged. */
export type UnreadableOf = (buffers: readonly Uint8Array[]) => Unreadable | undefined;

/**
 * Runs when the reads have ended. It must remove every damaged value from the answer, or throw. The
 * state has changed meanwhile, so it must not read any table. Only a delivery can have unreadable
 * values, and must remove those too. Any other answer fails as a whole, to be repeated.
 */
export type Completion = (damageOf: DamageOf, unreadableOf: UnreadableOf) => void;

export class AnswerReads {
  readonly #source: ValueSource;
  readonly #wanted: { reference: Reference; item: string; target: Buffer }[] = [];
  readonly #damage = new Map<Uint8Array | undefined, string>();
  readonly #unreadable = new Map<Uint8Array, Unreadable>();
  #outage: string | undefined;
  #completion: Completion | undefined;

  constructor(source: ValueSource) {
    this.#source = source;
  }

  /** Returns the buffer that will hold the first `length` bytes of the value. */
  add(reference: Reference, item: string, length: number): Buffer {
    const target = Buffer.alloc(length);
    this.#wanted.push({ reference, item, target });
    return target;
  }

  /** Without a completion, any damage fails the whole answer. */
  completeWith(completion: Completion): void {
    this.#completion = completion;
  }

  /** For an answer that any damage fails. */
  completeIfIntact(complete: () => void): void {
    this.#completion = () => {
      const [text] = this.#damage.values();
      if (text !== undefined) throw new TrubaError("DATADAMAGED", text);
      complete();
    };
  }

  /** Calls `done` once, in a later turn. With an error, the answer must not be used. */
  start(purpose: ReadPurpose, done: (error: Error | undefined) => void): void {
    let left = this.#wanted.length;
    for (const { reference, item, target } of this.#wanted)
      this.#source.read(reference, purpose, (result) => {
        if ("outage" in result) this.#outage = `a value cannot be read: ${result.outage}`;
        else if (!("damage" in result)) result.copy(target);
        else if (result.unreadable === undefined)
          this.#damage.set(target, `a value of ${item} is damaged: ${result.damage}`);
        else if (purpose === "delivery") this.#unreadable.set(target, result.unreadable);
        else this.#outage = `a value of ${item} cannot be read now: ${result.damage}`;
        if (--left === 0) done(this.#complete());
      });
  }

  /** For a query. Rejects with TrubaError DATADAMAGED or NOQUORUM, or the completion's error. */
  resolve<Answer>(answer: Answer): Promise<Answer> {
    return new Promise((resolve, reject) => {
      this.start("query", (error) => (error === undefined ? resolve(answer) : reject(error)));
    });
  }

  #complete(): Error | undefined {
    if (this.#outage !== undefined)
      return new TrubaError("NOQUORUM", this.#outage, {
        retryAfterMs: limits.notLeaderRetryAfterMs,
      });
    if (this.#completion === undefined) {
      const [text] = this.#damage.values();
      return text === undefined ? undefined : new TrubaError("DATADAMAGED", text);
    }
    try {
      this.#completion(
        (buffers) => buffers.map((each) => this.#damage.get(each)).find(Boolean),
        (buffers) => buffers.map((each) => this.#unreadable.get(each)).find(Boolean),
      );
      return undefined;
    } catch (error) {
      return asError(error);
    }
  }
}
