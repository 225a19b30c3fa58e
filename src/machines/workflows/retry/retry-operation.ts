/** The operations of a retry that names calls. Both begin with the run's name. `from` then has a label. */
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { shown } from "../../../base/shown-value.ts";
import { checkedCount } from "../../../protocol/checked-count.ts";
import type { RequestOf } from "../../../protocol/verbs/requests.ts";
import { checkedLabel } from "../../../protocol/workflow-names.ts";
import { bool, listToEnd, struct } from "../../layout.ts";
import { type Operation, type OperationWriter, operationCodes } from "../../operation.ts";
import type { NamingRetry } from "./retry-check.ts";
import type { RunName } from "../run-errors.ts";
import { slotOfRun } from "../run-row.ts";
import { checkedJson } from "../run-turn-operation.ts";
import { label, runNameLayout } from "../workflow-bodies.ts";

export const retryOnlyLayout = struct<Exclude<NamingRetry, { from: string }>>({
  isForced: bool,
  only: listToEnd(label),
});

/** `undefined` for a plain retry. Throws TrubaError BADVALUE, BADJSON or TOOLARGE. */
export function namingRetryOf({
  from,
  only,
  force = false,
}: RequestOf<"workflow.retry">): NamingRetry | undefined {
  if (only === undefined) return from === undefined ? undefined : { from };
  if (from !== undefined)
    throw new TrubaError("BADVALUE", "a retry accepts either only or from, not both");
  const names = checkedJson("only", only);
  if (!Array.isArray(names))
    throw new TrubaError(
      "BADVALUE",
      `only is ${shown(names)}; it must be an array of names, such as ["charge"]`,
    );
  checkedCount("the length of only", names.length, 1, limits.historyCapacityCount);
  return {
    only: names.map((name) => checkedLabel("a name in only", name, 2 * limits.callNameMaxBytes)),
    isForced: force,
  };
}

export function namingRetryOperation(name: RunName, retry: NamingRetry): Operation {
  const encode = (writer: OperationWriter): void => {
    runNameLayout.write(writer, name);
    if ("from" in retry) label.write(writer, retry.from);
    else retryOnlyLayout.write(writer, retry);
  };
  const code = operationCodes["from" in retry ? "workflowRewind" : "workflowRetryOnly"];
  return { code, slot: slotOfRun(name.id), encode };
}
