/** Adds records that stay until the end. Bits of their values are flipped on the disk. */
import { TrubaError } from "../../src/base/errors.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import type { SimulatedFileSystem } from "../simulated-file-system.ts";
import { ValueClient, type Values, randomValue } from "./value-client.ts";
import { type ValueHost, placesOfValue } from "./value-host.ts";

export class DamagedClient extends ValueClient {
  /** The reads that were refused with DATADAMAGED. */
  refusedCount = 0;
  readonly #flipped = new Set<Uint8Array>();

  async step(host: ValueHost): Promise<void> {
    if (!chance(this.random, 0.05)) return;
    const request = { key: this.#key(this.values.length), value: randomValue(this.random, 600) };
    await this.write([...this.values, request.value], host.call("record.set", request));
  }

  async clear(host: ValueHost): Promise<void> {
    const deleting = this.values.map((_, at) => host.call("record.delete", { key: this.#key(at) }));
    await this.write([], Promise.all(deleting));
  }

  /** Call it only after a power cut: an unsynced rename could return the file to the log. */
  flipSome(files: SimulatedFileSystem): void {
    for (const value of this.values.filter(() => chance(this.random, 0.2)))
      for (const { path, offset } of placesOfValue(files, value)) {
        files.flipBit(
          path,
          offset + randomBelow(this.random, value.length),
          randomBelow(this.random, 8),
        );
        this.#flipped.add(value);
      }
  }

  protected async readAll(host: ValueHost): Promise<Values> {
    const reads = [...this.values, undefined].map(async (known, at) => {
      try {
        return (await host.call("record.get", { key: this.#key(at) })).value;
      } catch (error) {
        const isDamage = error instanceof TrubaError && error.code === "DATADAMAGED";
        if (!isDamage || known === undefined || !this.#flipped.has(known)) throw error;
        this.refusedCount++;
        return known;
      }
    });
    return (await Promise.all(reads)).filter((value) => value !== null);
  }

  #key(at: number): string {
    return `${this.name}-${at}`;
  }
}
