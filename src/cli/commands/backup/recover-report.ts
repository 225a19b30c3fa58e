/** The report of `truba recover`: what is kept, what is lost, and the next steps. */
import { existsSync } from "node:fs";
import { namedPath, unusedSibling } from "../../../base/advised-commands.ts";
import { limits } from "../../../base/limits.ts";
import { shellWord } from "../../../base/shell-word.ts";
import { needsPurge, purgeAdvice } from "../../../machines/value-holders.ts";
import type { Recovery } from "../../../node/backup/recover.ts";
import { cellText, counted, numberColumns, tableText } from "../../output.ts";
import { type RecoverFlags, exchangeLine, recoverLine } from "./recover-command.ts";
import type { OldMember } from "./recover-probe.ts";
import { listenText, shapeOf, shareText } from "./restore-shape.ts";

const claimText =
  "To continue its archive, start it once with --archive-claim (claim: true in the library).\n";

interface Sources {
  readonly members: readonly OldMember[];
  /** Whether the directory names an archive. */
  readonly hasArchive: boolean;
  /** The archives that were read. */
  readonly archives: readonly string[];
}

export function reportText(
  recovery: Recovery,
  flags: RecoverFlags,
  { members, hasArchive, archives }: Sources,
): string {
  const isAlone = members.length <= 1;
  const hasOthers = archives.length + (flags.with?.length ?? 0) > 0;
  const sections = [
    planText(recovery, isAlone ? [] : members),
    cutText(recovery),
    damageText(recovery, flags),
    lossText(recovery),
    flags.acceptDataLoss
      ? doneText(recovery, flags, isAlone)
      : dryRunText(flags, { isAlone, hasOthers }),
    flags.acceptDataLoss && hasArchive ? claimText : "",
  ];
  return sections.filter((text) => text !== "").join("\n");
}

function planText(recovery: Recovery, members: readonly OldMember[]): string {
  const { partitions, documents, mergedDocuments } = recovery;
  const table = tableText(
    [...numberColumns("partition", "term", "position"), "last write", "source"],
    partitions.map(({ partition, term, position, timeMs, source }) => {
      const time = timeMs === 0 ? "none" : new Date(timeMs).toISOString();
      return [partition, term, position, time, source];
    }),
  );
  const merged = mergedDocuments === 0 ? "" : `, ${mergedDocuments} merged from several sources`;
  const names = members.map(({ name, address }) => cellText(`${name} (${address})`));
  const asked = names.length === 0 ? "" : `No old member is ready: ${names.join(", ")}\n`;
  return `${table}${counted(documents, "document")}${merged}\n${asked}`;
}

function cutText({ partitions }: Recovery): string {
  return partitions
    .filter(({ isCut }) => isCut)
    .map(({ partition, timeMs }) => {
      const writes =
        timeMs === 0 ? "all its writes" : `any writes after ${new Date(timeMs).toISOString()}`;
      return `Partition ${partition} is cut short by damage: ${writes} are lost.\n`;
    })
    .join("");
}

function damageText({ damaged }: Recovery, flags: RecoverFlags): string {
  if (damaged.length === 0) return "";
  const shown = damaged.slice(0, limits.recoverShownGroupsCount);
  const lines = shown.map(({ group, count, items }) => {
    const more = count > items.length ? ", …" : "";
    return `- ${group}, ${counted(count, "value")}: ${[...new Set(items)].join(", ")}${more}`;
  });
  const hiddenCount = damaged.length - shown.length;
  if (hiddenCount > 0) lines.push(`- and ${hiddenCount} more queues, kinds or workflows`);
  const isPartial = hiddenCount > 0 || shown.some(({ count, items }) => count > items.length);
  if (isPartial && !flags.listDamaged) {
    const to = flags.acceptDataLoss
      ? unusedSibling({ existsSync }, flags.data, "recovered")
      : flags.to;
    lines.push(
      "To list them all:",
      recoverLine({ ...flags, to, listDamaged: true, acceptDataLoss: false }),
    );
  }
  if (shown.some(({ items }) => items.some(needsPurge))) lines.push(`Afterwards, ${purgeAdvice}.`);
  return `These items have lost a value. They stay damaged until you delete them or write them again:
${lines.join("\n")}
`;
}

function lossText({ lost, partitions }: Recovery): string {
  if (lost.length === 0) return "";
  const lines = lost.map(({ partition, slots, holders }) => {
    const held = holders.length === 0 ? "" : `, which were on ${cellText(holders.join(", "))}`;
    return `Partition ${partition} is lost, and starts empty: slots ${slots.first}-${slots.last}${held}.`;
  });
  const kept =
    partitions.length > 0 ? "Documents, workflow definitions and session kinds" : "Only documents";
  return `${lines.join("\n")}
All records, queues, tasks, schedules, sessions, workflow runs and request ids of these slots are lost.
Their names and their number are unknown. CLUSTER KEYSLOT NAME gives the slot of a key or queue.
Create the lost queues and schedules again. ${kept} are kept.
`;
}

function dryRunText(
  flags: RecoverFlags,
  { isAlone, hasOthers }: Record<"isAlone" | "hasOthers", boolean>,
): string {
  const source = hasOthers ? "another backup" : "an archive or a backup";
  const advice = isAlone
    ? `If you have ${source}, even an old one, add it with --with: it supplies only what is missing.`
    : `Writes missing from the sources above will be lost.
If a majority of the old nodes can start again, start them instead: that loses nothing.
Otherwise stop all old nodes, and add each other survivor's data directory or backup with --with.`;
  return `This was a dry run: nothing was written.
${advice}
To write the new directory, and leave the old one unchanged:
${recoverLine({ ...flags, listDamaged: false, acceptDataLoss: true })}
`;
}

function doneText({ share }: Recovery, flags: RecoverFlags, isAlone: boolean): string {
  const done = `Recovered into ${cellText(flags.to)}`;
  const stop = isAlone
    ? ""
    : "Keep all old nodes stopped and move their data directories aside, or the old cluster could resume.\n";
  if (share !== undefined)
    return `${done}: ${shareText(share)}${stop}Start this node with its usual options:
  truba serve --data ${shellWord(flags.to)}${listenText(shapeOf(flags).members)}
`;
  const start = `Put the new directory in place. If the old one is a mount point, use the new path instead.
${exchangeLine(flags)}
Then start ${isAlone ? "your application or the server" : "this node"} with its usual options:
  truba serve --data ${shellWord(namedPath(flags.data))}
`;
  if (isAlone) return `${done}.\n${start}`;
  return `${done}, as a new cluster of one node.
Keep the other old nodes stopped and move their data directories aside, or the old cluster could resume.
${start}Start the other nodes with empty data directories and --join.
`;
}
