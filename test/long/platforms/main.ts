/**
 * Runs the packed package under Wine and qemu, in a distroless root, and on unusual file systems.
 * It needs root on Debian x86-64, and a registry. A platform fails if one of its tools is missing,
 * and prints the command that installs it.
 *
 *     npm run build && node test/long/platforms/main.ts [--only REGEX]
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync } from "node:fs";
import { parseArgs } from "node:util";
import { Project } from "../applications/project.ts";
import { pack } from "../../support/processes/packed.ts";
import { notBuilt } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { platforms } from "./platform-table.ts";
import { Site } from "./site.ts";
import { tour } from "./tour.ts";

const { values } = parseArgs({
  options: { only: { type: "string", default: "" }, isolated: { type: "boolean" } },
});
const chosen = Object.entries(platforms).filter(([name]) => new RegExp(values.only).test(name));
assert.ok(chosen.length > 0, `--only matches none of: ${Object.keys(platforms).join(", ")}`);
assert.ok(process.getuid?.() === 0, "mounts and namespaces need root; run this script as root");
assert.ok(notBuilt === false, String(notBuilt));

await (values.isolated === true ? playAll() : isolate());

/** Repeats this command in new namespaces, so that no mount, daemon or file outlives it. */
async function isolate(): Promise<void> {
  using scratch = new TemporaryDirectory();
  chmodSync(scratch.path, 0o755);
  // The shell is process 1, because Node does not reap orphans.
  const flags = ["--pid", "--kill-child", "--mount-proc", "sh", "-c", 'umask 22; "$@"; exit', "-"];
  const script = [process.execPath, ...process.execArgv, ...process.argv.slice(1), "--isolated"];
  const env = { ...process.env, TMPDIR: scratch.path };
  const child = spawn("unshare", [...flags, ...script], { env, stdio: "inherit" });
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => child.kill("SIGKILL"));
  await once(child, "exit");
  process.exitCode = child.exitCode ?? 1;
}

async function playAll(): Promise<void> {
  const project = new Project();
  chmodSync(project.path, 0o755);
  await project.install(pack(project.path).tarball);
  for (const [name, platform] of chosen) {
    const beganMs = performance.now();
    try {
      const held = await tour(await Site.create(project, name, platform));
      const seconds = Math.round((performance.now() - beganMs) / 1_000);
      console.log(`${name}: All held: ${held.join("; ")} (${seconds} s)`);
    } catch (error) {
      console.log(`failed: ${name}:`, error);
      process.exitCode = 1;
    }
  }
}
