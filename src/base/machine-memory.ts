/** The memory available to this process. */
import { readFileSync } from "node:fs";
import { totalmem } from "node:os";

/** Returns the text of a file, or "" if it cannot be read. */
type ReadFile = (path: string) => string;

/** The lowest hard limit of this process's control groups, or else the machine's memory, in bytes. */
export function machineBytes(): number {
  // Without a limit, Node reports 0 or 2^64.
  return Math.min(hardLimitBytes(kernelText, process.constrainedMemory() || Infinity), totalmem());
}

/**
 * Node's `reportedBytes` misses the limits of parent groups, as of a systemd slice or an ECS task.
 * It may also be a soft limit, which a process can exceed; then it does not count.
 */
export function hardLimitBytes(read: ReadFile, reportedBytes: number): number {
  const groups = read("/proc/self/cgroup");
  const v1 = /^\d+:(?:\w+,)*memory(?:,\w+)*:(.*)$/m.exec(groups)?.[1];
  const names = (v1 ?? /^0::(.*)$/m.exec(groups)?.[1] ?? "").split("/");
  const root = v1 === undefined ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory";
  // A container may have its own group mounted at the root, so that the longer paths are missing.
  const sizesIn = (file: string, pattern = /^(\d+)/): number[] =>
    names.map((_, at) => {
      const text = read(`${root}${names.slice(0, at + 1).join("/")}/${file}`);
      return Number(pattern.exec(text)?.[1] ?? Infinity);
    });
  const soft = sizesIn(v1 === undefined ? "memory.high" : "memory.soft_limit_in_bytes");
  const hard =
    v1 === undefined
      ? sizesIn("memory.max")
      : [
          ...sizesIn("memory.limit_in_bytes"),
          ...sizesIn("memory.stat", /^hierarchical_memory_limit (\d+)/m),
        ];
  return Math.min(...hard, soft.includes(reportedBytes) ? Infinity : reportedBytes);
}

/** The memory of this process. On Linux it excludes mapped files, which the kernel can evict. */
export function processBytes(): number {
  const kibibytes = /^RssAnon:\s*(\d+)/m.exec(kernelText("/proc/self/status"))?.[1];
  return kibibytes === undefined ? process.memoryUsage.rss() : 1_024 * Number(kibibytes);
}

/** The size at which this process's JavaScript heap, or else its memory, runs out. */
export function heapLimitBytes(): number {
  const { heap_size_limit: bytes } = process.getBuiltinModule("node:v8").getHeapStatistics();
  return Math.min(bytes || Infinity, machineBytes() / 2);
}

function kernelText(path: string): string {
  if (process.platform !== "linux") return "";
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}
