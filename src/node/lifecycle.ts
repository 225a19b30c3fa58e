/**
 * The phase of a node, and the cause of its failure. A node only moves forward:
 *
 *     starting → serving → draining → stopped → failed
 *
 * Any phase can end in a failure, even `stopped`, during which the last writes are made durable.
 * shutdown.ts has the work that goes with the last three phases.
 */
import { must } from "../base/assert.ts";
import { type ErrorCode, TrubaError, errorText } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";

export type Phase = "starting" | "serving" | "draining" | "stopped" | "failed";
type PhaseEvent = "serve" | "drain" | "stop";

/**
 * `null` marks a bug: a node starts once, and nobody can drain or stop it before `open` returns.
 */
const nextPhase: Readonly<Record<Phase, Readonly<Record<PhaseEvent, Phase | null>>>> = {
  starting: { serve: "serving", drain: null, stop: null },
  serving: { serve: null, drain: "draining", stop: "stopped" },
  draining: { serve: null, drain: "draining", stop: "stopped" },
  stopped: { serve: null, drain: "stopped", stop: "stopped" },
  failed: { serve: "failed", drain: "failed", stop: "failed" },
};

const stopReasons: Partial<Record<ErrorCode, string>> = {
  BADCONFIG: "its configuration was rejected",
  DATALOCKED: "it no longer owns its data directory or archive",
};

export class NodeLifecycle {
  readonly #logger: Logger;
  readonly #onRefusal: () => void;
  #phase: Phase = "starting";
  #failure: Error | undefined;

  /** `onRefusal` is called in the new phase, after each event that makes the node reject writes. */
  constructor(logger: Logger, onRefusal: () => void) {
    this.#logger = logger;
    this.#onRefusal = onRefusal;
  }

  get phase(): Phase {
    return this.#phase;
  }

  /** Set exactly in the phase `failed`. */
  get failure(): Error | undefined {
    return this.#failure;
  }

  /** Whether the node has stopped or failed, after which turns do nothing. */
  get hasEnded(): boolean {
    return this.#phase === "stopped" || this.#phase === "failed";
  }

  serve(): void {
    this.#advance("serve");
  }

  drain(): void {
    this.#advance("drain");
    this.#onRefusal();
  }

  stop(): void {
    this.#advance("stop");
    this.#onRefusal();
  }

  /** Ignores every failure but the first, which usually causes the others. */
  maybeFail(error: Error): boolean {
    if (this.#phase === "failed") return false;
    this.#phase = "failed";
    this.#failure = error;
    const why =
      (error instanceof TrubaError ? stopReasons[error.code] : undefined) ??
      "it can no longer make writes durable";
    this.#logger.error({ error: errorText(error) }, `stopping the node: ${why}`);
    this.#onRefusal();
    return true;
  }

  #advance(event: PhaseEvent): void {
    this.#phase = must(nextPhase[this.#phase][event], `a ${this.#phase} node cannot ${event}`);
  }
}
