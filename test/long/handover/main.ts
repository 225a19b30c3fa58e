/**
 * `node --import tsx test/long/handover/main.ts --by pm2 --rounds 20`: a program under load is
 * replaced repeatedly, and each new process starts before the old one exits. At the end every
 * acknowledged task must exist and none may be acknowledged twice. No two processes may ever have
 * owned the data directory at the same time.
 *
 *     --by cluster      two workers of `node:cluster` that open the directory, replaced one by one
 *     --by containers   processes with networks of their own (`unshare -n`); every second one is killed (kill -9), the others are told to stop
 *     --by pm2          `pm2 reload` of two workers that open the directory; the command is `PM2` or found by PATH
 *     --by pm2-serve    `pm2 reload` of two workers that run `truba serve --wait-for-data 60`, with a client that keeps running
 *
 * If a required program is missing, it reports a skip and exits with 0. PM2 is not a dependency of
 * this project:
 *
 *     npm install --prefix /tmp/pm2 pm2; PM2=/tmp/pm2/node_modules/.bin/pm2 npm run test:long -- --only pm2,pm2-serve
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { main } from "../../support/build.ts";
import { Handover, noContainers, replaceContainers, replaceWorkers } from "./handover.ts";
import { Program } from "../../support/processes/library-program.ts";
import { notBuilt, run } from "../../support/processes/program.ts";
import { freePort } from "../../support/resources.ts";

/** Returns how many processes were killed. */
type Way = (handover: Handover, rounds: number) => Promise<number | void>;

const ways: Readonly<Record<string, Way>> = {
  cluster: replaceWorkers,
  containers: replaceContainers,
  pm2: reloadProgram,
  "pm2-serve": reloadServer,
};

const { values } = parseArgs({
  options: {
    by: { type: "string", default: "containers" },
    rounds: { type: "string", default: "20" },
  },
});
const rounds = Number(values.rounds);
const way = ways[values.by];
if (way === undefined || !Number.isInteger(rounds) || rounds < 1) {
  console.error(`usage: test/long/handover/main.ts --by ${Object.keys(ways).join("|")} --rounds N`);
  process.exit(2);
}
const directory = mkdtempSync(join(tmpdir(), "truba-handover-"));
/** Isolates the PM2 daemon, its logs and its process list to this run. */
const pm2Home = join(directory, "pm2");
const twoWorkers = ["-i", "2", "--kill-timeout", "30000", "--listen-timeout", "500"];
try {
  const missing = notBuilt === false ? missingFor(values.by) : notBuilt;
  if (missing === false) await play(way);
  else console.log(`skipped: ${missing}`);
} finally {
  rmSync(directory, { recursive: true, force: true });
}

async function play(replace: Way): Promise<void> {
  const handover = new Handover(directory);
  const killed = (await replace(handover, rounds)) ?? 0;
  const { pausesMs, ...figures } = await handover.judge(killed);
  console.log(`${rounds} rounds by ${values.by}: ${JSON.stringify(figures)}; nothing was lost`);
  const sorted = pausesMs.toSorted((a, b) => a - b);
  if (sorted.length === 0) return;
  const [median, longest] = [sorted[sorted.length >> 1], sorted.at(-1)];
  console.log(`without an owner in between: median ${median}, at most ${longest} ms`);
}

function missingFor(by: string): string | false {
  if (by === "containers") return noContainers;
  if (!by.startsWith("pm2")) return false;
  const { status, error, stderr } = spawnSync(pm2Command(), ["--version"], pm2Options());
  return status === 0 ? false : `${pm2Command()} --version: ${error?.message ?? stderr.trim()}`;
}

function pm2Command(): string {
  return process.env["PM2"] ?? "pm2";
}

function pm2Options() {
  // Without these two, PM2 reports to its makers' server.
  const quiet = { PM2_DISCRETE_MODE: "true", PM2_DISABLE_VERSION_CHECK: "true" };
  const env = { ...process.env, ...quiet, PM2_HOME: pm2Home };
  return { cwd: directory, env, encoding: "utf8", stdio: "pipe" } as const;
}

function pm2(...args: readonly string[]): void {
  execFileSync(pm2Command(), args, pm2Options());
}

async function reloadProgram(handover: Handover): Promise<void> {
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

async function reloadServer(handover: Handover): Promise<void> {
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
  // PM2 logs here any output that bypasses its streams.
  const owners = serversIn(readFileSync(join(pm2Home, "pm2.log"), "utf8"));
  assert.ok(owners > rounds, `${owners} nodes have had the folder`);
}

/**
 * Counts the nodes that opened the data directory. Throws if one did so before the previous one had
 * stopped.
 */
function serversIn(log: string): number {
  let owner: string | undefined;
  let count = 0;
  const lines = /^\{.*"pid":(\d+).*"message":"(the write-ahead log is open|stopped.*)"\}$/gm;
  for (const [line, pid, message = ""] of log.matchAll(lines)) {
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
