/**
 * A client that owns some values, and has one write in flight at a time. So after a crash its
 * values are those from before that write, or from after it.
 */
import { type Random, chance, randomBelow } from "../../src/base/random.ts";
import { SimulationError } from "../node-state.ts";
import type { ValueHost } from "./value-host.ts";

export type Values = readonly Uint8Array[];

export abstract class ValueClient {
  readonly name: string;
  protected readonly random: Random;
  protected values: Values = [];
  #pending: Values | undefined;
  readonly #maxBytes: number;

  constructor(name: string, random: Random, maxBytes: number) {
    this.name = name;
    this.random = random;
    this.#maxBytes = maxBytes;
  }

  /** Makes one random request or a few, and checks the answers. */
  abstract step(host: ValueHost): Promise<void>;
  /** Removes all values. */
  abstract clear(host: ValueHost): Promise<void>;
  protected abstract readAll(host: ValueHost): Promise<Values>;

  /** Checks every value. It must precede the first step in each process. */
  async verify(host: ValueHost): Promise<void> {
    const found = await this.readAll(host);
    if (this.#pending !== undefined && areEqual(found, this.#pending)) this.values = this.#pending;
    this.#pending = undefined;
    this.expect("P1: the stored values", found, this.values);
  }

  protected async write<T>(after: Values, answer: Promise<T>): Promise<T> {
    this.#pending = after;
    const result = await answer;
    this.values = after;
    this.#pending = undefined;
    return result;
  }

  protected expect(what: string, found: Values, expected: Values): void {
    if (areEqual(found, expected)) return;
    throw new SimulationError(
      `${what} of ${this.name} are ${textOf(found)}, not ${textOf(expected)}`,
    );
  }

  protected newValue(): Buffer {
    const maxBytes = chance(this.random, 0.2) ? 30 : this.#maxBytes;
    return randomValue(this.random, 1 + randomBelow(this.random, maxBytes));
  }
}

export function randomValue(random: Random, bytes: number): Buffer {
  const words = new Uint32Array(Math.ceil(bytes / 4)).map(() => random.u32());
  return Buffer.from(words.buffer, 0, bytes);
}

function areEqual(a: Values, b: Values): boolean {
  return (
    a.length === b.length && a.every((value, at) => Buffer.compare(value, b[at] ?? value) === 0)
  );
}

function textOf(values: Values): string {
  const texts = values.map(
    (value) => `${value.length}:${Buffer.from(value.subarray(0, 3)).toString("hex")}`,
  );
  return `[${texts.join(" ")}]`;
}
