/**
 * Three processes of an application share a directory, and are replaced one at a time under load,
 * with one rollback. The directory comes from 0.7.0, so the release still serves it at level 4.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/assert.ts";
import type { NodeStatus } from "../../../src/protocol/node-status.ts";
import { builtLibrary, loadLibrary, main } from "../../support/build.ts";
import { eventually } from "../../support/checks.ts";
import { RunningProcess, run } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { unpackSample } from "../../support/stored/sample-folder.ts";
import { environmentAhead, laterStarts } from "./later.ts";

const application = join(import.meta.dirname, "shared-application.mjs");

/** Resolves with the number of mails. */
export async function upgradeSharedDirectory(oldLibrary: string): Promise<number> {
  using directory = new TemporaryDirectory();
  await using processes = new AsyncDisposableStack();
  unpackSample("0.7.0", directory.path);
  const started: RunningProcess[] = [];
  const running: RunningProcess[] = [];
  const lines = (word: string): string[] =>
    started.flatMap(({ stdout }) => stdout.match(new RegExp(`(?<=^${word} ).*`, "gm")) ?? []);
  const start = async (library: string, environment = {}): Promise<void> => {
    const words = [process.execPath, application, library, directory.path];
    const each = processes.use(new RunningProcess(words, { environment }));
    started.push(each);
    running.push(each);
    const works = () => (each.stdout.match(/^sent /gm) ?? []).length >= 100;
    await eventually(works, () => `the application does not work: ${each.stderr}`, 60_000);
  };
  const stopOldest = async (): Promise<void> => {
    const { code, stderr } = await must(running.shift()).end("SIGTERM");
    assert.equal(code, 0, stderr);
  };
  const status = async (): Promise<Pick<NodeStatus, "level" | "upgrade">> => {
    const { stdout } = await run(["status", "--json", "--data", directory.path], { main });
    const shown = JSON.parse(stdout) as { info: Record<string, string> };
    return {
      level: Number(shown.info["truba_feature_level"]),
      upgrade: shown.info["truba_upgrade"] ?? "",
    };
  };
  const expect = async (level: number, upgrade: RegExp): Promise<void> => {
    let found = await status();
    await eventually(
      async () => (found = await status()).level === level && upgrade.test(`${found.upgrade}`),
      () => JSON.stringify(found),
    );
  };
  const replaceOldest = async (library: string): Promise<void> => {
    await start(library);
    await stopOldest();
  };

  for (let count = 0; count < 3; count++) await start(oldLibrary);
  await expect(4, /./);
  for (let count = 0; count < 3; count++) await replaceOldest(builtLibrary);
  await expect(5, /begins by itself at/);
  await replaceOldest(oldLibrary);
  for (let count = 0; count < 2; count++) await replaceOldest(builtLibrary);
  await start(builtLibrary);
  // The owner is the old process, or else names it.
  await expect(5, /^$|process \d+@\S+ runs an older version/);
  await stopOldest();
  await expect(5, /begins by itself at/);
  while (running.length > 0) await stopOldest();

  for (const { aheadMs, level } of laterStarts) {
    await start(builtLibrary, environmentAhead(aheadMs));
    await sleep(2_000);
    await expect(level, level === 5 ? /begins by itself at/ : /^$/);
    await stopOldest();
  }
  await using db = await (await loadLibrary()).open(directory.path);
  const left = (await db.queue("upgrade-mails").popMany(1_000)).map((task) => task.text());
  assert.deepEqual([...lines("sent"), ...left].toSorted(), lines("pushed").toSorted());
  return lines("pushed").length;
}
