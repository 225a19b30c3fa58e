/**
 * The start of all documents of a node: the heads of their checkpoints, then the journal behind them. Documents themselves are loaded when they are used.
 *
 * A journal that is damaged is only met here by a node that has peers (alone the node has refused to start). Then own transactions may be lost that peers have seen, so the node takes a name as an
 * author that nobody ever had, for all documents, and no Id is used twice.
 */
import { must } from "../base/assert.ts";
import type { Clock } from "../base/clock.ts";
import type { TrubaError } from "../base/errors.ts";
import type { FileSystem } from "../base/file-system.ts";
import type { Logger } from "../base/logger.ts";
import { type Random, randomHex } from "../base/random.ts";
import { TimeSlice } from "../state/time-slice.ts";
import type { Wal } from "../wal/wal.ts";
import { nameOfDirectory } from "./document-name.ts";
import type { DocumentSlot } from "./document-slot.ts";
import { firstStamp, laterStamp } from "./order/stamp.ts";
import { DocumentStore, type StoreParts, noFiles } from "./storage/document-store.ts";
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
  readonly slots: ReadonlyMap<string, DocumentSlot>;
  readonly storeParts: (name: string) => StoreParts;
  readonly put: (name: string, store: DocumentStore) => DocumentSlot;
}

export interface Recovered {
  /** Under which the node writes. */
  readonly source: Source;
  /** The node may have promised its clock up to here. */
  readonly ceiling: Stamp;
  /** Truba nodes that it knows. */
  readonly known: readonly Source[];
}

/** Throws TrubaError DATADAMAGED or DATAVERSION when the journal cannot be read. */
export async function recoverDocuments(parts: RecoveryParts): Promise<Recovered> {
  const missing = await readHeads(parts);
  const damage = Journal.damageOf(parts.wal);
  if (damage !== undefined) {
    if (missing !== undefined) throw missing;
    for (const { store } of parts.slots.values()) await store.makeDurable(0);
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
    if (slice.isOver()) await slice.rest();
    count += records.length;
    for (const record of records) {
      if (record.kind === "ceiling") ceiling = laterStamp(ceiling, record.clock);
      else if (record.kind === "node") source = record.source;
      else if (record.kind === "known") known = record.sources;
      else if (record.kind === "files") {
        checkpoints.set(record.document, record.checkpoint);
        // It was given up here: what was before does not count.
        if (record.checkpoint === 0) openNew(parts, record.document);
      } else {
        if (record.kind === "author") renamed.add(record.document);
        recovered(parts, record, index);
      }
    }
  }
  for (const [document, checkpoint] of checkpoints) {
    if ((parts.slots.get(document)?.store.checkpoint ?? 0) >= checkpoint) continue;
    const lost = missingCheckpoint(parts.files, parts.directory, { document, checkpoint });
    if (!isGivenUp(parts.files, parts.storeParts(document).directory)) throw must(lost);
    // Else a power loss could bring the old files back, behind a journal that has given them up.
    await parts.files.syncDirectory(parts.directory);
    giveUp(parts, document, source);
    renamed.add(document);
  }
  // Behind the checkpoints: an older one may name history that was given up since.
  if (missing !== undefined) throw missing;
  for (const slot of parts.slots.values()) {
    await slot.store.makeDurable(checkpoints.get(slot.name) ?? 0);
    slot.tail.confirm(parts.journal.durable);
    // The node had its name when it began this document.
    if (slot.store.head === undefined && !renamed.has(slot.name)) slot.source = source;
  }
  parts.logger.info({ documents: parts.slots.size, records: count }, "the documents are open");
  return { source, ceiling, known };
}

/** A name that nobody had, from one that must not be used any more. */
export function freshSource(random: Random, old: Source): Source {
  const stem = old.replace(/~[0-9a-f]{8}$/, "");
  return `${stem}~${randomHex(random, 4)}`;
}

/** Resolves to what is said of the first file of history that is missing. */
async function readHeads({
  files,
  directory,
  clock,
  storeParts,
  put,
}: RecoveryParts): Promise<TrubaError | undefined> {
  if (!files.existsSync(directory)) return undefined;
  let first: TrubaError | undefined;
  const slice = new TimeSlice(clock);
  for (const entry of files.listSync(directory)) {
    const name = nameOfDirectory(entry);
    if (name === undefined) continue;
    const { store, damage, missing } = openStore(storeParts(name));
    first ??= missing;
    const slot = put(name, store);
    if (damage !== undefined) slot.failed(damage);
    // A node has many documents, and others in its process want their turn.
    if (slice.isOver()) await slice.rest();
  }
  return first;
}

function openNew({ put, storeParts }: RecoveryParts, name: string): DocumentSlot {
  return put(name, new DocumentStore(storeParts(name), noFiles));
}

/** The document begins anew, under a name of this node's that no peer has seen in it: Ids of the old one may be known to them. */
function giveUp(parts: RecoveryParts, name: string, old: Source): void {
  const { journal, logger, random } = parts;
  const source = freshSource(random, old);
  const slot = openNew(parts, name);
  journal.append({ kind: "files", document: name, checkpoint: 0 });
  slot.renamed(source, journal.append({ kind: "author", document: name, source }));
  logger.error(
    { document: name, old, source },
    "the files of a document were given up: it comes back from peers, if they have it; this node writes it under a new name",
  );
}

function recovered(
  parts: RecoveryParts,
  record: Extract<JournalRecord, { kind: "transaction" | "author" | "frontier" }>,
  index: number,
): void {
  const { document: name } = record;
  const slot = parts.slots.get(name) ?? openNew(parts, name);
  if (index <= (slot.store.head?.index ?? 0)) return;
  if (record.kind === "author") slot.renamed(record.source, index);
  else if (record.kind === "frontier") slot.final(record.frontier, index);
  else slot.recovered(record.transaction, index);
}

function beginAnew(parts: RecoveryParts, damage: string): Recovered {
  const { wal, logger, journal, slots } = parts;
  const source = freshSource(parts.random, parts.source);
  let last = wal.group(documentsGroup).lastIndex;
  for (const slot of slots.values()) last = Math.max(last, slot.index);
  Journal.beginAnew(wal, last);
  journal.continueAt(last);
  journal.append({ kind: "node", source });
  for (const slot of slots.values())
    slot.renamed(source, journal.append({ kind: "author", document: slot.name, source }));
  logger.error(
    { damage, old: parts.source, source },
    "the documents' journal is damaged: what was not in their files comes back from peers, if they have it; this node writes under a new name",
  );
  return { source, ceiling: firstStamp, known: [] };
}
