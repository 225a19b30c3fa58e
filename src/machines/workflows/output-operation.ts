/** A run's events on their way from the worker to the log: in a turn, or with those of other runs. */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { slotOf } from "../../slots/slots.ts";
import { checkedCount } from "../../protocol/checked-count.ts";
import { checkedLabel } from "../../protocol/workflow-names.ts";
import { type OutputEvent, outputTypes } from "../../protocol/verbs/workflow-fields.ts";
import { f64, list, listToEnd, oneOf, struct, text, u32, u8 } from "../layout.ts";
import { type Operation, type OperationWriter, operationCodes } from "../operation.ts";
import { parseSessionId } from "../sessions/session-id.ts";

export interface SentEvent {
  readonly type: OutputEvent["type"];
  readonly attempt: number;
  readonly call: string;
  /** JSON, or empty. */
  readonly data: string;
}

/** A worker may send an event twice, so it counts them from the start of its delivery. */
export interface SentOutput {
  readonly offset: number;
  readonly events: readonly SentEvent[];
}

export interface EmittingRun {
  readonly slot: number;
  readonly number: number;
  readonly epoch: number;
  readonly output: SentOutput;
}

export const outputLayout = struct<SentOutput>({
  offset: f64,
  events: list(
    u32,
    struct<SentEvent>({ type: oneOf(outputTypes), attempt: u32, call: text(u8), data: text(u32) }),
  ),
});

export const emitLayout = listToEnd(
  struct<Omit<EmittingRun, "slot">>({ number: f64, epoch: f64, output: outputLayout }),
);

/** Checks the JSON of `workflow.emit`. Throws TrubaError BADVALUE or BADSESSION. */
export function checkedRuns(runs: unknown): EmittingRun[] {
  return checkedArray("runs", runs).map((run) => {
    const [session, epoch, output] = checkedArray("an item of runs", run);
    const { number, tag } = parseSessionId(typeof session === "string" ? session : "");
    return {
      slot: slotOf(tag),
      number,
      epoch: checkedCount("an epoch in runs", epoch, 0, Number.MAX_SAFE_INTEGER),
      output: checkedOutput(output),
    };
  });
}

/** Throws TrubaError BADVALUE. */
export function checkedOutput(output: unknown): SentOutput {
  const items = checkedArray("output", output);
  const offset = checkedCount("the first item of output", items[0], 0, Number.MAX_SAFE_INTEGER);
  return { offset, events: items.slice(1).map(checkedEvent) };
}

/** The runs must share a partition. */
export function emitOperation(runs: readonly EmittingRun[]): Operation {
  const encode = (writer: OperationWriter): void => emitLayout.write(writer, runs);
  return { code: operationCodes.workflowEmit, slot: must(runs[0]).slot, encode };
}

function checkedEvent(event: unknown): SentEvent {
  const [given, call, attempt, value] = checkedArray("an event in output", event);
  const type = outputTypes.find((each) => each === given);
  if (type === undefined || (type === "value") !== (value !== undefined))
    throw new TrubaError(
      "BADVALUE",
      "an event in output must be a value, or a commit or discard without one",
    );
  const key = checkedLabel("a call in output", call, limits.receiptMaxBytes);
  if (!/^(?:step|undo) \d+ ./s.test(key))
    throw new TrubaError(
      "BADVALUE",
      `a call in output is ${shown(key)}; it must be like "step 1 name"`,
    );
  return {
    type,
    attempt: checkedCount("an attempt in output", attempt, 1, 2 ** 32 - 1),
    call: key,
    data: value === undefined ? "" : JSON.stringify(value),
  };
}

function checkedArray(field: string, value: unknown): readonly unknown[] {
  if (Array.isArray(value)) return value;
  throw new TrubaError("BADVALUE", `${field} must be an array`);
}
