/** Formats the queue benchmark's results and compares them with the targets. */

import { MEMORY_TARGET, SESSIONS_TARGET } from "./queue-cells.ts";
import type { QueueCell } from "./queue-cells.ts";
import { MEMORY_BROKERS, type QueueMemoryResult } from "./queue-memory.ts";
import {
  figureOf,
  grouped,
  judge,
  markdownTable,
  mebibytes,
  ratioText,
  type Target,
  type Verdict,
} from "../table.ts";

/** Unmeasured parts are empty. */
export interface QueueResults {
  readonly cells: readonly QueueCell[];
  readonly memory: readonly QueueMemoryResult[];
}

/** One target and its result. */
export interface Finding {
  readonly what: string;
  readonly target: string;
  readonly measured: string;
  readonly verdict: Verdict["verdict"];
}

/** All targets, including unmeasured ones. */
export function findings(results: QueueResults, targets: readonly Target[]): Finding[] {
  const ratios = judge(results.cells, targets).map(({ target, ratio, verdict }): Finding => ({
    what: target.cell,
    target: `>= ${target.atLeast} x ${target.to}`,
    measured: ratioText(ratio),
    verdict,
  }));
  return [
    ...ratios,
    sessionsFinding(results.cells),
    memoryFinding(results.memory),
    restartFinding(results.memory),
  ];
}

function sessionsFinding(cells: readonly QueueCell[]): Finding {
  const { cell, to, atLeast } = SESSIONS_TARGET;
  const [own, pushes] = [cell, to].map((name) =>
    figureOf(cells.find((each) => each.name === name)?.samples.truba),
  );
  const ratio = own && pushes && own.perSecond.median / pushes.perSecond.median;
  const noisy = own?.noisy === true || pushes?.noisy === true;
  return {
    what: cell,
    target: `>= ${atLeast} x pushes`,
    measured: ratio === undefined ? "-" : `${noisy ? "~" : ""}${ratio.toFixed(2)} x`,
    verdict: verdictOf(ratio === undefined ? undefined : ratio >= atLeast, noisy),
  };
}

/**
 * The ratio of Truba's figure to BullMQ's. Undefined if fewer tasks were loaded than the target
 * requires.
 */
function memoryRatio(
  memory: readonly QueueMemoryResult[],
  figure: "loadedBytes" | "restartSeconds",
): number | undefined {
  const [truba, bullmq] = MEMORY_BROKERS.map((name) =>
    memory.find(({ broker }) => broker === name),
  );
  if (truba === undefined || bullmq === undefined) return undefined;
  return truba.tasks < MEMORY_TARGET.tasks ? undefined : truba[figure] / bullmq[figure];
}

function memoryFinding(memory: readonly QueueMemoryResult[]): Finding {
  const { tasks, bytes, ofBullMq } = MEMORY_TARGET;
  const ratio = memoryRatio(memory, "loadedBytes");
  return {
    what: `RSS, ${grouped(tasks)} waiting tasks of ${bytes} B`,
    target: `<= ${ofBullMq} x bullmq`,
    measured: ratio === undefined ? "-" : `${ratio.toFixed(2)} x`,
    verdict: verdictOf(ratio === undefined ? undefined : ratio <= ofBullMq, false),
  };
}

function restartFinding(memory: readonly QueueMemoryResult[]): Finding {
  const { restartOfBullMq } = MEMORY_TARGET;
  const ratio = memoryRatio(memory, "restartSeconds");
  return {
    what: "kill -9, then until the first pop",
    target: `<= ${restartOfBullMq} x bullmq`,
    measured: ratio === undefined ? "-" : `${ratio.toFixed(2)} x`,
    verdict: verdictOf(
      ratio === undefined ? undefined : ratio <= restartOfBullMq,
      memory.some(({ restartNoisy }) => restartNoisy),
    ),
  };
}

/** `met` undefined: not measured, or too small to prove anything. */
function verdictOf(met: boolean | undefined, noisy: boolean): Verdict["verdict"] {
  if (met === undefined) return "not measured";
  if (noisy) return "disturbed";
  return met ? "met" : "missed";
}

/** One line per target. */
export function findingsReport(all: readonly Finding[]): string {
  const rows = all.map(({ what, target, measured, verdict }) => [what, target, measured, verdict]);
  return markdownTable([["what", "target", "measured", "verdict"], ...rows]);
}

function restartText({ restartSeconds, restartNoisy }: QueueMemoryResult): string {
  return `${restartNoisy ? "~" : ""}${seconds(restartSeconds)}`;
}

function seconds(value: number): string {
  return `${value.toFixed(2)} s`;
}

/** Memory, disk and restart of the chosen servers. */
export function memoryReport(results: readonly QueueMemoryResult[]): string {
  const row = (name: string, text: (result: QueueMemoryResult) => string): string[] => [
    name,
    ...results.map(text),
  ];
  const tasks = results[0]?.tasks ?? 0;
  return markdownTable([
    row(`${grouped(tasks)} waiting tasks`, ({ broker }) => broker),
    row("RSS, empty", ({ emptyBytes }) => mebibytes(emptyBytes)),
    row("RSS, loaded", ({ loadedBytes }) => mebibytes(loadedBytes)),
    row("RSS, peak while loading", ({ peakBytes }) => mebibytes(peakBytes)),
    row("disk, loaded", ({ diskBytes }) => mebibytes(diskBytes)),
    row("kill -9 to first pop", restartText),
    row("RSS, restarted", ({ restartedBytes }) => mebibytes(restartedBytes)),
    row("loading", ({ loadSeconds }) => seconds(loadSeconds)),
  ]);
}
