/** Tests the data directory lock of a real process that is killed with SIGKILL. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { suite, test } from "node:test";
import { NodeFileSystem } from "../../../src/base/files/node-file-system.ts";
import { Program } from "../../support/processes/library-program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

// @inputs src/base/files/node-file-system.ts

const modulePath = join(import.meta.dirname, "../../../src/base/files/node-file-system.ts");

const program = `
  import { NodeFileSystem } from ${JSON.stringify(modulePath)};
  const [directory, platform] = process.argv.slice(1);
  await new NodeFileSystem(platform).lock(directory);
  process.stdout.write("locked");
  setInterval(() => {}, 1000);
`;

suite("the data directory lock", () => {
  for (const platform of ["linux", "darwin"] as const) {
    const title = `a killed process's lock is released immediately (${platform} implementation)`;
    test(title, { skip: process.platform === "win32" }, async () => {
      using place = new TemporaryDirectory();
      const directory = place.path;
      const args = ["--input-type=module", "-e", program, directory, platform];
      await using owner = new Program(args, import.meta.dirname);
      assert.ok(await owner.says(/^locked$/), owner.text);
      const files = new NodeFileSystem(platform);
      await assert.rejects(files.lock(directory), { code: "DATALOCKED" });
      await owner.end("SIGKILL");
      const lock = await files.lock(directory);
      await assert.rejects(files.lock(directory), { code: "DATALOCKED" });
      lock.release();
    });
  }
});
