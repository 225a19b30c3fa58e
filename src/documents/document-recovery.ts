/**
 * Recovers documents at startup by reading the heads of all checkpoints and then the journal. Each
 * document is loaded later, on first use.
 *
 * A node without peers refuses to start if the journal is damaged. A node with peers rescues the
 * intact transactions and begins a new journal. It may have lost transactions that the peers have
 * seen, so it takes a new source name to avoid reusing an Id.
 */
import { dirname } from "node:path";
import { must } from "../base/assert.ts";
import type { Clock } from "../base/time/clock.ts";
import type { TrubaError } from "../base/errors.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import type { Logger } from "../base/logger.ts";
import type { Random } from "../base/random.ts";
import { TimeSlice } from "../state/time-slice.ts";
import type { LogFiles } from "../wal/salvaged-log.ts";
import { listLog } from "../wal/segment.ts";
import type { Wal } from "../wal/wal.ts";
import type { Document } from "./document.ts";
import { nameOfDirectory } from "./document-name.ts";
import { firstStamp, laterStamp } from "./order/stamp.ts";
import { childSource } from "./source-name.ts";
import { DocumentStore, type StoreParts, noFiles } from "./storage/document-store.ts";
import { Journal, documentsWalGroup } from "./storage/journal.ts";
import type { JournalRecord } from "./storage/journal-batch.ts";
import { SalvagedJournal } from "./storage/journal-salvage.ts";
import { asideOf, isGivenUp, missingCheckpoint } from "./storage/missing-files.ts";
import { nextFilesOf, openStore } from "./storage/store-opening.ts";
import { strayRecords } from "./storage/stray-records.ts";
import type { StoredTransaction } from "./transaction.ts";
import type { Source, Stamp } from "./vocabulary.ts";

export interface RecoveryParts {
  readonly nodeId: number;
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly wal: Wal;
  readonly directory: string;
  readonly source: Source;
  readonly journal: Journal;
  readonly journalDamage?: string | undefined;
  readonly registry: ReadonlyMap<string, Document>;
  /** Called if files of a document are missing. It may throw, to refuse the start. */
  readonly missing: (name: string, error: TrubaError) => void;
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

/** What a document's directory holds, and can be judged only together with the journal. */
interface Finding {
  /** The error for a missing history file. */
  readonly missing: TrubaError | undefined;
  readonly rescued: readonly StoredTransaction[];
}

type Findings = Map<string, Finding>;

/** Throws TrubaError DATADAMAGED or DATAVERSION when the journal cannot be read. */
export async function recoverDocuments(parts: RecoveryParts): Promise<Recovered> {
  const findings = await readHeads(parts);
  const damage = parts.journalDamage ?? Journal.damageOf(parts.wal);
  const recovered = await (damage === undefined
    ? replayJournal(parts, findings)
    : beginAnew(parts, findings, damage));
  for (const { tail } of parts.registry.values()) tail.confirm(parts.journal.durable);
  return recovered;
}

async function replayJournal(parts: RecoveryParts, findings: Findings): Promise<Recovered> {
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
        if (record.checkpoint === 0) openDocument(parts, record.document, findings);
      } else {
        if (record.kind === "author") renamed.add(record.document);
        replayRecord(parts, record, index);
      }
    }
  }
  // A document may have lost rescued transactions before its first checkpoint.
  for (const { name, damage, store } of parts.registry.values())
    if (damage !== undefined && isGivenUp(parts.files, store.directory)) checkpoints.set(name, 1);
  for (const [document, checkpoint] of checkpoints) {
    if ((parts.registry.get(document)?.store.checkpoint ?? 0) >= checkpoint) continue;
    const lost = missingCheckpoint(parts.files, parts.directory, { document, checkpoint });
    if (!isGivenUp(parts.files, parts.storeParts(document).directory)) {
      parts.missing(document, must(lost));
      continue;
    }
    // Otherwise a power loss could restore files that the journal records as discarded.
    await parts.files.syncDirectory(parts.directory);
    await setTailAside(parts, document);
    discardDocument(parts, document, source);
    renamed.add(document);
  }
  // Judge only after the loop above: an older checkpoint may refer to history discarded since.
  judge(parts, findings);
  for (const document of parts.registry.values()) {
    await document.store.makeDurable(checkpoints.get(document.name) ?? 0);
    // Without a checkpoint or a rename, the document uses the node's recovered source name.
    if (document.store.head === undefined && !renamed.has(document.name)) document.source = source;
  }
  await salvageAgain(parts);
  parts.logger.debug({ documents: parts.registry.size, records: count }, "opened documents");
  return { source, ceiling, known };
}

async function readHeads(parts: RecoveryParts): Promise<Findings> {
  const { files, directory, clock } = parts;
  const findings: Findings = new Map();
  const slice = new TimeSlice(clock);
  for (const entry of files.existsSync(directory) ? files.listSync(directory) : []) {
    const name = nameOfDirectory(entry);
    if (name !== undefined) openDocument(parts, name, findings);
    // A node may have many documents, so yield to other work in the process.
    if (slice.isOver()) await slice.yieldToEventLoop();
  }
  return findings;
}

/** Registers a document with the contents of its directory, and nothing from the journal. */
function openDocument(parts: RecoveryParts, name: string, findings: Findings): void {
  const own = parts.storeParts(name);
  if (!parts.files.existsSync(own.directory)) {
    parts.register(name);
    return;
  }
  const { store, damage, missing } = openStore(own);
  const document = parts.register(name, store);
  if (damage !== undefined) {
    document.readFailed(damage);
    return;
  }
  const { surplus, rescued } = strayRecords(parts.files, store);
  document.recoverStrays([...surplus, ...rescued]);
  findings.set(name, { missing, rescued });
}

function judge(parts: RecoveryParts, findings: Findings): void {
  for (const [name, { missing, rescued }] of findings) {
    if (missing !== undefined) parts.missing(name, missing);
    const document = must(parts.registry.get(name));
    // A gap before a rescued transaction is damage. Otherwise a checkpoint would delete its file.
    for (const transaction of rescued)
      if (document.damage === undefined) document.recoverTransaction(transaction, document.index);
  }
}

/** Saves the journal's part of a document beside its old files, because no peer may have it. */
async function setTailAside(parts: RecoveryParts, name: string): Promise<void> {
  const journaled = parts.registry.get(name)?.journaled ?? [];
  if (journaled.length === 0) return;
  const own = parts.storeParts(name);
  const directory = asideOf(own.directory);
  const nextFile = nextFilesOf(
    own.files.existsSync(directory) ? own.files.listSync(directory) : [],
  );
  await new DocumentStore({ ...own, directory }, { ...noFiles, nextFile }).rescue(journaled);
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

async function beginAnew(
  parts: RecoveryParts,
  findings: Findings,
  damage: string,
): Promise<Recovered> {
  const { wal, logger, journal, registry } = parts;
  const { transactions, ceiling, known } = await SalvagedJournal.read(logOf(parts), parts.clock);
  let kept = 0;
  for (const [name, found] of transactions) kept += takeSalvaged(parts, name, found);
  judge(parts, findings);
  for (const document of registry.values()) {
    await document.store.makeDurable(0);
    // This must precede the reset, after which the log may release the old journal's segments.
    await document.rescue();
  }
  const source = childSource(parts.random, parts.source);
  let last = wal.group(documentsWalGroup).lastIndex;
  for (const document of registry.values()) last = Math.max(last, document.index);
  Journal.resetDamaged(wal, last);
  journal.continueAt(last);
  journal.append({ kind: "node", source });
  journal.append({ kind: "ceiling", clock: ceiling });
  journal.append({ kind: "known", sources: known });
  for (const document of registry.values()) {
    document.writeAs(source);
    document.restate();
  }
  logger.error(
    { damage, kept, old: parts.source, source },
    "the document journal is damaged; each author's changes are kept up to the first that is lost, later ones will be restored from any peer that has them, and this node will write under a new source name",
  );
  return { source, ceiling, known };
}

/** While the log has segments of a damaged journal, an operator may have put a lost one back. */
async function salvageAgain(parts: RecoveryParts): Promise<void> {
  const { files, logger } = parts;
  const log = logOf(parts);
  const last = Journal.resetSegmentOf(parts.wal);
  if (last === 0 || listLog(files, log.directory).segments.every((id) => id > last)) return;
  for (const [name, found] of (await SalvagedJournal.read(log, parts.clock)).transactions) {
    if (isGivenUp(files, parts.storeParts(name).directory)) continue;
    const kept = takeSalvaged(parts, name, found);
    if (kept === 0) continue;
    const document = must(parts.registry.get(name));
    await document.rescue();
    if (document.damage !== undefined) continue;
    // The present name may have answered an eviction with a lower count, and cannot answer again.
    document.writeAs(childSource(parts.random, parts.source));
    logger.warn(
      { document: name, kept, source: document.source },
      "recovered changes of a document from a restored part of the log",
    );
  }
}

/** Returns the number of transactions that the document has gained. */
function takeSalvaged(
  { registry, register }: RecoveryParts,
  name: string,
  found: readonly StoredTransaction[],
): number {
  if (!registry.has(name) && !found.some(({ id }) => id === 1)) return 0;
  return (registry.get(name) ?? register(name)).recoverStrays(found);
}

function logOf({ files, directory, nodeId }: RecoveryParts): LogFiles {
  return { files, directory: `${dirname(directory)}/wal`, nodeId };
}
