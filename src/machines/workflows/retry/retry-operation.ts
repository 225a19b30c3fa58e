/**
 * The operations of a retry that names calls. Each name is a u8 length and UTF-8.
 *
 *     from    the run's name, a name
 *     only    the run's name, u8 1 if forced, names
 */
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { shown } from "../../../base/shown-value.ts";
import { checkedCount } from "../../../protocol/checked-count.ts";
import type { RequestOf } from "../../../protocol/verbs/requests.ts";
import { checkedLabel } from "../../../protocol/workflow-names.ts";
import {
  type Operation,
  type OperationReader,
  type OperationWriter,
  operationCodes,
} from "../../operation.ts";
import type { NamingRetry } from "./retry-check.ts";
import type { RunName } from "../run-errors.ts";
import { slotOfRun } from "../run-row.ts";
import { checkedJson } from "../run-turn-operation.ts";
import { readName, writeRunName } from "../workflow-bodies.ts";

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
    writeRunName(writer, name);
    if ("from" in retry) return writer.shortText(retry.from);
    writer.u8(Number(retry.isForced));
    for (const label of retry.only) writer.shortText(label);
  };
  const code = operationCodes["from" in retry ? "workflowRewind" : "workflowRetryOnly"];
  return { code, slot: slotOfRun(name.id), encode };
}

/** Reads what follows the run's name. */
export function readRetryOnly(operation: OperationReader): NamingRetry {
  const isForced = operation.u8() === 1;
  const only: string[] = [];
  while (operation.at < operation.end) only.push(readName(operation));
  return { only, isForced };
}
