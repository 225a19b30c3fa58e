/** The reads of values that requests wait for. Those of one turn are started together. */
import { must } from "../base/assert.ts";
import { asError } from "../base/errors.ts";
import { type Clock, nextTurn } from "../base/time/clock.ts";
import type { FileReader } from "./file-reader.ts";
import { type NodeReference, referenceKey } from "./reference.ts";
import type { ValueCache } from "./value-cache.ts";
import type { ValueFile } from "./value-file.ts";
import type { ValueSink } from "./value-source.ts";

interface ReadQueueParts {
  readonly clock: Clock;
  readonly reader: FileReader;
  readonly cache: ValueCache;
  readonly onFailure: (error: Error) => void;
}

export class ReadQueue {
  /** The total length of the values that are waiting or being read. */
  pendingBytes = 0;
  /** The bytes that have been read, and the total time that requests have waited for them. */
  readBytes = 0;
  waitedMs = 0;
  readonly #parts: ReadQueueParts;
  readonly #sinks = new Map<string, ValueSink[]>();
  readonly #unstarted = new Map<ValueFile, NodeReference[]>();
  readonly #running = new Set<Promise<void>>();

  constructor(parts: ReadQueueParts) {
    this.#parts = parts;
  }

  has(reference: NodeReference): boolean {
    return this.#sinks.has(keyOf(reference));
  }

  /** Reads a value into the cache, and passes it to `sink`. The file is pinned from now on. */
  add(file: ValueFile, reference: NodeReference, sink?: ValueSink): void {
    const key = keyOf(reference);
    let sinks = this.#sinks.get(key);
    if (sinks === undefined) {
      this.#sinks.set(key, (sinks = []));
      this.pendingBytes += reference.length;
      (this.#unstarted.get(file) ?? this.#begin(file)).push(reference);
    }
    if (sink !== undefined) sinks.push(sink);
  }

  async settled(): Promise<void> {
    await Promise.all(this.#running);
  }

  #begin(file: ValueFile): NodeReference[] {
    const references: NodeReference[] = [];
    this.#unstarted.set(file, references);
    file.pins++;
    const running = this.#read(file, references)
      .catch((error: unknown) => this.#parts.onFailure(asError(error)))
      .finally(() => {
        file.pins--;
        this.#running.delete(running);
      });
    this.#running.add(running);
    return references;
  }

  async #read(file: ValueFile, references: readonly NodeReference[]): Promise<void> {
    const { clock, reader, cache } = this.#parts;
    const startedMs = clock.monotonicMs();
    await nextTurn(clock);
    this.#unstarted.delete(file);
    await reader.read(file, references, (reference, bytes, damage) => {
      const key = keyOf(reference);
      const sinks = must(this.#sinks.get(key));
      this.#sinks.delete(key);
      this.pendingBytes -= reference.length;
      this.readBytes += bytes.length;
      this.waitedMs += sinks.length * (clock.monotonicMs() - startedMs);
      if (damage === undefined) cache.put(reference.partition, reference, bytes);
      for (const sink of sinks) sink(damage ?? bytes);
    });
  }
}

function keyOf(reference: NodeReference): string {
  return referenceKey(reference, reference.partition);
}
