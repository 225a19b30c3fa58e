/** Facts about the process and its machine, for INFO. */
import { arch, platform, release } from "node:os";

export type ProcessFacts = typeof processFacts;

export const processFacts = {
  id: process.pid,
  /** Operating system and architecture. */
  system: `${platform()} ${release()} ${arch()}`,
  /** In bytes. */
  memory() {
    const { rss, heapUsed, heapTotal, external } = process.memoryUsage();
    // Deno 2.8 does not report the peak.
    const residentMaxBytes = Math.max(rss, (process.resourceUsage?.().maxRSS ?? 0) * 1_024);
    return { residentBytes: rss, residentMaxBytes, heapUsed, heapTotal, external };
  },
  cpu() {
    const { user, system } = process.cpuUsage();
    return { userSeconds: user / 1e6, systemSeconds: system / 1e6 };
  },
};
