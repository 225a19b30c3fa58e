/** Formats documents for a terminal: aligned tables, and one line per change. */
import type { Json } from "../../base/json.ts";
import type { DocumentUpdate } from "../../client/documents/document-subscription.ts";
import { canonicalText } from "../../patch/canonical.ts";
import type {
  Accepted,
  Conflict,
  DocumentStatus,
  HistoryPage,
  PlacedTransaction,
  Stamp,
  Verdict,
} from "../../protocol/documents.ts";
import { cellText, counted, pairsText, tableText } from "../output.ts";

/** JSON in a table cell is truncated to this length. */
const cellMaxLength = 100;

/** Formats a value as indented JSON for people, or as canonical JSON for programs. */
export function documentText(value: Json, forPeople: boolean): string {
  if (!forPeople) return `${canonicalText(value)}\n`;
  const lines = JSON.stringify(value, null, 2).split("\n");
  return lines.map((line) => `${cellText(line)}\n`).join("");
}

/** `node-a:12 is ok, final; hash 44136fa3…`. */
export function acceptedText({ source, id, verdict, final, hash }: Accepted): string {
  const shownHash = hash === undefined ? "" : `; hash ${hash}`;
  if (source === undefined) return `nothing to do${shownHash}\n`;
  const state = final ? "final" : "tentative";
  return `${cellText(source)}:${id} is ${verdictText(verdict)}, ${state}${shownHash}\n`;
}

export function historyText({ transactions, total, final, next }: HistoryPage): string {
  if (transactions.length === 0) return `No matching transactions; ${total} in total\n`;
  const table = tableText(
    [
      { title: "Position", align: "right" },
      "Transaction",
      "Time",
      "State",
      "Verdict",
      "Operations",
    ],
    transactions.map((one) => [
      one.position,
      `${one.source}:${one.id}`,
      stampText(one.stamp),
      one.final ? "final" : "tentative",
      verdictText(one.verdict),
      operationsOf(one),
    ]),
  );
  const more = next === undefined ? "" : `; continue with --from ${next}`;
  return `${table}${total} in total, ${final} final${more}\n`;
}

export function conflictsText(conflicts: readonly Conflict[]): string {
  if (conflicts.length === 0) return "No conflicts\n";
  return tableText(
    ["Kind", "Path", "Loser", "Winner", "Description"],
    conflicts.map(({ kind, path, loser, winner, text }) => [
      kind,
      JSON.stringify(path),
      `${loser.source}:${loser.id}`,
      winner === undefined ? "-" : `${winner.source}:${winner.id}`,
      text,
    ]),
  );
}

export function documentStatusText(status: DocumentStatus): string {
  const { name, source, view, agreement, frontier, members } = status;
  const { transactions, final, rejected, hash } = view;
  const pairs = pairsText([
    ["Document", `${name} (this node writes as ${source})`],
    ["Members", agreement],
    ["Transactions", `${transactions}, ${final} final, ${rejected} rejected`],
    ["Final until", stampText(frontier)],
    ["Hash", hash],
    ["Memory", `${status.stateBytes} bytes; history ${status.historyBytes} bytes on disk`],
    ["Redone", `${status.redone}, at most ${status.redoneLongest} at a time`],
    [
      "Refused",
      `${status.refused.forged} forged, ${status.refused.evicted} evicted, ${status.refused.malformed} malformed`,
    ],
  ]);
  const table = tableText(
    ["Member", "Kind", "Vector clock", "Hash", "Last contact"],
    members.map(({ source: member, kind, vclock, hash: held, heardMs }) => [
      member,
      kind,
      vclock === null ? "unknown" : shortened(JSON.stringify(vclock)),
      held === null ? "unknown" : held.slice(0, 12),
      heardMs === null ? "none since startup" : timeText(heardMs),
    ]),
  );
  return `${pairs}\n${table}`;
}

/** Formats an update as one line with its counts, new verdicts and operations. */
export function updateText(update: DocumentUpdate<Json>): string {
  const { kind, transactions, final, rejected, operations, verdicts, value } = update;
  const counts = `${counted(transactions, "transaction")}, ${cellText(final)} final, ${cellText(rejected)} rejected`;
  if (kind === "snapshot") return `snapshot  ${counts}  ${cellText(canonicalText(value))}\n`;
  const verdictTexts = verdicts.map(
    (one) =>
      `${one.source}:${one.id} ${verdictText(one.verdict)}${one.final ? ", final" : ", tentative"}`,
  );
  return `change  ${counts}  ${cellText(verdictTexts.join("; "))}  ${cellText(JSON.stringify(operations))}\n`;
}

function verdictText(verdict: Verdict): string {
  return verdict.kind === "ok" ? "ok" : `rejected (${verdict.text})`;
}

function operationsOf({ kind, operations }: PlacedTransaction): string {
  return kind === "record" ? "(internal record)" : shortened(JSON.stringify(operations));
}

function shortened(text: string): string {
  return text.length <= cellMaxLength ? text : `${text.slice(0, cellMaxLength - 1)}…`;
}

function stampText(stamp: Stamp | null): string {
  return stamp === null ? "-" : timeText(stamp.ms);
}

function timeText(ms: number): string {
  const date = new Date(ms);
  return Number.isNaN(date.getTime()) ? String(ms) : date.toISOString();
}
