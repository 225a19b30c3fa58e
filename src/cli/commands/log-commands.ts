/** `truba log dump` and `truba log verify`: read-only views of a stopped node's data directory. */
import { errorText, TrubaError } from "../../base/errors.ts";
import { fromStoredBody } from "../../log/raft/stored-entry.ts";
import { entryKinds } from "../../raft/vocabulary.ts";
import type { ScannedRecord } from "../../wal/batch-reader.ts";
import { kindName } from "../../wal/format.ts";
import { type ScanEvent, scanWal } from "../../wal/scan.ts";
import { openDataDirectory } from "./data-directory.ts";
import {
  entryContent,
  type EntryContent,
  membersContent,
  type MembersContent,
  operationText,
} from "./log-entry.ts";
import { processConfiguration } from "../config/configuration.ts";
import { cellText, counted, jsonLine, pairsText, print } from "../output.ts";
import { type Verification, verifyData } from "./verify/verify.ts";

interface LogOptions {
  readonly data?: string;
  readonly config?: string;
  readonly json: boolean;
}

const damagedExitCode = 1;

/** Prints every segment, batch and record. Sets exit code 1 if the log is damaged. */
export async function runLogDump({ json, ...flags }: LogOptions): Promise<void> {
  const data = flags.data ?? configuredData(flags);
  if (data === undefined) return;
  const directory = await openDataDirectory(data);
  const { identity } = directory;
  const options = {
    entryBodies: true,
    ...(identity instanceof TrubaError ? {} : { nodeId: identity.nodeId }),
  };
  if (identity instanceof TrubaError) process.stderr.write(`truba: warning: ${identity.message}\n`);
  let unwritten = "";
  for (const event of scanWal(directory.files, directory.wal, options)) {
    if (isDamage(event)) process.exitCode = damagedExitCode;
    unwritten += (json ? eventLines(event) : eventTexts(event)).join("");
    if (unwritten.length < 65_536) continue;
    await print(unwritten);
    unwritten = "";
  }
  await print(unwritten);
}

/** Checks the log, manifests, sorted files and values. Sets exit code 1 if anything is damaged. */
export async function runLogVerify({ json, ...flags }: LogOptions): Promise<void> {
  const data = flags.data ?? configuredData(flags);
  if (data === undefined) return;
  const verification = await verifyData(await openDataDirectory(data), process.stderr);
  if (verification.damage.length > 0) process.exitCode = damagedExitCode;
  process.stdout.write(json ? jsonLine(verification) : verificationText(verification));
}

/** The directory that `serve` would use; `undefined` after printing configuration problems. */
function configuredData(flags: Omit<LogOptions, "json">): string | undefined {
  return processConfiguration(flags).values?.data;
}

function isDamage(event: ScanEvent): boolean {
  if (event.type !== "finding") return false;
  return event.row.decision === "damaged" || event.row.decision === "refuse";
}

/** Formats an event as JSON lines. A batch produces one line, plus one for each of its records. */
function eventLines(event: ScanEvent): string[] {
  if (event.type === "segment")
    return [jsonLine({ type: "segment", file: event.file, ...event.header })];
  if (event.type === "finding") {
    const { file, segment, offset, text } = event;
    const { row, decision } = event.row;
    return [jsonLine({ type: "finding", row, decision, file, segment, offset, text })];
  }
  const { file, segment, offset, bytes, sequence } = event;
  const batch = { type: "batch", file, segment, offset, bytes, sequence };
  return [
    jsonLine({ ...batch, records: event.records.length }),
    ...event.records.map((record) => jsonLine({ type: "record", file, ...recordJson(record) })),
  ];
}

function recordJson(record: ScannedRecord): object {
  const { offset, kind, group, index, term, bodyBytes, restated } = record;
  const content = contentOf(record);
  return {
    offset,
    kind: kindName(kind),
    group,
    index,
    term,
    bytes: bodyBytes,
    ...(restated ? { restated } : {}),
    ...(typeof content === "string" ? { unreadable: content } : content),
  };
}

function eventTexts(event: ScanEvent): string[] {
  if (event.type === "segment") {
    const { id, length, sequence } = event.header;
    const about = `segment ${id}, ${length} bytes, starts after synced batch ${sequence}`;
    return [`${event.file}  ${about}\n`];
  }
  if (event.type === "finding") return [`${event.row.decision}  ${cellText(event.text)}\n`];
  const { offset, bytes, sequence, records } = event;
  return [
    `  batch ${sequence} at ${offset}: ${bytes} bytes, ${counted(records.length, "record")}\n`,
    ...records.flatMap(recordTexts),
  ];
}

function recordTexts(record: ScannedRecord): string[] {
  const { offset, kind, group, index, term, bodyBytes, restated } = record;
  const again = restated ? ", restated" : "";
  const place = `group ${group}, index ${index}, term ${term}, ${bodyBytes} bytes at ${offset}`;
  const line = `    ${kindName(kind)}: ${place}${again}\n`;
  const content = contentOf(record);
  if (content === undefined) return [line];
  if (typeof content === "string") return [line, `      not readable: ${cellText(content)}\n`];
  if ("changes" in content)
    return [line, `      membership change (${content.transition}): ${content.changes}\n`];
  const { writer, sequence, timestamp, seed, operations } = content;
  const time = new Date(timestamp).toISOString();
  return [
    line,
    `      writer ${writer}, sequence ${sequence}, ${time}, seed ${seed}, ${counted(operations.length, "operation")}\n`,
    ...operations.map((operation) => `        ${cellText(operationText(operation))}\n`),
  ];
}

/** An entry's content, or why it is unreadable; `undefined` for other kinds and empty entries. */
function contentOf({
  kind,
  body,
}: ScannedRecord): EntryContent | MembersContent | string | undefined {
  if (kindName(kind) !== "entry" || body === undefined) return undefined;
  try {
    const entry = fromStoredBody(body);
    return entry.kind === entryKinds.configuration
      ? membersContent(entry.data)
      : entryContent(entry.data);
  } catch (error) {
    return errorText(error);
  }
}

function verificationText(verification: Verification): string {
  const { data, log, checkpoints, values, documents, notes, damage } = verification;
  const texts = [
    pairsText([
      ["Data", data],
      [
        "Log",
        `${counted(log.segments, "segment")}, ${counted(log.batches, "batch", "batches")}, ${counted(log.records, "record")}`,
      ],
      [
        "Checkpoints",
        `${counted(checkpoints.partitions, "partition")}, ${counted(checkpoints.runs, "run")}, ${counted(checkpoints.rows, "row")}, ${checkpoints.bytes} bytes`,
      ],
      [
        "Values",
        `${values.count} on disk, ${values.bytes} bytes, ${counted(values.files, "file")} beside the log`,
      ],
      [
        "Documents",
        `${documents.count}, ${counted(documents.history, "transaction")} in history files, ${documents.bytes} bytes`,
      ],
    ]),
    ...notes.map((note) => `note: ${cellText(note)}\n`),
  ];
  if (damage.length === 0) texts.push("No damage found.\n");
  for (const { text, lost } of damage)
    texts.push(`DAMAGED: ${cellText(text)}\n  lost: ${cellText(lost)}\n`);
  if (verification.advice !== undefined) texts.push(`\n${verification.advice}\n`);
  return texts.join("");
}
