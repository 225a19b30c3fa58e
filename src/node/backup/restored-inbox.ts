/**
 * Restores a backup's inbox rows. A database receives them as inbox rows again. A local log has no
 * inbox, so the rows are applied as pushes, and rejected rows are written to a file.
 */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { maxLevel, minLevel } from "../../base/feature-level.ts";
import type { FileHandle, FileSystem } from "../../base/files/file-system.ts";
import type { InboxPush } from "../../log/database/inbox.ts";
import {
  type Operation,
  OperationReader,
  OperationWriter,
  levelOfOperation,
} from "../../machines/operation.ts";
import { reworded } from "../../machines/error-wording.ts";
import { levelOperation } from "../../machines/members/level.ts";
import type { Outcome } from "../../machines/outcome.ts";
import type { OfflinePartition } from "../../partition/offline-partition.ts";
import { partitionOfSlot } from "../../slots/slots.ts";
import { operationOfPush } from "../database/inbox-row.ts";
import { InboxSpool, type SpooledPage, pushAsJson } from "./inbox-pages.ts";

/** A file in the data directory with one JSON line per rejected row, including its `error`. */
export const refusedPushesName = "refused-pushes.jsonl";

interface Refusal {
  readonly code: string;
  readonly text: string;
}

export class RestoredInbox {
  /** The number of rejected rows, by error code. */
  readonly refusals = new Map<string, number>();
  readonly #files: FileSystem;
  readonly #directory: string;
  readonly #spool: InboxSpool;
  readonly #byPartition = new Map<number, SpooledPage[]>();
  #refused: FileHandle | undefined;
  #partitionsCount = 1;

  constructor(files: FileSystem, directory: string) {
    this.#files = files;
    this.#directory = directory;
    this.#spool = new InboxSpool(files, directory);
  }

  /** Spools the rows by partition, given the partition count. Malformed rows go to partition 0. */
  async add(rows: readonly InboxPush[], partitions: number): Promise<void> {
    const byPartition = new Map<number, InboxPush[]>();
    this.#partitionsCount = partitions;
    for (const row of rows) {
      const operation = operationOrRefusal(row, partitions);
      const id = "slot" in operation ? partitionOfSlot(operation.slot, partitions) : 0;
      listAt(byPartition, id).push(row);
    }
    for (const [id, group] of byPartition)
      listAt(this.#byPartition, id).push(await this.#spool.add(group));
  }

  /** The rows of one partition, in order. */
  async *pages(partition: number): AsyncGenerator<readonly InboxPush[]> {
    for (const page of this.#byPartition.get(partition) ?? []) yield await this.#spool.read(page);
  }

  /**
   * Applies the partition's rows as of the backup's time, so that every restore produces the same
   * data. The partition's own time may be much earlier, which would shorten delays and expiries.
   */
  async pushInto(partition: OfflinePartition, timeMs: number): Promise<void> {
    for await (const rows of this.pages(partition.id)) {
      partition.moment.timestamp = Math.max(partition.moment.timestamp, timeMs);
      let lines = "";
      for (const row of rows) {
        const refusal = push(partition, row, operationOrRefusal(row, this.#partitionsCount));
        if (refusal === undefined) continue;
        const { code, text } = refusal;
        this.refusals.set(code, (this.refusals.get(code) ?? 0) + 1);
        lines += `${JSON.stringify({ error: `${code} ${text}`, ...pushAsJson(row) })}\n`;
      }
      if (lines === "") continue;
      this.#refused ??= this.#files.openSync(`${this.#directory}/${refusedPushesName}`, "create");
      await this.#refused.write(Buffer.from(lines), this.#refused.sizeSync());
    }
  }

  /** Makes the file of rejected rows durable. */
  async sync(): Promise<void> {
    if (this.#refused === undefined) return;
    await this.#refused.syncData();
    await this.#files.syncDirectory(this.#directory);
  }

  close(): void {
    this.#spool.close();
    this.#refused?.closeSync();
  }
}

function push(
  partition: OfflinePartition,
  row: InboxPush,
  operation: Operation | Refusal,
): Refusal | undefined {
  const { stack } = partition;
  if (!("slot" in operation)) return operation;
  // The first start would raise an older level too.
  if (stack.level.current < minLevel) apply(partition, levelOperation(minLevel));
  if (levelOfOperation(operation) > stack.level.current)
    return {
      code: "NOTSUPPORTED",
      text: `${row.verb} needs a higher feature level than the backup's`,
    };
  const outcome = apply(partition, operation);
  return outcome.kind === "error" ? reworded(outcome) : undefined;
}

function apply({ stack, moment }: OfflinePartition, operation: Operation): Outcome {
  const writer = new OperationWriter();
  writer.write(operation, undefined);
  const reader = new OperationReader();
  reader.open(writer.take(), 0);
  return stack.apply(reader, moment);
}

function operationOrRefusal(row: InboxPush, partitionsCount: number): Operation | Refusal {
  try {
    return operationOfPush(row, { partitionsCount, level: maxLevel });
  } catch (error) {
    if (!(error instanceof TrubaError)) throw error;
    return { code: error.code, text: error.message };
  }
}

function listAt<Item>(lists: Map<number, Item[]>, key: number): Item[] {
  if (!lists.has(key)) lists.set(key, []);
  return must(lists.get(key));
}
