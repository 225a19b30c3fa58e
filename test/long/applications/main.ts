/**
 * Installs the built package into the applications of examples/, under bundlers, test runners and
 * file watchers, beside ORMs, and on other runtimes. It needs a registry, Chromium, PostgreSQL, and
 * micromamba for the versions of Node.js.
 *
 *     npm run build && node test/long/applications/main.ts [--only REGEX]
 */
import { parseArgs } from "node:util";
import { examples } from "./examples.ts";
import { checkOrm, orms } from "./orms.ts";
import { checkPnpm, checkRuntime, checkTool, runtimes, tools } from "./tools.ts";
import { checkWatcher, watchers } from "./watchers.ts";
import { pack } from "../../support/processes/packed.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const { values } = parseArgs({ options: { only: { type: "string", default: "" } } });
using place = new TemporaryDirectory();
const { tarball } = pack(place.path);

async function play(name: string, check: () => Promise<string | undefined>): Promise<void> {
  if (!new RegExp(values.only).test(name)) return;
  try {
    const text = await check();
    console.log(
      text === undefined ? `skipped: ${name} does not install` : `${name}: All held: ${text}`,
    );
  } catch (error) {
    console.log(`failed: ${name}:`, error);
    process.exitCode = 1;
  }
}

for (const [name, check] of Object.entries(examples))
  await play(`example ${name}`, () => check(tarball));
for (const [name, tool] of Object.entries(tools))
  await play(`tool ${name}`, () => checkTool(tool, tarball));
await play("tool pnpm", checkPnpm);
for (const [name, watcher] of Object.entries(watchers))
  await play(`watcher ${name}`, () => checkWatcher(watcher, tarball));
for (const [name, orm] of Object.entries(orms))
  await play(`orm ${name}`, () => checkOrm(orm, tarball));
for (const [name, runtime] of Object.entries(runtimes))
  await play(`runtime ${name}`, () => checkRuntime(runtime, tarball));
