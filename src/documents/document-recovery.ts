/**
 * Recovers documents at startup by reading the heads of all checkpoints and then the journal. Each
 * document is loaded later, on first use.
 *
 * A node without peers refuses to start if the journal is damaged. A node with peers may have lost
 * transactions that they have seen, so it takes a new source name to avoid reusing an Id.
 */
import { must } from "../base/assert.ts";
import type { Clock } from "../base/time/clock.ts";
import type { TrubaError } from "../base/errors.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import type { Logger } from "../base/logger.ts";
import type { Random } from "../base/random.ts";
import { TimeSlice } from "../state/time-slice.ts";
import type { Wal } from "../wal/wal.ts";
import type { Document } from "./document.ts";
import { nameOfDirectory } from "./document-name.ts";
import { firstStamp, laterStamp } from "./order/stamp.ts";
import { childSource } from "./source-name.ts";
import type { DocumentStore, StoreParts } from "./storage/document-store.ts";
import { Journal, documentsGroup } from "./storage/journal.ts";
import type { JournalRecord } from "./storage/journal-batch.ts";
import { isGivenUp, missingCheckpoint } from "./storage/missing-files.ts";
import { openStore } from "./storage/store-opening.ts";
import type { Source, Stamp } from "./vocabulary.ts";

export interface RecoveryParts {
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly wal: Wal;
  readonly directory: string;
  readonly source: Source;
  readonly journal: Journal;
  readonly registry: ReadonlyMap<string, Document>;
  readonly storeParts: (name: string) => StoreParts;
  /** Omit `store` for a document that has no files. */
  readonly register: (name: string, store?: DocumentStore) => Document;
}

export interface Recovered {
  /** The node's name as an author. */
  readonly source: Source;
  /** The highest clock value that the node may have promised. */
  readonly ceiling: Stamp;
  /** The other Truba nodes that this node knows. */
  readonly known: readonly Source[];
}

/** Throws TrubaError DATADAMAGED or DATAVERSION when the journal cannot be read. */
export async function recoverDocuments(parts: RecoveryParts): Promise<Recovered> {
  const missing = await readHeads(parts);
  const damage = Journal.damageOf(parts.wal);
  if (damage !== undefined) {
    if (missing !== undefined) throw missing;
    for (const { store } of parts.registry.values()) await store.makeDurable(0);
    return beginAnew(parts, damage);
  }
  const slice = new TimeSlice(parts.clock);
  let { source } = parts;
  let ceiling = firstStamp;
  let known: readonly Source[] = [];
  let count = 0;
  const checkpoints = new Map<string, number>();
  const renamed = new Set<string>();
  for (const { index, records } of parts.journal.recovered()) {
    if (slice.isOver()) await slice.yieldToEventLoop();
    count += records.length;
    for (const record of records) {
      if (record.kind === "ceiling") ceiling = laterStamp(ceiling, record.clock);
      else if (record.kind === "node") source = record.source;
      else if (record.kind === "known") known = record.sources;
      else if (record.kind === "files") {
        checkpoints.set(record.document, record.checkpoint);
        // The document's files were discarded at this point, so its earlier records are ignored.
        if (record.checkpoint === 0) parts.register(record.document);
      } else {
        if (record.kind === "author") renamed.add(record.document);
        replayRecord(parts, record, index);
      }
    }
  }
  for (const [document, checkpoint] of checkpoints) {
    if ((parts.registry.get(document)?.store.checkpoint ?? 0) >= checkpoint) continue;
    const lost = missingCheckpoint(parts.files, parts.directory, { document, checkpoint });
    if (!isGivenUp(parts.files, parts.storeParts(document).directory)) throw must(lost);
    // Otherwise a power loss could restore files that the journal records as discarded.
    await parts.files.syncDirectory(parts.directory);
    discardDocument(parts, document, source);
    renamed.add(document);
  }
  // Throw only after the loop above: an older checkpoint may refer to history discarded since.
  if (missing !== undefined) throw missing;
  for (const document of parts.registry.values()) {
    await document.store.makeDurable(checkpoints.get(document.name) ?? 0);
    document.tail.confirm(parts.journal.durable);
    // Without a checkpoint or a rename, the document uses the node's recovered source name.
    if (document.store.head === undefined && !renamed.has(document.name)) document.source = source;
  }
  parts.logger.debug({ documents: parts.registry.size, records: count }, "opened documents");
  return { source, ceiling, known };
}

/**
 * Reads all checkpoint heads. Resolves with an error for the first missing history file, if any.
 */
async function readHeads(parts: RecoveryParts): Promise<TrubaError | undefined> {
  const { files, directory, clock, storeParts, register } = parts;
  if (!files.existsSync(directory)) return undefined;
  let first: TrubaError | undefined;
  const slice = new TimeSlice(clock);
  for (const entry of files.listSync(directory)) {
    const name = nameOfDirectory(entry);
    if (name === undefined) continue;
    const { store, damage, missing } = openStore(storeParts(name));
    first ??= missing;
    const document = register(name, store);
    if (damage !== undefined) document.readFailed(damage);
    // A node may have many documents, so yield to other work in the process.
    if (slice.isOver()) await slice.yieldToEventLoop();
  }
  return first;
}

/** Restarts the document under a new source name, because peers may know Ids of the old one. */
function discardDocument(parts: RecoveryParts, name: string, old: Source): void {
  const { journal, logger, random } = parts;
  const source = childSource(random, parts.source);
  const document = parts.register(name);
  journal.append({ kind: "files", document: name, checkpoint: 0 });
  document.writeAs(source);
  logger.error(
    { document: name, old, source },
    "discarded a document's files; it will be restored from any peer that has it, and this node will write it under a new source name",
  );
}

function replayRecord(
  parts: RecoveryParts,
  record: Extract<JournalRecord, { kind: "transaction" | "author" | "frontier" }>,
  index: number,
): void {
  const { document: name } = record;
  const document = parts.registry.get(name) ?? parts.register(name);
  if (index <= (document.store.head?.index ?? 0)) return;
  if (record.kind === "author") document.recoverSource(record.source, index);
  else if (record.kind === "frontier") document.recoverFrontier(record.frontier, index);
  else document.recoverTransaction(record.transaction, index);
}

function beginAnew(parts: RecoveryParts, damage: string): Recovered {
  const { wal, logger, journal, registry } = parts;
  const source = childSource(parts.random, parts.source);
  let last = wal.group(documentsGroup).lastIndex;
  for (const document of registry.values()) last = Math.max(last, document.index);
  Journal.resetDamaged(wal, last);
  journal.continueAt(last);
  journal.append({ kind: "node", source });
  for (const document of registry.values()) document.writeAs(source);
  logger.error(
    { damage, old: parts.source, source },
    "the document journal is damaged; changes since the last checkpoints will be restored from any peer that has them, and this node will write under a new source name",
  );
  return { source, ceiling: firstStamp, known: [] };
}
