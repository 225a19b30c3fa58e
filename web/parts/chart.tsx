/** A time series chart, drawn by uPlot. The legend shows the latest or the hovered values. */
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { must } from "../../src/base/assert.ts";

/** The length of the intervals in which a node counts work. */
export const activityEveryMs = 10_000;

const height = 170;
/**
 * The minimum time span, so that a new node's few samples are not stretched over the full width.
 */
const spanMinMs = 120_000;
/** Lines differ in their dashes too, for readers who cannot tell the colours apart. */
const dashes = [[], [6, 3], [2, 3]];

interface Line {
  readonly label: string;
  /** `null` for an interval without a value. */
  readonly values: readonly (number | null)[];
}

interface ChartProps {
  readonly title: string;
  readonly unit: string;
  readonly timesMs: readonly number[];
  readonly lines: readonly Line[];
  readonly format?: (value: number) => string;
}

const short = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });
const shortText = (value: number): string => short.format(value);

export function Chart({ title, unit, timesMs, lines, format = shortText }: ChartProps) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const [pointed, setPointed] = useState<number | undefined>(undefined);
  useLayoutEffect(() => {
    const element = must(box.current ?? undefined);
    const made = new uPlot(optionsOf(element, lines.length, format, setPointed), [], element);
    plot.current = made;
    const sizes = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height }));
    sizes.observe(element);
    const scheme = matchMedia("(prefers-color-scheme: dark)");
    const redraw = (): void => made.redraw();
    scheme.addEventListener("change", redraw);
    return () => {
      sizes.disconnect();
      scheme.removeEventListener("change", redraw);
      made.destroy();
    };
  }, []);
  useLayoutEffect(() => {
    plot.current?.setData([[...timesMs], ...lines.map(({ values }) => [...values])]);
  }, [timesMs]);
  const shown = ({ values }: Line): string => {
    const value =
      pointed === undefined ? values.findLast((each) => each !== null) : values[pointed];
    return value === null || timesMs.length === 0 ? "none" : format(value ?? 0);
  };
  const peaks = lines.map(
    ({ label, values }) => `${label} ${format(Math.max(0, ...values.map(Number)))}`,
  );
  return (
    <figure class="chart">
      <figcaption>
        {title} <small>{unit}</small>
      </figcaption>
      <div ref={box} role="img" aria-label={`${title} at its highest: ${peaks.join(", ")}`} />
      <ul>
        {lines.map((line) => (
          <li>
            {line.label} <b>{shown(line)}</b>
          </li>
        ))}
      </ul>
    </figure>
  );
}

const clockText = (ms: number, stepMs: number): string =>
  new Date(ms).toTimeString().slice(0, stepMs < 60_000 ? 8 : 5);

function optionsOf(
  element: HTMLElement,
  linesCount: number,
  format: (value: number) => string,
  point: (at: number | undefined) => void,
): uPlot.Options {
  // A canvas cannot use CSS variables, so they are read on each redraw.
  const colour = (name: string) => () => getComputedStyle(element).getPropertyValue(name);
  const axis = { stroke: colour("--quiet"), ticks: { show: false }, font: "12px system-ui" };
  return {
    width: element.clientWidth,
    height,
    ms: 1,
    // The last label of the time axis may be centred on the right edge.
    padding: [8, 32, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    hooks: { setCursor: [({ cursor }) => point(cursor.idx ?? undefined)] },
    scales: {
      x: {
        range: ({ data: [times = []] }) => {
          const lastMs = times[times.length - 1] ?? Date.now();
          return [Math.min(times[0] ?? lastMs, lastMs - spanMinMs), lastMs];
        },
      },
      y: { range: (_plot, _min, max) => [0, max > 0 ? 1.1 * max : 1] },
    },
    axes: [
      {
        ...axis,
        size: 26,
        space: 80,
        grid: { show: false },
        values: (_plot, ticks, _axis, _space, stepMs) => ticks.map((ms) => clockText(ms, stepMs)),
      },
      {
        ...axis,
        size: format === shortText ? 44 : 56,
        grid: { stroke: colour("--line"), width: 1 },
        values: (_plot, ticks) => ticks.map(format),
      },
    ],
    series: [
      {},
      ...dashes.slice(0, linesCount).map((dash, at) => ({
        stroke: colour(`--series-${at + 1}`),
        width: 2,
        dash,
        spanGaps: true,
        points: { size: 4 },
      })),
    ],
  };
}
