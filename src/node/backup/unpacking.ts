/** Unpacks a backup into a directory, and loads each partition and document as it arrives. */
import type { Environment } from "../../base/environment.ts";
import { TrubaError, errorText, systemErrorCode } from "../../base/errors.ts";
import type { FileHandle } from "../../base/files/file-system.ts";
import { directoryOf } from "../../documents/document-name.ts";
import { restoreDocument } from "../../documents/document-restore.ts";
import type { InboxPush } from "../../log/database/inbox.ts";
import type { RowSlot } from "../../machines/row-slots.ts";
import { type ContentCounts, countContents } from "../../partition/manifest-state.ts";
import { OfflinePartition } from "../../partition/offline-partition.ts";
import { CheckpointStore } from "../../state/checkpoint-store.ts";
import { makeDirectoryDurably } from "../../state/store-directory.ts";
import type { PartitionValues } from "../../values/partition-values.ts";
import { inPartition } from "../../values/reference.ts";
import { type StreamedValue, decodeBlock } from "../../values/value-block.ts";
import { partitionDirectory } from "../replicas/partition-directory.ts";
import type { BackupHeader } from "./backup-format.ts";
import {
  type BackupItem,
  BackupReader,
  type BackupSummary,
  totalContents,
} from "./backup-reader.ts";
import { type LackingValues, LackingItems } from "./lacking-items.ts";
import { ValueMatch } from "./value-match.ts";

export interface BackupInput {
  readonly chunks: AsyncIterable<Buffer> | Iterable<Buffer>;
  /** Receives the fraction of the backup that has been read, from 0 to about 1. */
  readonly onProgress?: (share: number) => void;
}

export interface UnpackOptions extends BackupInput {
  readonly directory: string;
  readonly withoutDocuments?: boolean | undefined;
  /** Called before anything is written. */
  begin(header: BackupHeader): Promise<void> | void;
  /** Receives the inbox rows, in order, before the first partition. */
  inbox?(rows: readonly InboxPush[]): Promise<void>;
  /**
   * Where to unpack a partition, or `undefined` to skip it. Defaults to its path in `directory`.
   */
  directoryOf?(partition: number): string | undefined;
  /** Receives each partition once it is loaded and verified. May write or remove its files. */
  partition(partition: OfflinePartition): Promise<void>;
  /** The partitions that get the value of a row of `parent`. Defaults to `parent` itself. */
  ownersOf?(parent: number, slot: RowSlot): readonly number[];
  /** Receives the verified values that follow a partition, each addressed to one of its owners. */
  values?(values: readonly StreamedValue[]): Promise<void>;
  /**
   * Set if the old cluster's entries are to follow. Documents then stay as they were exported, and
   * the caller must close the store of each partition that it has received.
   */
  readonly replay?: { valuesOf(partition: number): PartitionValues };
}

export interface Unpacked extends BackupSummary {
  /** The items of the damaged values, in the partitions that were not skipped. */
  readonly lacking: readonly LackingValues[];
}

/** A partition or document that is being unpacked. */
interface PartWriter {
  readonly title: string;
  write(file: string, bytes: Buffer): Promise<void>;
  /** Verifies a block of values, which follows all files. */
  match?(block: Buffer): Promise<StreamedValue[]>;
  /** Verifies the unpacked files and makes them durable. */
  finish(): Promise<void>;
  close(): Promise<void>;
}

/**
 * Rejects with TrubaError DATADAMAGED or DATAVERSION, or with a system error. The directory then
 * holds a part of the backup.
 */
export async function unpackBackup(
  environment: Environment,
  unpacking: UnpackOptions,
): Promise<Unpacked> {
  const reader = new BackupReader();
  const lacking = new LackingItems();
  let partitions = 0;
  let writer: PartWriter | undefined;
  const loaded: ContentCounts[] = [];
  const counting: UnpackOptions = {
    ...unpacking,
    partition(partition) {
      loaded.push(countContents(partition.stack));
      return unpacking.partition(partition);
    },
  };
  const take = async (item: BackupItem | undefined): Promise<void> => {
    if (item?.kind === "piece") return writer?.write(item.file, item.bytes);
    await writer?.finish();
    await writer?.close();
    writer = undefined;
    if (item?.kind === "header") {
      partitions = item.header.partitions;
      await unpacking.begin(item.header);
    } else if (item?.kind === "inbox") await unpacking.inbox?.(item.rows);
    else if (item?.kind === "partition")
      writer = await partitionWriter(environment, counting, { ...item, partitions }, lacking);
    else if (item?.kind === "document" && unpacking.withoutDocuments !== true)
      writer = await documentWriter(environment, unpacking, item.name);
  };
  const asDamage = (error: unknown): never => {
    throw indicatesDamage(error) ? damaged(writer?.title ?? "a partition", error) : error;
  };
  const takeValues = async (block: Buffer): Promise<void> => {
    const values = (await writer?.match?.(block).catch(asDamage)) ?? [];
    if (values.length > 0) await unpacking.values?.(values);
  };
  try {
    for await (const chunk of unpacking.chunks) {
      for (const item of reader.push(chunk)) {
        if (item.kind === "values") await takeValues(item.bytes);
        else await take(item).catch(asDamage);
      }
      unpacking.onProgress?.(reader.progress);
    }
    const summary = reader.end();
    await take(undefined).catch(asDamage);
    // The manifests of older versions have no counts, but the loaded rows do.
    const contents = loaded.length < partitions ? summary.contents : totalContents(loaded);
    return { ...summary, contents, lacking: lacking.groups };
  } finally {
    await writer?.close();
  }
}

interface LoadedPartition {
  readonly partition: OfflinePartition;
  readonly values: ValueMatch;
}

async function partitionWriter(
  environment: Environment,
  unpacking: UnpackOptions,
  {
    partition: id,
    partitions,
    manifest,
  }: { partition: number; partitions: number; manifest: Buffer },
  lacking: LackingItems,
): Promise<PartWriter | undefined> {
  const directory = unpacking.directoryOf
    ? unpacking.directoryOf(id)
    : partitionDirectory(unpacking.directory, id);
  if (directory === undefined) return undefined;
  const { store } = await CheckpointStore.open({ ...environment, directory, partition: id });
  const receiver = store.receive();
  await receiver.begin(manifest);
  const load = async (): Promise<LoadedPartition> => {
    await store.adopt(await receiver.finish());
    const source = unpacking.replay && { values: unpacking.replay.valuesOf(id) };
    const partition = new OfflinePartition(environment, { id, partitions, store, ...source });
    await partition.checkpointer.load();
    if (partition.moment.position < 1)
      throw new TrubaError("DATADAMAGED", "its checkpoint has no log position");
    await unpacking.partition(partition);
    const values = new ValueMatch((visit) =>
      partition.eachReference((reference, slot) => {
        for (const owner of unpacking.ownersOf?.(id, slot) ?? [id])
          visit(inPartition(owner, reference));
      }),
    );
    return { partition, values };
  };
  let loaded: LoadedPartition | undefined;
  return {
    title: `partition ${id}`,
    write: (file, bytes) => receiver.write(file, bytes),
    async match(block) {
      const { partition, values } = (loaded ??= await load());
      const streamed = decodeBlock(block, id);
      lacking.add(partition, streamed);
      return values.take(streamed);
    },
    async finish() {
      const { partition, values } = (loaded ??= await load());
      await values.end();
      lacking.flush(partition);
    },
    async close() {
      if (unpacking.replay === undefined || loaded === undefined) await store.close();
    },
  };
}

async function documentWriter(
  environment: Environment,
  unpacking: UnpackOptions,
  name: string,
): Promise<PartWriter> {
  const { files } = environment;
  const directory = `${unpacking.directory}/documents/${directoryOf(name)}`;
  await makeDirectoryDurably(files, directory);
  let open: { readonly file: string; readonly handle: FileHandle; bytes: number } | undefined;
  const close = async (): Promise<void> => {
    open?.handle.closeSync();
    open = undefined;
  };
  const complete = async (): Promise<void> => {
    await open?.handle.syncData();
    await close();
  };
  return {
    title: `document ${name}`,
    async write(file, bytes) {
      if (open?.file !== file) await complete();
      open ??= { file, handle: files.openSync(`${directory}/${file}`, "create"), bytes: 0 };
      await open.handle.write(bytes, open.bytes);
      open.bytes += bytes.length;
    },
    async finish() {
      await complete();
      if (unpacking.replay === undefined)
        await restoreDocument(name, { ...environment, directory });
    },
    close,
  };
}

/** Whether to report the error as damage. Altered data with valid checksums can cause any error. */
export function indicatesDamage(error: unknown): boolean {
  if (error instanceof TrubaError)
    return !["DATAVERSION", "BADVALUE", "CROSSSLOT"].includes(error.code);
  return !/^E[A-Z]+$/.test(systemErrorCode(error) ?? "");
}

function damaged(title: string, cause: unknown): TrubaError {
  const text = `the backup is damaged: ${title} cannot be loaded: ${errorText(cause)}`;
  return new TrubaError("DATADAMAGED", text, { cause });
}
