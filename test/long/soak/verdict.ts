/** The soak's rules, as pure functions. Each returns the faults that it finds. */
import {
  type FigureName,
  type Series,
  type Values,
  figureNames,
  figureText,
  figures,
} from "./figures.ts";

export interface Fault {
  readonly text: string;
  /** The panel that shows it. */
  readonly figure?: FigureName;
}

/** What a node did while no client sent work. */
export interface Idling {
  readonly name: string;
  readonly rounds: number;
  readonly logBytes: number;
  readonly diskBytes: number;
  readonly cpuPercent: number;
}

/** A node's archive after the idle phase. */
export interface Archiving {
  readonly name: string;
  readonly lagSeconds: number;
  readonly lagMaxSeconds: number;
  readonly heldBytes: number;
  /** Whether it has a base, and no lasting problem. */
  readonly isWorking: boolean;
}

/** The time until a node is ready. CPU time is judged, because the machine may be busy. */
export interface Restart {
  readonly firstCpuMs: number;
  readonly cpuMs: number;
  readonly wallMs: number;
}

export interface Conditions {
  readonly loadMs: number;
  readonly segmentBytes: number;
  /** Changes of documents stay on the heap until their segment is checkpointed. */
  readonly changesDocuments: boolean;
  /** How much some counters must rise in the last third. With less work, growth could hide. */
  readonly minimumRises: Values;
}

const tolerance = 1.1;
/** Heartbeats take one or two percent. A loop that spins takes all that it gets. */
const idleCpuMaxPercent = 10;
/** The heartbeat in the owner's claim rewrites one page every five seconds. */
const idleDiskMaxBytes = 16_384;
/** Enough to load the live data, and to replay a log of the usual length. */
const loadMaxCpuMs = 1_000;
const replayMaxCpuMsPerSegmentByte = 30 / 2 ** 20;
/** The CPU time of one and the same start varies this much on a busy machine. */
const startTolerance = 1.5;

/**
 * A figure grows if its peak in the last third of the load exceeds that of the middle third by more
 * than 10 % and one unit. The first third is left to warm up.
 */
export function judgeGrowth(
  { name, samples }: Series,
  { loadMs, segmentBytes, changesDocuments, minimumRises }: Conditions,
): Fault[] {
  return figureNames.flatMap((figure): Fault[] => {
    if (samples.every(({ values }) => values[figure] === undefined)) return [];
    const { title, unit, max = Infinity } = figures[figure];
    const fault = (text: string): Fault[] => [{ figure, text: `${name}: ${title}: ${text}` }];
    const [middle, last] = [1, 2].map((third) => {
      const within = samples
        .filter(({ ms }) => Math.floor((3 * ms) / loadMs) === third)
        .flatMap(({ values }) => values[figure] ?? []);
      return within.length === 0 ? undefined : Math.max(...within);
    });
    if (middle === undefined || last === undefined) return fault("a third has no sample");
    const text = (value: number): string => figureText(figure, value);
    const needed = minimumRises[figure] ?? -Infinity;
    if (last - middle < needed) {
      const cause = `only ${text(last - middle)} in the last third; a verdict needs ${text(needed)}`;
      return fault(`${cause}. On a busy machine, raise --minutes or lower --cores`);
    }
    const peak = Math.max(middle, last);
    if (peak > max) return fault(`the peak is ${text(peak)}; ${text(max)} allowed`);
    if (unit === undefined) return [];
    const isBySegment = unit === "segment" || (figure === "heap" && changesDocuments);
    const allowed = Math.floor(middle * tolerance + (isBySegment ? segmentBytes : unit));
    if (last <= allowed) return [];
    return fault(`the peak grew from ${text(middle)} to ${text(last)}; ${text(allowed)} allowed`);
  });
}

/** An idle node does no work but heartbeats. */
export function judgeIdling({ name, rounds, logBytes, diskBytes, cpuPercent }: Idling): Fault[] {
  const faults: Fault[] = [];
  const idle = `${name}: while idle, it`;
  if (rounds > 0)
    faults.push({ figure: "rounds", text: `${idle} ran ${rounds} checkpoint rounds` });
  if (logBytes > 0 || diskBytes > idleDiskMaxBytes) {
    const text = `${idle} wrote ${logBytes} bytes to the log, and ${diskBytes} to the disk`;
    faults.push({ figure: "written", text });
  }
  if (cpuPercent > idleCpuMaxPercent)
    faults.push({ text: `${idle} used ${cpuPercent.toFixed(0)} % of a core` });
  return faults;
}

/** The archive of an idle node has caught up. */
export function judgeArchiving(archiving: Archiving): Fault[] {
  const { name, lagSeconds, lagMaxSeconds, heldBytes, isWorking } = archiving;
  if (!isWorking) return [{ text: `${name}: its archive is failing, or has no base` }];
  if (lagSeconds <= lagMaxSeconds && heldBytes === 0) return [];
  return [
    { text: `${name}: its archive still lags by ${lagSeconds} s, and holds ${heldBytes} bytes` },
  ];
}

/** A restart after the load may take as long as the first start, plus the replay of a short log. */
export function judgeRestart({ firstCpuMs, cpuMs }: Restart, segmentBytes: number): Fault[] {
  const replayMaxCpuMs = loadMaxCpuMs + segmentBytes * replayMaxCpuMsPerSegmentByte;
  const allowed = Math.round(firstCpuMs * startTolerance + replayMaxCpuMs);
  if (cpuMs <= allowed) return [];
  return [{ text: `the restart took ${cpuMs} ms of CPU time; ${allowed} ms allowed` }];
}
