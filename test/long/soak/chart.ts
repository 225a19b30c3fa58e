/** Draws a target's runs as an SVG: for each run its verdict, and a small panel for each figure. */
import { grouped } from "../../../bench/harness/table.ts";
import { must } from "../../../src/base/assert.ts";
import { type FigureName, figureNames, figures } from "./figures.ts";
import { type Outcome, costsOf } from "./run.ts";
import { bytesPerSecondOf, segmentBytesOf } from "./targets.ts";

const plot = { width: 170, height: 70 };
const cell = { width: 226, height: 116, left: 48, top: 22 };
const columnsCount = 5;
const width = columnsCount * cell.width + 16;
const lineHeight = 16;
const faultsMaxCount = 8;
const red = "#c00000";
/** Colours that stay distinct with colour blindness, by Okabe and Ito. */
const colours: Readonly<Record<string, string>> = {
  n1: "#0072b2",
  n2: "#e69f00",
  n3: "#009e73",
  n4: "#cc79a7",
  db: "#56b4e9",
  app: "#555555",
};

/** The outcomes are of one target. */
export function soakChart(outcomes: readonly Outcome[]): string {
  const { plan, series } = must(outcomes[0]);
  const title =
    `Soak of ${plan.target}: ${plan.loadMs / 60_000} minutes at ` +
    `${(bytesPerSecondOf(plan) / 1e6).toFixed(1)} MB/s, ` +
    `segments of ${segmentBytesOf(plan) / 2 ** 20} MiB`;
  const legend = series.map(({ name }) => `<tspan fill="${colours[name]}">■ ${name}</tspan>`);
  const parts = [
    `<text x="12" y="24" font-size="16" font-weight="bold">${title}</text>`,
    `<text x="12" y="44">${legend.join(" ")} · Dashed lines divide the load into thirds. ` +
      "The idle phase is grey.</text>",
  ];
  let height = 56;
  for (const outcome of outcomes) {
    const section = sectionOf(outcome);
    parts.push(`<g transform="translate(0 ${height})">`, ...section.parts, "</g>");
    height += section.height;
  }
  const size = `width="${width}" height="${height}"`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} font-family="sans-serif" font-size="11">`,
    `<title>${title}</title>`,
    `<rect ${size} fill="white"/>`,
    ...parts,
    "</svg>\n",
  ].join("\n");
}

function sectionOf(outcome: Outcome): { parts: string[]; height: number } {
  const faults = outcome.faults.slice(0, faultsMaxCount).map(({ text }) => text);
  if (outcome.faults.length > faultsMaxCount)
    faults.push(`and ${outcome.faults.length - faultsMaxCount} more`);
  const top = 28 + faults.length * lineHeight;
  // These figures are zero or absent in most runs.
  const shown = figureNames.filter(
    (name) =>
      !["history", "tables", "transfers"].includes(name) ||
      outcome.series.some(({ samples }) => samples.some(({ values }) => values[name])),
  );
  const parts = [
    `<path d="M12 0H${width - 12}" stroke="#999"/>`,
    `<text x="12" y="20" font-size="13" fill="${faults.length > 0 ? red : "black"}">` +
      `<tspan font-weight="bold">${outcome.plan.scenario.name}</tspan>: ${costsOf(outcome)}</text>`,
    ...faults.map(
      (text, at) =>
        `<text x="12" y="${38 + at * lineHeight}" fill="${red}">${escaped(text)}</text>`,
    ),
    ...shown.map((name, at) => {
      const x = (at % columnsCount) * cell.width + cell.left;
      const y = top + Math.floor(at / columnsCount) * cell.height + cell.top;
      return `<g transform="translate(${x} ${y})">${panel(outcome, name)}</g>`;
    }),
  ];
  return { parts, height: top + Math.ceil(shown.length / columnsCount) * cell.height + 8 };
}

function panel({ plan: { loadMs }, series, faults }: Outcome, name: FigureName): string {
  const { title, isBytes } = figures[name];
  const lines = series.map(({ name: subject, samples }) => ({
    colour: colours[subject],
    points: samples.flatMap(({ ms, values: { [name]: value } }) =>
      value === undefined ? [] : [{ ms, value: isBytes ? value / 2 ** 20 : value }],
    ),
  }));
  const all = lines.flatMap(({ points }) => points);
  const endMs = Math.max(loadMs, ...all.map(({ ms }) => ms));
  const max = roundedUp(Math.max(1, ...all.map(({ value }) => value)));
  const x = (ms: number): number => Math.round((10 * plot.width * ms) / endMs) / 10;
  const y = (value: number): number => Math.round(10 * plot.height * (1 - value / max)) / 10;
  const ink = faults.some(({ figure }) => figure === name) ? red : undefined;
  const below = `y="${plot.height + 13}" fill="#555"`;
  return [
    `<text y="-6" font-weight="bold" fill="${ink ?? "black"}">${title}${isBytes ? ", MiB" : ""}</text>`,
    `<path d="M${x(loadMs)} 0H${plot.width}V${plot.height}H${x(loadMs)}z" fill="#eee"/>`,
    `<rect width="${plot.width}" height="${plot.height}" fill="none" stroke="${ink ?? "#ccc"}"/>`,
    `<path d="M${x(loadMs / 3)} 0v${plot.height}M${x((2 * loadMs) / 3)} 0v${plot.height}" stroke="#bbb" stroke-dasharray="3"/>`,
    ...[0, max].map(
      (tick) =>
        `<text x="-4" y="${y(tick) + 4}" text-anchor="end" fill="#555">${grouped(tick)}</text>`,
    ),
    `<text x="${x(loadMs)}" ${below} text-anchor="end">${loadMs / 60_000} min</text>`,
    ...lines
      .filter(({ points }) => points.length > 0)
      .map(({ colour, points }) => {
        const path = points.map(({ ms, value }) => `${x(ms)},${y(value)}`).join(" ");
        return `<polyline points="${path}" fill="none" stroke="${colour}" stroke-width="1.2"/>`;
      }),
  ].join("");
}

/** A round whole number a little above the value. */
function roundedUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  const factor = must([1.5, 2, 3, 4, 5, 6, 8, 10, 15].find((each) => each * power > 1.02 * value));
  return Math.ceil(factor * power);
}

function escaped(text: string): string {
  return text.slice(0, 190).replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}
