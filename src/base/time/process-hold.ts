/**
 * Keeps the process alive while work is in progress. The clock's timers and idle resources do not,
 * so a finished script exits even if it has not closed everything.
 */
export class ProcessHold {
  readonly #timer = setInterval(() => {}, 2 ** 30);
  #count = 0;

  constructor() {
    this.#timer.unref();
  }

  /** Marks the start of work that must keep the process alive. */
  acquire(): void {
    if (this.#count++ === 0) this.#timer.ref();
  }

  /** Marks the end of that work. Call it once for each acquisition. */
  release(): void {
    if (--this.#count === 0) this.#timer.unref();
  }

  /** Releases the process permanently. */
  end(): void {
    clearInterval(this.#timer);
  }
}

/** A set that keeps the process alive while it is not empty. */
export class HeldSet<Item> extends Set<Item> {
  readonly #hold: ProcessHold | undefined;

  constructor(hold: ProcessHold | undefined) {
    super();
    this.#hold = hold;
  }

  override add(item: Item): this {
    if (!this.has(item)) this.#hold?.acquire();
    return super.add(item);
  }

  override delete(item: Item): boolean {
    const was = super.delete(item);
    if (was) this.#hold?.release();
    return was;
  }
}
