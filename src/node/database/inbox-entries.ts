/**
 * Builds the inbox's log entries. They have no writer, so no replica ever skips them (batch.ts).
 */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import type { Random } from "../../base/random.ts";
import type {
  ClaimedRows,
  InboxRequest,
  InboxRow,
  InboxSettlement,
} from "../../log/database/inbox.ts";
import {
  type InboxMachine,
  inboxError,
  inboxForgetOperation,
  inboxPushOperation,
} from "../../machines/inbox/inbox.ts";
import { rewordedText } from "../../machines/error-wording.ts";
import { type Operation, OperationWriter } from "../../machines/operation.ts";
import { batchHeaderBytes, writeBatchHeader } from "../../partition/batch.ts";
import type { Partition } from "../../partition/partition.ts";
import { partitionOfSlot, slotOf } from "../../slots/slots.ts";
import { type LogFacts, operationOfPush } from "./inbox-row.ts";

/** Builds one claim per partition that has rows. An invalid row does not delay the others. */
export function claimsOf(
  rows: readonly InboxRow[],
  { partitionsCount, level, random }: LogFacts & { readonly random: Random },
): Pick<InboxRequest, "claims" | "invalid"> {
  const byLog = new Map<number, { number: number; id: string; operation: Operation }[]>();
  const invalid: InboxRequest["invalid"][number][] = [];
  for (const row of rows) {
    const { number, id } = row;
    try {
      const operation = operationOfPush(row, { partitionsCount, level });
      const log = partitionOfSlot(operation.slot, partitionsCount);
      const pushes = byLog.get(log) ?? [];
      pushes.push({ number, id, operation });
      byLog.set(log, pushes);
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      invalid.push({ number, id, error: inboxError({ code: error.code, text: error.message }) });
    }
  }
  const claims = [...byLog].map(([log, pushes]) => ({
    log,
    rows: pushes,
    batch: batchOf(inboxPushOperation(pushes), random.u32()),
  }));
  return { claims, invalid };
}

/** Lets this node's waiters request the rows' tasks in the same round trip that claims the rows. */
export function announce(rows: readonly InboxRow[], partitions: readonly Partition[]): void {
  const counts = new Map<string, number>();
  for (const { verb, target, wasRefused } of rows)
    if (verb.startsWith("queue.") && !wasRefused) counts.set(target, (counts.get(target) ?? 0) + 1);
  for (const [queue, count] of counts) {
    const id = partitionOfSlot(slotOf(Buffer.from(queue)), partitions.length);
    must(partitions[id]).waiters.expect(queue, count);
  }
}

/**
 * `machine` must have applied the claim's entry. The commit that writes the errors to their rows
 * also removes them from the state. It must do both, because a claimed row with no error in the
 * state counts as accepted.
 */
export function settlementOf(claim: ClaimedRows, machine: InboxMachine): InboxSettlement {
  const { log, position } = claim;
  const errors = machine.refusalsAt(position);
  if (errors.length === 0) return { ...claim, errors, batch: undefined };
  const numbers = [...new Set([...claim.numbers, ...errors.map(([number]) => number)])];
  const batch = batchOf(inboxForgetOperation(position), 0);
  return { log, position, numbers, errors: errors.map(rewordedRefusal), batch };
}

function rewordedRefusal([number, stored]: readonly [number, string]): [number, string] {
  const [code = "", ...words] = stored.split(" ");
  return [number, inboxError({ code, text: rewordedText(words.join(" ")) })];
}

function batchOf(operation: Pick<Operation, "code" | "encode">, seed: number): Buffer {
  const writer = new OperationWriter();
  writer.reserve(batchHeaderBytes);
  writer.write(operation, undefined);
  const batch = writer.take();
  writeBatchHeader(batch, { writer: 0, sequence: 0, timestamp: 0, seed, sending: 0 }, 1);
  return batch;
}
