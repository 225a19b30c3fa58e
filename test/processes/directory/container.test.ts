/** An embedded database without `maxMemory` in a small container, whose limit Node reports. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { builtLibrary } from "../../support/build.ts";
import { RunningProcess, notBuilt } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const skip = notBuilt || (process.platform !== "linux" && "needs Linux");

/** Fails as soon as the process is larger than its container. */
const application = `
const { limitMiB, ownMiB, opening, steps } = JSON.parse(process.argv[1]);
const { readFileSync } = await import("node:fs");
process.constrainedMemory = () => limitMiB * 2 ** 20;
function mustFit() {
  const usedMiB = /RssAnon:\\s+(\\d+)/.exec(readFileSync("/proc/self/status", "utf8"))[1] / 1024;
  if (usedMiB > limitMiB) throw new Error("the process uses " + usedMiB + " MiB");
}
setInterval(mustFit, 10).unref();
globalThis.own = Buffer.alloc(ownMiB * 2 ** 20, 1);
const db = await (await import(${JSON.stringify(builtLibrary)})).open(...opening);
const mails = db.queue("default");
const part = Array(500).fill("x".repeat(400));
if (steps.includes("fill")) {
  let count = 0;
  try {
    for (;; mustFit()) count += (await mails.pushMany(part)).length;
  } catch (error) {
    if (error.code !== "MEMORYFULL") throw error;
    console.log("pushed", count, error.message);
  }
}
if (steps.includes("drain")) {
  let count = 0;
  for (let tasks; (tasks = await mails.popMany(500)).length > 0; mustFit())
    count += (await Promise.all(tasks.map((task) => task.ack()))).length;
  await mails.pushMany(part);
  console.log("drained", count);
}
process.exit();
`;

async function outputOf(plan: object): Promise<string> {
  // Node.js chooses this young generation by itself in a small container.
  const flags = ["--max-semi-space-size=1", "--input-type=module"];
  const words = [process.execPath, ...flags, "-e", application, JSON.stringify(plan)];
  const { code, stdout, stderr } = await new RunningProcess(words).killAfter(120_000);
  assert.equal(code, 0, stderr);
  return stdout;
}

function assertDrained(output: string): void {
  const pushed = Number(
    /^pushed (\d+) .*of its container or machine; .*add memory/m.exec(output)?.[1],
  );
  assert.ok(pushed > 20_000, output);
  assert.match(output, new RegExp(`^drained ${pushed}$`, "m"));
}

suite("an embedded database in a small container", { skip }, () => {
  for (const [what, shared, limitMiB, ownMiB] of [
    ["a shared directory", true, 256, 0],
    ["the directory of a large application", false, 512, 320],
  ] as const)
    test(`${what} refuses pushes in time, and drains after a restart`, async () => {
      using folder = new TemporaryDirectory();
      const plan = { limitMiB, ownMiB, opening: [folder.path, { shared }] };
      const filled = await outputOf({ ...plan, steps: ["fill"] });
      assertDrained(filled + (await outputOf({ ...plan, steps: ["drain"] })));
    });

  test("a database in memory refuses pushes in time, and drains", async () => {
    const plan = { limitMiB: 256, ownMiB: 0, opening: [{ memory: true }] };
    assertDrained(await outputOf({ ...plan, steps: ["fill", "drain"] }));
  });
});
