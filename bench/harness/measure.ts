/**
 * Measures CPU time and fdatasync latency, and computes simple statistics.
 * Linux only, since it reads /proc.
 */

import { closeSync, fdatasyncSync, openSync, readFileSync, readdirSync } from "node:fs";
import { rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

/**
 * Kernel clock ticks per second in /proc (USER_HZ), 100 on every Linux architecture that Node runs
 * on.
 */
const TICKS_PER_SECOND = 100;
const PROBE_BYTES = 4096;
const PROBE_FILE_BYTES = 16 * 1024 * 1024;
/** The share of one core that other programs may use when a benchmark begins. */
const QUIET_CORES = 0.3;
const QUIET_WAIT_SECONDS = 60;

/** The median and range of several runs. */
export interface Spread {
  readonly median: number;
  readonly min: number;
  readonly max: number;
  readonly runs: number;
}

/** Throws a RangeError on an empty list. */
export function spread(values: readonly number[]): Spread {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = sorted.length >> 1;
  const high = sorted[middle];
  const low = sorted[sorted.length % 2 === 1 ? middle : middle - 1];
  const min = sorted[0];
  const max = sorted.at(-1);
  if (high === undefined || low === undefined || min === undefined || max === undefined) {
    throw new RangeError("spread of no values");
  }
  return { median: (low + high) / 2, min, max, runs: sorted.length };
}

/**
 * The nearest-rank percentile, `fraction` in (0, 1]. `sorted` rises. Throws a RangeError on an
 * empty list.
 */
export function percentile(sorted: ArrayLike<number>, fraction: number): number {
  const rank = Math.max(1, Math.ceil(sorted.length * fraction));
  const value = sorted[rank - 1];
  if (value === undefined) throw new RangeError("percentile of no values");
  return value;
}

/**
 * Fields of /proc/PID/stat from the third on: the name in parentheses may hold blanks and more
 * parentheses.
 */
function processFields(pid: number): string[] {
  const text = readFileSync(`/proc/${pid}/stat`, "latin1");
  return text.slice(text.lastIndexOf(")") + 2).split(" ");
}

/**
 * Processor time in seconds that a process has used, in steps of 10 ms. Throws if the process is
 * gone.
 */
export function processorSeconds(pid: number): number {
  const fields = processFields(pid);
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}

/** Like {@link processorSeconds}, with the children that have exited. */
function familySeconds(pid: number): number {
  const ticks = processFields(pid).slice(11, 15);
  return ticks.reduce((sum, each) => sum + Number(each), 0) / TICKS_PER_SECOND;
}

/** Like {@link familySeconds}, with the running children too, such as PostgreSQL's backends. */
export function treeSeconds(pid: number): number {
  let seconds = familySeconds(pid);
  for (const other of readdirSync("/proc").map(Number).filter(Number.isInteger)) {
    try {
      if (Number(processFields(other)[1]) === pid) seconds += familySeconds(other);
    } catch {
      // The process has just exited.
    }
  }
  return seconds;
}

/** Ticks in which any processor was not idle: user, nice, system, irq, softirq, steal. */
function busyTicks(): number {
  const line = readFileSync("/proc/stat", "latin1").split("\n", 1)[0] ?? "";
  const [, user, nice, system, , , irq, softirq, steal] = line.split(/\s+/).map(Number);
  return (user ?? 0) + (nice ?? 0) + (system ?? 0) + (irq ?? 0) + (softirq ?? 0) + (steal ?? 0);
}

/** Waits for a second in which the machine is idle. Throws if there is none within a minute. */
export async function untilQuiet(): Promise<void> {
  for (let seconds = 0; seconds < QUIET_WAIT_SECONDS; seconds++) {
    const before = busyTicks();
    await sleep(1_000);
    if (busyTicks() - before <= QUIET_CORES * TICKS_PER_SECOND) return;
  }
  throw new Error(`other programs use over ${QUIET_CORES} cores; end them, and repeat it`);
}

/** Sequential writes of 4 KiB to a zero-filled file, each with fdatasync, for a second. */
export function medianSyncMs(directory: string): number {
  const path = join(directory, `fdatasync-probe-${process.pid}`);
  const file = openSync(path, "w+");
  try {
    writeSync(file, Buffer.alloc(PROBE_FILE_BYTES), 0, PROBE_FILE_BYTES, 0);
    fdatasyncSync(file);
    const block = Buffer.alloc(PROBE_BYTES, 0x55);
    const times: number[] = [];
    for (const endMs = performance.now() + 1_000; performance.now() < endMs;) {
      const startMs = performance.now();
      writeSync(file, block, 0, PROBE_BYTES, (times.length * PROBE_BYTES) % PROBE_FILE_BYTES);
      fdatasyncSync(file);
      times.push(performance.now() - startMs);
    }
    return spread(times).median;
  } finally {
    closeSync(file);
    rmSync(path, { force: true });
  }
}
