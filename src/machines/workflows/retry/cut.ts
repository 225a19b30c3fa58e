/**
 * The operation that takes a run back (feature level 6). It carries what `going-back.ts` has decided,
 * and is applied only if the run still has the stamp with which that was planned.
 *
 *     the run's name, u32 checksum of `from` and `plan`, [the cut]
 *
 * Without a cut it changes nothing, and only finds the outcome that its request id may have.
 */
import { checksum } from "../../../base/checksum.ts";
import type { RequestOf } from "../../../protocol/verbs/requests.ts";
import { encodeEvent } from "../../../protocol/workflow-history.ts";
import { list, listToEnd, struct, text, u8, u16, u32 } from "../../layout.ts";
import { type Operation, type OperationWriter, operationCodes } from "../../operation.ts";
import { type RunRow, slotOfRun } from "../run-row.ts";
import { type RunTables, sessionOf } from "../run-tables.ts";
import { runNameLayout } from "../workflow-bodies.ts";

export interface Cut {
  readonly stamp: string;
  /** These three are the fields of the `rewind` event. */
  readonly place: number;
  readonly skips: readonly number[];
  readonly renews: readonly string[];
}

export const cutLayout = struct<Cut>({
  stamp: text(u8),
  place: u32,
  skips: list(u32, u32),
  renews: listToEnd(text(u16)),
});

export function goesBack({ from, plan }: RequestOf<"workflow.retry">): boolean {
  return (from ?? plan) !== undefined;
}

/** It changes with every record and pending signal of an unfinished run. */
export function stampOf(tables: RunTables, run: RunRow): string {
  const { number, restarts, sent, state } = run;
  return [number, restarts, sessionOf(tables, run).recordsCount, sent, state].join(" ");
}

export function recordOfCut({ place, skips, renews }: Cut, atMs: number): Buffer {
  const event = { event: "rewind", atMs, rules: 3, place, skips, renews, byOrder: true } as const;
  // Without the list, a reader would infer lost undos from the skipped events.
  return Buffer.from(encodeEvent({ ...event, lostUndos: [] }));
}

export function cutOperation(request: RequestOf<"workflow.retry">, cut?: Cut): Operation {
  const encode = (writer: OperationWriter): void => {
    runNameLayout.write(writer, request);
    writer.u32(checksum(Buffer.from(JSON.stringify([request.from, request.plan]))));
    if (cut !== undefined) cutLayout.write(writer, cut);
  };
  return { code: operationCodes.workflowCut, slot: slotOfRun(request.id), encode };
}
