/**
 * `pm2 reload` replaces a program under load, and each new process starts before the old one exits.
 * At the end every acknowledged task must exist and none may be acknowledged twice. No two processes
 * may ever have owned the data directory at the same time. PM2 comes from the registry.
 *
 *     npm run build && node test/long/handover/main.ts [--rounds 20]
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { main } from "../../support/build.ts";
import { Handover } from "./handover.ts";
import { Program } from "../../support/processes/library-program.ts";
import { run } from "../../support/processes/program.ts";
import { TemporaryDirectory, freePort } from "../../support/resources.ts";
import { wholeNumber } from "../flags.ts";

const { values } = parseArgs({ options: { rounds: { type: "string", default: "20" } } });
const rounds = wholeNumber(values, "rounds");
const twoWorkers = ["-i", "2", "--kill-timeout", "30000", "--listen-timeout", "500"];
using installed = new TemporaryDirectory();
execFileSync("npm", ["install", "--no-audit", "--prefix", installed.path, "pm2@7"]);

for (const [name, reload] of Object.entries({ program: reloadProgram, server: reloadServer })) {
  using directory = new TemporaryDirectory();
  const handover = new Handover(directory.path);
  await reload(handover, directory.path);
  const { pausesMs: _, ...counts } = await handover.judge();
  console.log(`${name}: All held: ${rounds} reloads, ${JSON.stringify(counts)}`);
}

/** Returns the command `pm2`, whose daemon and logs stay in the directory. */
function pm2In(directory: string): (...args: readonly string[]) => void {
  // Without these two, PM2 reports to its makers' server.
  const quiet = { PM2_DISCRETE_MODE: "true", PM2_DISABLE_VERSION_CHECK: "true" };
  const env = { ...process.env, ...quiet, PM2_HOME: join(directory, "pm2") };
  const program = join(installed.path, "node_modules", ".bin", "pm2");
  return (...args) => void execFileSync(program, args, { cwd: directory, env, stdio: "pipe" });
}

async function reloadProgram(handover: Handover, directory: string): Promise<void> {
  const pm2 = pm2In(directory);
  try {
    pm2("start", handover.app, ...twoWorkers);
    await handover.newOwner(new Set());
    for (let round = 1; round <= rounds; round++) {
      const runs = handover.runs();
      pm2("reload", "app");
      await handover.newOwner(runs);
    }
    pm2("stop", "app");
  } finally {
    pm2("kill");
  }
}

async function reloadServer(handover: Handover, directory: string): Promise<void> {
  const pm2 = pm2In(directory);
  const address = `127.0.0.1:${await freePort()}`;
  const flags = ["--data", join(directory, "data"), "--listen", address, "--http", "off"];
  try {
    const serve = ["serve", ...flags, "--wait-for-data", "60"];
    pm2("start", main, "--name", "truba", ...twoWorkers, "--", ...serve);
    while ((await run(["status", "--address", address])).code !== 0) await sleep(100);
    await using client = new Program([handover.app, address], directory);
    for (let round = 1; round <= rounds; round++) {
      await handover.work();
      pm2("reload", "truba");
    }
    await handover.work();
    client.child.kill("SIGTERM");
    await client.ended;
    assert.equal(client.child.exitCode, 0, client.text);
    pm2("stop", "truba");
  } finally {
    pm2("kill");
  }
  // Depending on its version, PM2 puts the lines into its own log, or into one for each instance.
  const logs = globSync("pm2/**/*.log", { cwd: directory });
  const owners = serversIn(logs.map((log) => readFileSync(join(directory, log), "utf8")).join(""));
  assert.ok(owners > rounds, `${owners} nodes have had the folder`);
}

/**
 * Counts the nodes that opened the data directory. Throws if one did so before the previous one had
 * stopped.
 */
function serversIn(log: string): number {
  let owner: string | undefined;
  let count = 0;
  const form =
    /^\{.*"time":"(.*?)","pid":(\d+).*"message":"(the write-ahead log is open|stopped.*)"\}$/gm;
  const lines = [...log.matchAll(form)].toSorted(([, a = ""], [, b = ""]) => a.localeCompare(b));
  for (const [line, , pid, message = ""] of lines) {
    if (message.startsWith("stopped")) {
      if (pid === owner) owner = undefined;
      continue;
    }
    assert.equal(owner, undefined, `two nodes have the folder: ${line}`);
    owner = pid;
    count++;
  }
  return count;
}
