/**
 * A gateway's view of the work available in a forwarded partition. The first read of a source (a
 * queue or session kinds) asks the host to watch it. The host then sends a hint whenever there may
 * be more work.
 *
 * An overly optimistic hint costs one empty pop, after which the host sends a new hint.
 */
import type { ErrorOutcome } from "../../machines/outcome.ts";
import { type WorkSource, type WorkView, keyOf, queueDeleted } from "../../partition/work-view.ts";
import { type ForwardLink, messageKinds, nextId } from "./forward-link.ts";
import { writeValue } from "./value-codec.ts";

export interface Hint {
  /** Set if the queue, or one of the kinds, does not exist. */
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
  /** Whether the hint has been read since the last {@link Hints.sweep}. */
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

  /** Discards all hints. Later watch requests are sent over `link`, if given. */
  reset(link: ForwardLink | undefined): void {
    this.#link = link;
    this.#byKey.clear();
    this.#byId.clear();
  }

  /** Records a hint and returns its source, or `undefined` if the source is not being watched. */
  note(id: number, hint: Hint): WorkSource | undefined {
    const interest = this.#byId.get(id);
    if (interest === undefined) return undefined;
    const { source, hint: before } = interest;
    const isDeleted = "queue" in source && hint.missing !== undefined && before !== undefined;
    interest.hint = isDeleted ? { ...hint, missing: queueDeleted(source.queue) } : hint;
    return source;
  }

  /**
   * Drops idle watches. A watch outlives its waiters briefly, since a new one costs a read barrier.
   */
  sweep(isAwaited: (source: WorkSource) => boolean): void {
    for (const interest of this.#byId.values()) {
      if (interest.isUsed) interest.isUsed = false;
      else if (!isAwaited(interest.source)) this.#drop(interest);
    }
  }

  isKnown(source: WorkSource): boolean {
    return this.#hintOf(source) !== undefined;
  }

  /**
   * Reports a missing source only once: it may be created later, which only a new barrier reveals.
   */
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
