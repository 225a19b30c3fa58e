/**
 * The open calls of a run by what they need next, so that an event does not cost time for each of
 * them. `call-tree.ts` reports every change of a call.
 */

interface Indexed {
  readonly type: string;
  readonly state: string;
  readonly sequence: number;
  readonly isQueued: boolean;
  readonly untilMs: number;
  readonly begun:
    | { readonly child?: { readonly id: string }; readonly task?: { readonly call: string } }
    | undefined;
}

export class CallIndex<Call extends Indexed> {
  /** The steps, groups and pushes that the worker must do, or is doing. */
  readonly work = new CallSet<Call>();
  /** The other calls that have yet to begin. */
  readonly unbegun = new CallSet<Call>();
  /** The calls that have begun, and that a deadline or a signal ends. */
  readonly waits = new CallSet<Call>();
  readonly undos = new CallSet<Call>();
  readonly deferred = new CallSet<Call>();
  #byEnd: Map<string, Call> | undefined;
  #hasHadQueued = false;

  /** If not, {@link work} and {@link unbegun} omit no call. */
  get hasHadQueued(): boolean {
    return this.#hasHadQueued;
  }

  /** The children and tasks, in the order in which they have begun. */
  get awaited(): Call[] {
    return [...(this.#byEnd?.values() ?? [])];
  }

  /** The child or task whose end is the pending signal of this name. */
  awaiting(name: string): Call | undefined {
    return this.#byEnd?.get(name);
  }

  add(call: Call): void {
    const end = endNameOf(call);
    if (end !== undefined) (this.#byEnd ??= new Map()).set(end, call);
    else if (call.begun !== undefined || !call.isQueued) this.#setOf(call)?.add(call);
    else this.#hasHadQueued = true;
    if (call.type === "undo") this.undos.add(call);
    if (call.state === "deferred") this.deferred.add(call);
  }

  delete(call: Call): void {
    const end = endNameOf(call);
    if (end !== undefined) this.#byEnd?.delete(end);
    else this.#setOf(call)?.delete(call);
    this.undos.delete(call);
    this.deferred.delete(call);
  }

  #setOf(call: Call): CallSet<Call> | undefined {
    if (call.begun !== undefined)
      return call.type === "scope" && call.untilMs === Infinity ? undefined : this.waits;
    if ("isItem" in call) return undefined;
    return "maxAttempts" in call ? this.work : this.unbegun;
  }
}

/** Lists its calls in the order in which the code has made them. Most sets of a run stay empty. */
export class CallSet<Call extends Pick<Indexed, "sequence">> {
  #calls: Set<Call> | undefined;
  #lastSequence = -1;
  #isSorted = true;

  get size(): number {
    return this.#calls?.size ?? 0;
  }

  add(call: Call): void {
    this.#isSorted &&= call.sequence >= this.#lastSequence;
    this.#lastSequence = Math.max(call.sequence, this.#lastSequence);
    (this.#calls ??= new Set()).add(call);
  }

  delete(call: Call): void {
    this.#calls?.delete(call);
  }

  list(): Call[] {
    if (this.#calls === undefined || this.#calls.size === 0) return [];
    const calls = [...this.#calls];
    if (!this.#isSorted) this.#calls = new Set(calls.sort((a, b) => a.sequence - b.sequence));
    this.#isSorted = true;
    return calls;
  }
}

function endNameOf({ begun }: Indexed): string | undefined {
  return begun?.child?.id ?? begun?.task?.call;
}
