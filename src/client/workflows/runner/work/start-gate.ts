/** Decides whether a step, group, task or child may begin, apart from any stop. */
import type { Call } from "../calls/call-tree.ts";
import type { Replay } from "../replay/replay.ts";

/** The port through which `released-retry/key-renewal.ts` delays or demands calls. */
export interface RetryRules {
  /** The call must not start yet, since its idempotency key may belong to a later call. */
  isHeld(call: Call): boolean;
  /** The retry has named the call, so it runs even if another failure has ended the code. */
  isNamed(call: Call): boolean;
}

export class StartGate {
  readonly #replay: Replay;
  readonly #retry: RetryRules | undefined;

  constructor(replay: Replay, retry: RetryRules | undefined) {
    this.#replay = replay;
    this.#retry = retry;
  }

  mayBegin(call: Call): boolean {
    const { end } = this.#replay;
    if (this.#retry?.isHeld(call)) return false;
    return end?.next !== "failed" || (!end.isAbrupt && this.#retry?.isNamed(call) === true);
  }
}
