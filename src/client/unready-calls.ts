/**
 * Keeps the place of calls that cannot send their writes at once (P11): a schema is asynchronous, or
 * the call makes several requests. Later writes to the same targets wait here too.
 */
import { WriteLines } from "./write-lines.ts";
import type { Target } from "./write-targets.ts";

export interface Turn {
  readonly signal?: AbortSignal | undefined;
  /** The write has waited for the earlier calls, and must not wait for the later ones. */
  readonly hasTurn?: boolean | undefined;
}

export class UnreadyCalls {
  readonly #lines = new WriteLines();

  get isEmpty(): boolean {
    return this.#lines.isEmpty;
  }

  hasAny(targets: readonly Target[]): boolean {
    return this.#lines.hasAny(targets);
  }

  /**
   * Calls `send` when `ready` has resolved and the earlier calls for these targets have been sent.
   * It must make its write at once, with the options that it gets.
   */
  async inTurn<Ready, Options extends Turn, T>(
    targets: readonly Target[],
    ready: Ready | Promise<Ready>,
    options: Options,
    send: (ready: Ready, options: Options & Turn) => T | Promise<T>,
  ): Promise<T> {
    const lined = this.#lines.join(targets);
    try {
      const value = await ready;
      if (!lined.maySend) await lined.turn(options.signal);
      // Later writes do not wait for the response.
      return send(value, { ...options, hasTurn: true });
    } finally {
      lined.leave();
    }
  }

  /** As {@link inTurn}, for a call that makes several requests. Later writes wait until it ends. */
  async inLongTurn<Options extends Turn, T>(
    targets: readonly Target[],
    options: Options,
    run: (options: Options & Turn) => Promise<T>,
  ): Promise<T> {
    const lined = this.#lines.join(targets);
    try {
      if (!lined.maySend) await lined.turn(options.signal);
      return await run({ ...options, hasTurn: true });
    } finally {
      lined.leave();
    }
  }
}
