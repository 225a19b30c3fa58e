/**
 * Whether each call took effect, judged from all answers. A contradiction is a broken promise: a
 * refused call with an effect, an acknowledged call without one, or half an atomic group.
 */
import { SimulationError } from "../../node-state.ts";
import { textOfCall, told } from "../workloads/state-call.ts";
import type { StateCall } from "../workloads/state-call.ts";

interface Verdict {
  readonly done: boolean;
  readonly why: () => string;
}

export class Evidence {
  readonly #verdicts = new Map<StateCall, Verdict>();

  constructor(calls: readonly StateCall[]) {
    for (const call of calls) {
      const what = told(call);
      if (what.kind === "unknown") continue;
      const done = what.kind === "done" && what.outcomes.every(({ kind }) => kind !== "error");
      this.#verdicts.set(call, {
        done,
        why: () => `its answer says that it was ${done ? "" : "not "}done`,
      });
    }
  }

  /** Returns `undefined` if the outcome is unknown. */
  isDone(call: StateCall): boolean | undefined {
    return this.#verdicts.get(call)?.done;
  }

  /**
   * Records that a client saw the call's effect. On a contradiction, throws a SimulationError that
   * names the broken `promise` and the observation, `why`.
   */
  happened(call: StateCall, promise: string, why: () => string): void {
    this.#claim(call, true, promise, why);
  }

  /** Records that a client saw that the call had no effect. */
  didNot(call: StateCall, promise: string, why: () => string): void {
    this.#claim(call, false, promise, why);
  }

  #claim(call: StateCall, done: boolean, promise: string, why: () => string): void {
    const known = this.#verdicts.get(call);
    if (known === undefined) {
      this.#verdicts.set(call, { done, why });
      return;
    }
    if (known.done === done) return;
    const broken = call.group ? `half group (${promise})` : promise;
    throw new SimulationError(`${broken}: ${why()}, but ${known.why()}: ${textOfCall(call)}`);
  }
}
