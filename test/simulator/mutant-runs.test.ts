/** `npm run mutants`, on a folder with one mutant of the node's power-loss simulation. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { repository } from "../support/repository.ts";
import { TemporaryDirectory } from "../support/resources.ts";

// @inputs scripts/ simulator/ src/

/** Plants `replacement` in the place of the check of a log's write position. */
function runMutant(replacement: string, catches: object) {
  using folder = new TemporaryDirectory();
  const find = "assert(position === this.#end,";
  const patch = `a bug\n=== src/base/files/log-file.ts\n--- find\n${find}\n--- replace\n${replacement}`;
  const catchesFile = join(folder.path, "mutant-catches.json");
  mkdirSync(join(folder.path, "mutants"));
  writeFileSync(join(folder.path, "mutants", "value-bug.patch"), patch);
  writeFileSync(catchesFile, JSON.stringify(catches));
  const args = ["scripts/mutants.ts", "--folder", folder.path];
  const { status, stdout, stderr } = spawnSync(process.execPath, [...args, "--minutes", "0.001"], {
    cwd: repository,
    encoding: "utf8",
  });
  return { status, output: stdout + stderr, catches: readFileSync(catchesFile, "utf8") };
}

suite("the run of the mutants", () => {
  test("fails for a harmless mutant, although a seed is recorded for it", () => {
    const { status, output } = runMutant("assert(this.#end === position,", { "value-bug": 1 });
    assert.match(output, /value-bug .* NOT CAUGHT: \d+ seeds passed/);
    assert.equal(status, 1);
  });

  test("searches for a seed that catches a mutant, and records it", () => {
    const { status, output, catches } = runMutant("assert(position === 0,", { gone: 7 });
    assert.equal(status, 0, output);
    assert.deepEqual(JSON.parse(catches), { "value-bug": 1 });
  });
});
