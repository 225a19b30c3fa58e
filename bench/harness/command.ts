/** Measures a command of `truba`. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { residentBytes } from "../../test/support/processes/process-usage.ts";
import type { RunningServer } from "./servers.ts";

/** Resolves with its seconds and its peak memory. */
export async function command({ program }: RunningServer, ...words: string[]) {
  const start = performance.now();
  const child = spawn(process.execPath, [program, ...words], {
    stdio: ["ignore", "ignore", "inherit"],
  });
  let peakBytes = 0;
  const timer = setInterval(() => {
    try {
      peakBytes = residentBytes(child.pid ?? 0).peak;
    } catch {
      // The process has just exited.
    }
  }, 50);
  await once(child, "exit");
  clearInterval(timer);
  if (child.exitCode !== 0) throw new Error(`truba ${words.join(" ")} failed`);
  return { seconds: (performance.now() - start) / 1_000, peakBytes };
}
