/**
 * `ctx.now()` and `ctx.uuid()` derive from the place of the last event. When a repeated call ends,
 * its outcome has a new place, so the calls after it would get other values than they did after its
 * failure. They may have used those values, even in their names. So the new outcome gets
 * `valuesOf`, the place of the failure, unless another call would then receive the same values.
 */
import { decodeEvent } from "../../../../protocol/workflow-history.ts";
import type { Call } from "../calls/call-tree.ts";
import type { CallOutcome, EventEncoder } from "../history/event-encoder.ts";
import type { Amendment } from "../history/history-writer.ts";
import type { Replay } from "../replay/replay.ts";
import type { RetriedCalls } from "./retried-calls.ts";

interface FormerValuesParts {
  readonly replay: Replay;
  readonly encoder: EventEncoder;
  readonly retried: RetriedCalls;
}

export class FormerValues implements Amendment {
  readonly #parts: FormerValuesParts;

  constructor(parts: FormerValuesParts) {
    this.#parts = parts;
  }

  async amend(call: Call, happened: CallOutcome): Promise<CallOutcome> {
    const { replay, encoder, retried } = this.#parts;
    const { order, values } = replay;
    const { past, trial } = retried;
    const { failedAt } = past.byKey.get(call.key) ?? {};
    const isOutcome = happened.event === "done" || happened.event === "error";
    if (!isOutcome || failedAt === undefined || !values.wereUsedAfter(failedAt)) return happened;
    const amended = { ...happened, valuesOf: failedAt };
    const entry = encoder.entry(call, amended);
    if (entry === undefined) return happened;
    const next = await trial.callsAfter(call, decodeEvent(entry.text, order.events));
    const hadThem = ({ key }: Call): boolean =>
      values.areShared(past.byKey.get(key)?.cause ?? -1, failedAt);
    return next.length > 0 && next.every(hadThem) ? amended : happened;
  }
}
