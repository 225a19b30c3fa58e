/** The tables of peers.ts: a column for each cell, and a row for each side or pair of sides. */
import { must } from "../../../src/base/assert.ts";
import { spread } from "../measure.ts";
import { ratiosByRound } from "../rounds.ts";
import { type Table, ranged, rounded } from "../table.ts";
import type { Sample } from "./meter.ts";
import { type Entrant, isPeer, sides, titleOf } from "./sides.ts";

export interface Column {
  readonly title: string;
  /** The rounds of each entrant, in the order of the entrants. None if it took no part. */
  readonly samples: readonly (readonly Sample[])[];
}

/** A table of Truba's rates, each followed by its ratios, and a table of every entrant's costs. */
export function peersTables(
  title: string,
  entrants: readonly Entrant[],
  columns: readonly Column[],
): Table[] {
  const figures = ({ samples }: Column, entrant: Entrant, figure: keyof Sample): number[] =>
    must(samples[entrants.indexOf(entrant)]).map((sample) => sample[figure]);
  const row = (name: string, of: Entrant, cell: (column: Column) => string): string[] => [
    name,
    ...columns.map((column) => (figures(column, of, "perSecond").length > 0 ? cell(column) : "")),
  ];
  const ratioRow = (own: Entrant, other: Entrant, figure: keyof Sample): string[] =>
    row(`${titleOf(own)} ÷ ${titleOf(other)}`, other, (column) => {
      const ratios = ratiosByRound(figures(column, own, figure), figures(column, other, figure));
      const isLoss = figure === "perSecond" && spread(ratios).median < 1;
      return isLoss ? ranged(ratios).replace(/^\S+/, "**$&**") : ranged(ratios);
    });
  const builds = (own: Entrant): Entrant[] => entrants.filter((each) => isOtherBuild(each, own));
  const rates = (own: Entrant): string[][] => [
    row(`${titleOf(own)}, per second`, own, (column) => ranged(figures(column, own, "perSecond"))),
    ...[...builds(own), ...entrants.filter((each) => isRival(each, own))].map((other) =>
      ratioRow(own, other, "perSecond"),
    ),
  ];
  const costs = (own: Entrant): string[][] => [
    row(titleOf(own), own, (column) => {
      const median = (figure: keyof Sample) => rounded(spread(figures(column, own, figure)).median);
      const syncs = sides[own.name].bypassesShim ? "unknown" : median("syncs");
      return `${median("cpuMicroseconds")}; ${syncs}`;
    }),
    ...builds(own).map((other) => ratioRow(own, other, "cpuMicroseconds")),
  ];
  const hasTruba = entrants.some(({ name }) => !isPeer(name));
  const titles = columns.map((column) => column.title);
  return [
    [
      [title, ...titles],
      ...entrants.filter(({ name }) => !hasTruba || !isPeer(name)).flatMap(rates),
    ],
    [["For each: µs of CPU; syncs", ...titles], ...entrants.flatMap(costs)],
  ];
}

function isRival(peer: Entrant, own: Entrant): boolean {
  return (
    own.against === undefined &&
    (sides[peer.name].rivals?.some((mode) => mode === own.name) ?? false)
  );
}

function isOtherBuild(other: Entrant, own: Entrant): boolean {
  return own.name === other.name && own.against === undefined && other.against !== undefined;
}
