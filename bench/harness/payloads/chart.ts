/** Draws throughput and p99 over time as an SVG: a row of two panels for each part. */
import { must } from "../../../src/base/assert.ts";
import { grouped } from "../table.ts";
import type { PartResult, Turn } from "./part.ts";
import type { Point } from "./timeline.ts";

interface Line {
  readonly name: string;
  readonly colour: string;
  readonly points: readonly Point[];
}

const plot = { width: 340, height: 110 };
const margin = { left: 60, right: 20, top: 44, bottom: 30 };
const panelWidth = margin.left + plot.width + margin.right;
const panelHeight = margin.top + plot.height + margin.bottom;

/** Shows each side's round with the median throughput. Parts without a timeline are left out. */
export function payloadsChart(results: readonly PartResult[]): string {
  const rows = results
    .map((result) => ({ name: result.part.name, lines: linesOf(result) }))
    .filter(({ lines }) => lines.length > 0);
  const panels = rows.flatMap(({ name, lines }, row) =>
    [
      panel(`${name}: per second`, lines, "perSecond"),
      panel(`${name}: p99 in ms`, lines, "p99Ms"),
    ].map((content, column) => {
      const [x, y] = [column * panelWidth + margin.left, row * panelHeight + margin.top];
      return `<g transform="translate(${x} ${y})">\n${content}\n</g>`;
    }),
  );
  const size = `width="${2 * panelWidth}" height="${rows.length * panelHeight}"`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} font-family="sans-serif" font-size="11">`,
    "<title>Throughput and p99 over time, of Truba and its peers</title>",
    `<rect ${size} fill="white"/>`,
    ...panels,
    "</svg>\n",
  ].join("\n");
}

function linesOf({ part, turns }: PartResult): Line[] {
  const sides = [
    { name: part.peer, colour: "#d55e00", points: median(turns.redis)?.timeline ?? [] },
    { name: "Truba", colour: "#0072b2", points: median(turns.truba)?.timeline ?? [] },
  ];
  return sides.filter(({ points }) => points.length > 0);
}

function median(turns: readonly Turn[]): Turn | undefined {
  return turns.toSorted((a, b) => rateOf(a) - rateOf(b))[turns.length >> 1];
}

function rateOf({ figures }: Turn): number {
  return figures["rate [/s]"] ?? 0;
}

function panel(title: string, lines: readonly Line[], field: "perSecond" | "p99Ms"): string {
  const all = lines.flatMap(({ points }) => points);
  const xTicks = ticks(Math.max(...all.map(({ seconds }) => seconds)));
  const yTicks = ticks(Math.max(...all.map((point) => point[field])));
  const x = (seconds: number): string => ((seconds / must(xTicks.at(-1))) * plot.width).toFixed(1);
  const y = (value: number): string => ((1 - value / must(yTicks.at(-1))) * plot.height).toFixed(1);
  return [
    `<text y="-14" font-weight="bold">${title}</text>`,
    ...yTicks.map(
      (tick) =>
        `<path d="M0 ${y(tick)}h${plot.width}" stroke="#ddd"/>` +
        `<text x="-6" y="${y(tick)}" dy="4" text-anchor="end">${grouped(tick)}</text>`,
    ),
    ...xTicks.map(
      (tick) =>
        `<text x="${x(tick)}" y="${plot.height + 16}" text-anchor="middle">${tick} s</text>`,
    ),
    ...lines.map(({ name, colour, points }, at) => {
      const path = points.map((point) => `${x(point.seconds)},${y(point[field])}`).join(" ");
      return (
        `<polyline points="${path}" fill="none" stroke="${colour}" stroke-width="1.5"/>` +
        `<text x="${plot.width - 46 * at}" y="-14" text-anchor="end" fill="${colour}">${name}</text>`
      );
    }),
  ].join("\n");
}

/** Round whole numbers from 0 to at least `max`, in at most five steps. */
function ticks(max: number): number[] {
  const power = 10 ** Math.floor(Math.log10(Math.max(1, max / 5)));
  const step = must([1, 2, 5, 10].find((factor) => 5 * factor * power >= max)) * power;
  return Array.from({ length: Math.max(1, Math.ceil(max / step)) + 1 }, (_, at) => at * step);
}
