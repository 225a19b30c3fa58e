/**
 * The values of one file, or of one partition in a database, whose last read has failed. Each is
 * either *unreadable*, so that its item waits, or *damaged*. Nothing here outlasts the process.
 */
import { limits } from "../base/limits.ts";
import { type NodeReference, referenceKey } from "./reference.ts";

interface AwaitedValue {
  readonly reference: NodeReference;
  /** The monotonic time of the first of its consecutive failures. */
  readonly sinceMs: number;
}

export class FailedValues {
  readonly #damaged = new Set<string>();
  readonly #unreadable = new Set<string>();
  /** The least recently tried value comes first. */
  readonly #awaited = new Map<string, AwaitedValue>();
  #cause = "";

  /** The keys of the damaged values. */
  get damaged(): ReadonlySet<string> {
    return this.#damaged;
  }

  /** Why the last value was unreadable. */
  get cause(): string {
    return this.#cause;
  }

  get isEmpty(): boolean {
    return this.#damaged.size === 0 && this.#unreadable.size === 0;
  }

  get unreadableCount(): number {
    return this.#unreadable.size;
  }

  /** The values without a known copy that may return: all unreadable ones, and some damaged ones. */
  get awaitedCount(): number {
    return this.#awaited.size;
  }

  keys(): string[] {
    return [...this.#damaged, ...this.#unreadable];
  }

  /** `undefined` unless the value is awaited. */
  sinceMs(reference: NodeReference): number | undefined {
    return this.#awaited.get(keyOf(reference))?.sinceMs;
  }

  /** The awaited values to try next. */
  oldest(maxCount: number): NodeReference[] {
    const references: NodeReference[] = [];
    let bytes = 0;
    for (const { reference } of this.#awaited.values()) {
      bytes += reference.length;
      if (references.push(reference) >= maxCount || bytes >= limits.valueBlockBytes) break;
    }
    return references;
  }

  addUnreadable(reference: NodeReference, cause: string, nowMs: number): void {
    this.#unreadable.add(this.#await(reference, nowMs));
    this.#cause = cause;
  }

  /** Adds a damaged value that a healed disk or a restored file may still bring back. */
  addLost(reference: NodeReference, nowMs: number): void {
    this.#damaged.add(this.#await(reference, nowMs));
  }

  /** Adds a damaged value that is not awaited: its bytes are wrong, or a peer has a copy. */
  addDamaged(reference: NodeReference): void {
    this.delete(reference);
    this.#damaged.add(keyOf(reference));
  }

  delete(reference: NodeReference): void {
    if (!this.isEmpty) this.deleteKey(keyOf(reference));
  }

  deleteKey(key: string): void {
    this.#damaged.delete(key);
    this.#unreadable.delete(key);
    this.#awaited.delete(key);
  }

  deletePartition(partition: number): void {
    for (const key of this.keys()) if (key.startsWith(`${partition} `)) this.deleteKey(key);
  }

  #await(reference: NodeReference, nowMs: number): string {
    const key = keyOf(reference);
    const awaited = this.#awaited.get(key) ?? { reference, sinceMs: nowMs };
    this.deleteKey(key);
    this.#awaited.set(key, awaited);
    return key;
  }
}

function keyOf(reference: NodeReference): string {
  return referenceKey(reference, reference.partition);
}
