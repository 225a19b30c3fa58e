/** A test's data directory on the real disk. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { copiedFrom } from "../support/engine.ts";
import { TemporaryDirectory } from "../support/resources.ts";

export class Place extends TemporaryDirectory {
  #deaths = 0;

  /** The data directory of the database. */
  get data(): string {
    return join(this.path, "data");
  }

  /** Copies the data directory as a kill would leave it. The original database stays open. */
  killed(): string {
    const copy = join(this.path, `killed-${++this.#deaths}`);
    cpSync(this.data, copy, { recursive: true });
    copiedFrom.set(copy, this.data);
    return copy;
  }
}
