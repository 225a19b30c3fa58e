/**
 * `onExhausted: "fail"`. The last attempt of such a call is recorded like the earlier ones, with the
 * mark `isLast`. So the call stays open and the code receives nothing, in any replay. The run then
 * fails, and its retry skips only records that have never reached the code.
 */
import { TrubaError } from "../../../../base/errors.ts";
import { present } from "../../../../base/present.ts";
import type { CallEvent, RecordedError } from "../../../../protocol/workflow-history.ts";
import { type Call, type CallTree, stopperOf } from "./call-tree.ts";
import { callText } from "./asks.ts";

type Attempt = Extract<CallEvent, { event: "attempt" }>;

export class ExhaustedCalls {
  readonly #calls: CallTree;
  /** The calls whose last attempt has failed since the last retry, with the run's error for each. */
  readonly #errors = new Map<Call, TrubaError>();

  constructor(calls: CallTree) {
    this.#calls = calls;
  }

  /** The error with which the run must fail now. A call that is being stopped does not count. */
  get error(): TrubaError | undefined {
    if (this.#errors.size === 0) return undefined;
    for (const [call, error] of this.#errors)
      if (call.state === "active" && stopperOf(call) === undefined) return error;
    return undefined;
  }

  has(call: Call): boolean {
    return this.#errors.has(call);
  }

  add(call: Call, { error }: Attempt): void {
    this.#errors.set(call, exhaustedError(call, error));
  }

  clear(): void {
    this.#errors.clear();
  }

  /** The records to skip, so that a retry gives these calls fresh attempts. */
  get places(): number[] {
    return [...this.#errors.keys()].flatMap((call) => (call.state === "active" ? call.places : []));
  }

  /**
   * The records to skip if the run fails with {@link error}. The same outage has used the attempts
   * of other calls. Each open scope gets a new deadline, or it would undo its work after the retry.
   */
  get skips(): number[] {
    const others = [...this.#calls.open.values()].filter((call) =>
      call.inner === undefined
        ? ["step", "undo", "atomic"].includes(call.type) && call.begun === undefined
        : call.inner.state === "open" && call.begun?.untilMs !== undefined,
    );
    const isWaiting = (call: Call): boolean =>
      call.state === "active" && stopperOf(call) === undefined && !this.has(call);
    return [...this.places, ...others.filter(isWaiting).flatMap(({ places }) => places)];
  }
}

/** Whether this is the error of a call, or its last attempt. */
export function isLastFailure(event: CallEvent): boolean {
  return event.event === "error" || "isLast" in event;
}

/** Turns the failure that ends a call into its last attempt. */
export function lastAttempt<Failure extends { readonly error: RecordedError }>(
  failure: Failure,
  { startedAtMs, atMs }: { readonly startedAtMs: number; readonly atMs: number },
) {
  return { ...failure, event: "attempt", startedAtMs, atMs, untilMs: atMs, isLast: true } as const;
}

/** The error of a child or of its undo already has the advice. The stack stays that of `last`. */
export function exhaustedError(call: Call, last: RecordedError): TrubaError {
  const text =
    "maxAttempts" in call
      ? `${callText(call)} has used up its attempts, and a retry of the run continues it: ${last.message}`
      : `in ${callText(call)}, ${last.message}`;
  return Object.assign(new TrubaError("EXHAUSTED", text), present({ stack: last.stack }));
}
