/** The tables and verdicts of scale.ts, from its samples. */
import { must } from "../../src/base/assert.ts";
import { spread } from "./measure.ts";
import { grouped, markdownTable, mebibytes, QUIET_PERCENT, spreadText } from "./table.ts";

/** The maximum share of the data on the fullest node, by cluster size. */
const SHARES: ReadonlyMap<number, number> = new Map([
  [6, 0.6],
  [9, 0.45],
]);
/**
 * The maximum ratio of CPU time per write on the busiest of 9 nodes to that on the busiest of 3.
 */
const BUSIEST_RATIO = 0.6;
/** Batch sizes within this fraction count as equal. */
const BATCH_TOLERANCE = 0.1;

export interface NodeFacts {
  readonly replicas: number;
  readonly leads: number;
  readonly heldBytes: number;
  readonly diskBytes: number;
}

/** One run of lockstep writes. */
export interface LockstepRun {
  /** Processor time of each node for an acknowledged write of the cluster. */
  readonly microseconds: readonly number[];
  /** Writes in one log entry. */
  readonly batch: number;
  readonly perSecond: number;
  /** Percent of one core that other programs used. */
  readonly other: number;
}

export interface Size {
  readonly nodes: readonly NodeFacts[];
  readonly runs: LockstepRun[];
}

/** One run of redis-benchmark. */
export interface LoadRun {
  readonly perSecond: number;
  /** Processor time of all nodes for one request. */
  readonly microseconds: number;
  readonly other: number;
}

/** Two sides under one load, round by round. */
export interface Comparison {
  readonly name: string;
  readonly of: readonly LoadRun[];
  readonly to: readonly LoadRun[];
  readonly atLeast: number;
}

export interface Finding {
  readonly name: string;
  readonly measured: string;
  readonly target: string;
  readonly verdict: "met" | "missed" | "disturbed" | "unequal batches";
}

/** The first size has three nodes, each with all the data. */
export function judgeSizes(sizes: readonly Size[]): Finding[] {
  const three = must(sizes[0]);
  return sizes.flatMap((size) => {
    const { length } = size.nodes;
    const most = SHARES.get(length);
    if (most === undefined) return [];
    const share = fullest(size) / fullest(three);
    const data: Finding = {
      name: `data at the fullest of ${length} nodes`,
      measured: share.toFixed(2),
      target: `<= ${most}`,
      verdict: share <= most ? "met" : "missed",
    };
    return length === 9 ? [data, judgeBusiest(size, three)] : [data];
  });
}

function judgeBusiest(nine: Size, three: Size): Finding {
  const ratios = nine.runs.map((run, round) => busiest(run) / busiest(must(three.runs[round])));
  const batches = median(nine.runs, "batch") / median(three.runs, "batch");
  const finding = {
    name: `CPU for a write, busiest of 9 / of 3, batches of ${Math.round(median(three.runs, "batch"))}`,
    measured: spreadText(ratios, 2),
    target: `<= ${BUSIEST_RATIO}`,
  };
  if (Math.abs(batches - 1) > BATCH_TOLERANCE) return { ...finding, verdict: "unequal batches" };
  const isMet = spread(ratios).median <= BUSIEST_RATIO;
  return { ...finding, verdict: verdictOf(isMet, [nine.runs, three.runs]) };
}

export function judgeComparison({ name, of, to, atLeast }: Comparison): Finding {
  const ratios = of.map((run, round) => run.perSecond / must(to[round]).perSecond);
  const verdict = verdictOf(spread(ratios).median >= atLeast, [of, to]);
  return { name, measured: spreadText(ratios, 2), target: `>= ${atLeast}`, verdict };
}

export function sizesReport(sizes: readonly Size[]): string {
  const allBytes = fullest(must(sizes[0]));
  const nodes = sizes.flatMap((size) =>
    size.nodes.map((node, at) => [
      `${at + 1} of ${size.nodes.length}`,
      `${node.replicas}`,
      `${node.leads}`,
      mebibytes(node.heldBytes),
      (node.heldBytes / allBytes).toFixed(2),
      mebibytes(node.diskBytes),
      spreadText(
        size.runs.map(({ microseconds }) => must(microseconds[at])),
        2,
      ),
    ]),
  );
  const clusters = sizes.map(({ nodes: { length }, runs }) => [
    `${length}`,
    spreadText(
      runs.map(({ batch }) => batch),
      1,
    ),
    grouped(median(runs, "perSecond")),
    spreadText(runs.map(busiest), 2),
    median(runs, "other").toFixed(0),
  ]);
  return [
    [["node", "replicas", "leads", "data", "of all", "disk", "CPU µs a write"], ...nodes],
    [["nodes", "writes a batch", "writes/s", "busiest, µs", "other %"], ...clusters],
  ]
    .map(markdownTable)
    .join("\n\n");
}

export function comparisonsReport(comparisons: readonly Comparison[]): string {
  const rows = comparisons.map(({ name, of, to }) => [
    name,
    ...[of, to].map((runs) =>
      spreadText(
        runs.map(({ perSecond }) => perSecond),
        0,
      ),
    ),
    [of, to].map((runs) => median(runs, "microseconds").toFixed(1)).join(" / "),
    [of, to].map((runs) => median(runs, "other").toFixed(0)).join(" / "),
  ]);
  return markdownTable([
    ["a / b", "a, per second", "b, per second", "nodes' µs", "other %"],
    ...rows,
  ]);
}

export function findingsReport(findings: readonly Finding[]): string {
  const rows = findings.map(({ name, measured, target, verdict }) => [
    name,
    measured,
    target,
    verdict,
  ]);
  return markdownTable([["figure", "median [min-max]", "target", "verdict"], ...rows]);
}

function verdictOf(
  isMet: boolean,
  sides: readonly (readonly { other: number }[])[],
): Finding["verdict"] {
  if (sides.some((runs) => median(runs, "other") > QUIET_PERCENT)) return "disturbed";
  return isMet ? "met" : "missed";
}

function fullest({ nodes }: Size): number {
  return Math.max(...nodes.map(({ heldBytes }) => heldBytes));
}

function busiest({ microseconds }: LockstepRun): number {
  return Math.max(...microseconds);
}

function median<Field extends string>(
  runs: readonly Readonly<Record<Field, number>>[],
  field: Field,
): number {
  return spread(runs.map((run) => run[field])).median;
}
