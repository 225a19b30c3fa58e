/** A second replay of a run, which shows what its code would do after an outcome. */
import type { HistoryEvent } from "../../../../protocol/workflow-history.ts";
import type { Call, Scope } from "../calls/call-tree.ts";
import { ignoreBlocked, Replay } from "../replay/replay.ts";

interface Trial {
  readonly replay: Replay;
  /** The items that have gone on in the real replay since. `undefined` is the run's own code. */
  readonly outdated: Set<Scope | undefined>;
}

export class TrialReplay {
  readonly #real: Replay;
  /** The items of a map are independent, so they share one trial. */
  #trial: Trial | undefined;
  #made: Call[] | undefined;

  constructor(real: Replay) {
    this.#real = real;
  }

  /** The real code of this item, or of the run, has received an outcome. */
  outdate(item: Scope | undefined): void {
    this.#trial?.outdated.add(item);
  }

  /** The calls that the code would make next if this open call ended with this outcome. */
  async callsAfter({ key, scope: { item } }: Call, outcome: HistoryEvent): Promise<Call[]> {
    if (!this.#trial?.replay.calls.open.has(key) || this.#trial.outdated.has(item)) {
      const replay = new Replay(this.#real.parts, { callMade: (call) => this.#made?.push(call) });
      this.#trial = { replay, outdated: new Set([undefined]) };
      await replay.run([...this.#real.records]).catch(ignoreBlocked);
    }
    const made: Call[] = [];
    this.#made = made;
    await this.#trial.replay.apply(outcome).catch(ignoreBlocked);
    this.#made = undefined;
    if (item === undefined) this.#trial = undefined;
    return made;
  }
}
