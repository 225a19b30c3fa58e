/** How a server measures its memory and bounds its garbage, each in a process of its own. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { resolve } from "node:path";
import { suite, test } from "node:test";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";

// @inputs src/cli/process-memory.ts

const mib = 1_048_576;

/** Runs `code` with a ProcessMemory named `memory`, and returns the JSON that it prints. */
async function measured(code: string): Promise<Record<string, number>> {
  const program = `
    import { setTimeout as sleep } from "node:timers/promises";
    import { ProcessMemory } from "${pathToFileURL(resolve("src/cli/process-memory.ts")).href}";
    const memory = new ProcessMemory();
    ${code}`;
  const flags = ["--expose-gc", "--input-type=module", "-e", program];
  const { stdout } = await promisify(execFile)(process.execPath, flags);
  return JSON.parse(stdout) as Record<string, number>;
}

suite("the memory of a server's process", () => {
  test("garbage is bounded while the data does not change, as during a backup", async () => {
    const { peak = NaN } = await measured(`
      memory.boundGarbage({ dataBytes: 0, maxBytes: ${8 * mib} });
      const before = process.memoryUsage().arrayBuffers;
      let peak = 0;
      for (let piece = 0; piece < 150; piece++) {
        Buffer.allocUnsafe(${mib / 2});
        await sleep(5);
        peak = Math.max(peak, process.memoryUsage().arrayBuffers - before);
      }
      console.log(JSON.stringify({ peak }));`);
    assert.ok(peak < 16 * mib, `${peak} bytes of garbage`);
  });

  test("the young generation does not grow under a small limit, also after a thread has started", async () => {
    const { before = NaN, after = NaN } = await measured(`
      const { getHeapSpaceStatistics } = await import("node:v8");
      const size = () => getHeapSpaceStatistics().find((each) => each.space_name === "new_space").space_size;
      new ProcessMemory(${256 * mib});
      const { Worker } = await import("node:worker_threads");
      await new Promise((done) => new Worker("", { eval: true, execArgv: [] }).once("exit", done));
      // V8 reports only the pages that were used. Garbage uses them all, and causes no growth.
      for (let at = 0; at < 1_500_000; at++) globalThis.garbage = { at };
      const before = size();
      const kept = Array.from({ length: 1_500_000 }, (_, at) => ({ at }));
      console.log(JSON.stringify({ before, after: size(), kept: kept.length }));`);
    assert.ok(after <= before, `it has grown from ${before} to ${after} bytes`);
  });

  test("memory that is free inside the allocator does not count as resident", async () => {
    const { before = NaN, after = NaN } = await measured(`
      const before = memory.residentBytes();
      let buffers = Array.from({ length: 5_000 }, () => Buffer.alloc(60_000, 1));
      // The survivors keep the allocator from returning the gaps between them.
      buffers = buffers.filter((_, at) => at % 100 === 99);
      for (let round = 0; round < 3; round++) await sleep(10, gc());
      console.log(JSON.stringify({ before, after: memory.residentBytes(), kept: buffers.length }));`);
    assert.ok(after - before < 100 * mib, `${after - before} more bytes count`);
  });
});
