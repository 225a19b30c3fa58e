/** The processor time, memory and disk writes of a process. Linux only, since it reads /proc. */
import { readFileSync } from "node:fs";

/** The processor time of all threads so far, which is independent of the machine's load. */
export function cpuMsOf(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
  const [user, system] = stat.slice(stat.lastIndexOf(")")).split(" ").slice(12);
  // Linux counts in hundredths of a second.
  return 10 * (Number(user) + Number(system));
}

/** Resident memory of a process in bytes: now (`VmRSS`) and the most it ever had (`VmHWM`). */
export function residentBytes(pid: number): { readonly now: number; readonly peak: number } {
  const status = readFileSync(`/proc/${pid}/status`, "latin1");
  const field = (name: string): number => {
    const match = new RegExp(`^${name}:\\s+(\\d+) kB$`, "m").exec(status);
    if (match === null) throw new Error(`/proc/${pid}/status has no ${name}`);
    return Number(match[1]) * 1024;
  };
  return { now: field("VmRSS"), peak: field("VmHWM") };
}

/** Bytes that a process and its ended children have written to disks. */
export function writtenBytes(pid: number): number {
  const match = /^write_bytes: (\d+)$/m.exec(readFileSync(`/proc/${pid}/io`, "latin1"));
  if (match === null) throw new Error(`/proc/${pid}/io has no write_bytes`);
  return Number(match[1]);
}
