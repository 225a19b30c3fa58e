/**
 * A gateway's knowledge of the work in a forwarded partition. Reading a source for the first time
 * asks the host to watch it, and the host then sends a hint whenever there may be more work.
 *
 * A hint that promises too much costs an empty pop, after which the host sends the next one.
 */
import type { ErrorOutcome } from "../../machines/outcome.ts";
import { type WorkSource, type WorkView, keyOf, queueDeleted } from "../../partition/work-view.ts";
import { type ForwardLink, messageKinds, nextId } from "./forward-link.ts";
import { writeValue } from "./value-codec.ts";

export interface Hint {
  /** The queue, or one of the kinds, does not exist. */
  readonly missing?: ErrorOutcome | undefined;
  readonly ready: number;
  readonly mayPrefetch: boolean;
  /** Log time at which the first stored session is due; Infinity if there is none. */
  readonly dueMs: number;
}

interface Interest {
  readonly id: number;
  readonly source: WorkSource;
  hint: Hint | undefined;
  /** Somebody has waited for the source since the last {@link Hints.sweep}. */
  isUsed: boolean;
}

export class Hints implements WorkView {
  readonly #partition: number;
  readonly #byKey = new Map<string, Interest>();
  readonly #byId = new Map<number, Interest>();
  #link: ForwardLink | undefined;
  #id = 0;

  constructor(partition: number) {
    this.#partition = partition;
  }

  /** Forgets all hints. The host at the end of `link`, if any, is asked from now on. */
  reset(link: ForwardLink | undefined): void {
    this.#link = link;
    this.#byKey.clear();
    this.#byId.clear();
  }

  /** Returns the source of the hint, unless nobody is interested any more. */
  note(id: number, hint: Hint): WorkSource | undefined {
    const interest = this.#byId.get(id);
    if (interest === undefined) return undefined;
    const { source, hint: before } = interest;
    const isDeleted = "queue" in source && hint.missing !== undefined && before !== undefined;
    interest.hint = isDeleted ? { ...hint, missing: queueDeleted(source.queue) } : hint;
    return source;
  }

  /** An interest outlasts its waiters for a while, since the next one would pay for a barrier. */
  sweep(isAwaited: (source: WorkSource) => boolean): void {
    for (const interest of this.#byId.values()) {
      if (interest.isUsed) interest.isUsed = false;
      else if (!isAwaited(interest.source)) this.#drop(interest);
    }
  }

  isKnown(source: WorkSource): boolean {
    return this.#hintOf(source) !== undefined;
  }

  /** Reported once: the source may be created at any moment, and only a new barrier shows that. */
  missing(source: WorkSource): ErrorOutcome | undefined {
    const interest = this.#byKey.get(keyOf(source));
    const missing = interest?.hint?.missing;
    if (interest !== undefined && missing !== undefined) this.#drop(interest);
    return missing;
  }

  readyCount(queue: string): number {
    return this.#hintOf({ queue })?.ready ?? 0;
  }

  mayPrefetchNext(queue: string): boolean {
    return this.#hintOf({ queue })?.mayPrefetch === true;
  }

  nextStored(kinds: readonly string[]): number {
    return this.#hintOf({ kinds })?.dueMs ?? Infinity;
  }

  #hintOf(source: WorkSource): Hint | undefined {
    const key = keyOf(source);
    const known = this.#byKey.get(key);
    if (known !== undefined) known.isUsed = true;
    else if (this.#link !== undefined) {
      const id = (this.#id = nextId(this.#id));
      const interest = { id, source, hint: undefined, isUsed: true };
      this.#byKey.set(key, interest);
      this.#byId.set(id, interest);
      writeValue(this.#link.begin(messageKinds.watch, this.#partition, id), source);
    }
    return known?.hint;
  }

  #drop({ id, source }: Interest): void {
    this.#byKey.delete(keyOf(source));
    this.#byId.delete(id);
    this.#link?.begin(messageKinds.unwatch, this.#partition, id);
  }
}
