/** The reads of files that requests wait for. Those of one turn are started together. */
import { must } from "../../base/assert.ts";
import { asError } from "../../base/errors.ts";
import type { Clock } from "../../base/time/clock.ts";
import type { FileReader } from "./file-reader.ts";
import type { NodeReference } from "../reference.ts";
import type { ValueFile } from "./value-file.ts";
import type { ValueSink } from "../value-source.ts";

interface ReadQueueParts {
  readonly clock: Clock;
  readonly reader: FileReader;
  readonly onFailure: (error: Error) => void;
}

export class ReadQueue {
  readonly #parts: ReadQueueParts;
  readonly #unstarted = new Map<ValueFile, Map<NodeReference, ValueSink>>();
  readonly #running = new Set<Promise<void>>();

  constructor(parts: ReadQueueParts) {
    this.#parts = parts;
  }

  /** The file is pinned from now on. */
  add(file: ValueFile, reference: NodeReference, sink: ValueSink): void {
    if (this.#unstarted.size === 0) this.#parts.clock.soon(() => this.startAll());
    if (!this.#unstarted.has(file)) {
      this.#unstarted.set(file, new Map());
      file.pin();
    }
    must(this.#unstarted.get(file)).set(reference, sink);
  }

  startAll(): void {
    const { reader, onFailure } = this.#parts;
    for (const [file, sinks] of this.#unstarted) {
      const running = reader
        .read(file, [...sinks.keys()], (reference, bytes, damage) =>
          must(sinks.get(reference))(damage ?? bytes),
        )
        .catch((error: unknown) => onFailure(asError(error)))
        .finally(() => {
          file.unpin();
          this.#running.delete(running);
        });
      this.#running.add(running);
    }
    this.#unstarted.clear();
  }

  async settled(): Promise<void> {
    this.startAll();
    await Promise.all(this.#running);
  }
}
