/**
 * A shared directory: throughput beside `connect` to a local server, the pause at a takeover, also
 * without `flock`, and the CPU time of idle processes.
 *
 *     node --import tsx bench/shared.ts [--rounds 9] [--quick] [--only throughput|takeovers|flock|idle]
 */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { isolating, noIsolation } from "../test/long/ownership/contender.ts";
import { ServerProcess } from "../test/support/processes/program.ts";
import { TemporaryDirectory } from "../test/support/resources.ts";
import { describeMachine, familySeconds, spread } from "./harness/measure.ts";
import type { Load, Methods } from "./harness/shared-member.ts";
import { grouped, machineReport, markdownTable, spreadText } from "./harness/table.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "9" },
    quick: { type: "boolean" },
    only: { type: "string" },
  },
});
const [rounds, runMs, idleMs] = values.quick
  ? [1, 200, 1_000]
  : [Number(values.rounds), 1_500, 60_000];

const loads: readonly Load[] = [
  { kind: "SET", bytes: 128, callers: 1 },
  { kind: "SET", bytes: 1_000, callers: 64 },
  { kind: "tasks", bytes: 128, callers: 64 },
  { kind: "tasks", bytes: 50_000, callers: 16 },
];

class Member implements AsyncDisposable {
  readonly child: ChildProcess;
  readonly #ended: Promise<unknown>;

  /** `prefix` is a command that wraps the process. */
  constructor(prefix: readonly string[] = []) {
    const program = join(import.meta.dirname, "harness", "shared-member.ts");
    const [command, ...args] = [...prefix, process.execPath, ...process.execArgv, program];
    this.child = spawn(command, args, { stdio: ["inherit", "inherit", "inherit", "ipc"] });
    this.#ended = once(this.child, "exit");
  }

  static async sharing(directory: string, prefix?: readonly string[]): Promise<Member> {
    const member = new Member(prefix);
    await member.call("open", directory, { shared: true });
    return member;
  }

  async call<Name extends keyof Methods>(name: Name, ...args: Parameters<Methods[Name]>) {
    this.child.send([name, ...args]);
    const failed = this.#ended.then(() => Promise.reject(new Error(`${name} has failed`)));
    const [[result]] = await Promise.race([once(this.child, "message"), failed]);
    return result as Awaited<ReturnType<Methods[Name]>>;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.child.kill("SIGKILL");
    await this.#ended;
  }
}

async function throughput(): Promise<string> {
  using place = new TemporaryDirectory();
  await using server = await ServerProcess.start();
  await using client = new Member();
  await client.call("connect", server.address);
  await using owner = await Member.sharing(place.path);
  await using other = await Member.sharing(place.path);
  const rows = [["", "connect, per second", "another process ÷ connect", "the owner ÷ connect"]];
  for (const load of loads) {
    const rates = new Map([client, other, owner].map((member) => [member, [] as number[]]));
    for (const member of rates.keys()) await member.call("rate", load, runMs);
    for (let round = 0; round < rounds; round++)
      for (const [member, own] of round % 2 === 0 ? rates : [...rates].toReversed())
        own.push(await member.call("rate", load, runMs));
    const [base = [], ...shared] = rates.values();
    const ratios = shared.map((own) =>
      spreadText(
        own.map((rate, at) => rate / must(base[at])),
        2,
      ),
    );
    rows.push([
      `${load.kind} ${grouped(load.bytes)} B, c=${load.callers}`,
      grouped(spread(base).median),
      ...ratios,
    ]);
  }
  return markdownTable(rows);
}

/** The longest write of three other processes, none of which has run a node before. */
async function pauseMs(
  how: "kill" | "close",
  tasksCount: number,
  prefix?: readonly string[],
): Promise<number> {
  using place = new TemporaryDirectory();
  await using owner = await Member.sharing(place.path, prefix);
  await owner.call("fill", tasksCount);
  const others = await Promise.all([1, 2, 3].map(() => Member.sharing(place.path, prefix)));
  try {
    const pauses = others.map((member) => member.call("longestWrite", 1_500));
    await sleep(300);
    await (how === "kill" ? owner[Symbol.asyncDispose]() : owner.call("close"));
    return Math.max(...(await Promise.all(pauses)));
  } finally {
    for (const member of others) await member[Symbol.asyncDispose]();
  }
}

async function takeovers(): Promise<string> {
  const rows = [["Tasks of 1 KB", "pause after a kill, ms", "after a close, ms"]];
  for (const count of [10_000, 200_000]) {
    const pauses = { kill: [] as number[], close: [] as number[] };
    for (let round = 0; round < rounds; round++)
      for (const how of ["kill", "close"] as const) pauses[how].push(await pauseMs(how, count));
    rows.push([grouped(count), spreadText(pauses.kill, 0), spreadText(pauses.close, 0)]);
  }
  return markdownTable(rows);
}

/** The processes are isolated like containers. The log is short, so that replay hides nothing. */
async function flock(): Promise<string> {
  if (noIsolation !== false) return `skipped: ${noIsolation}`;
  const rows = [["Pause after a", "with flock, ms", "without, ms", "without ÷ with (at most 1.5)"]];
  for (const how of ["kill", "close"] as const) {
    const measure = (hasFlock: boolean) =>
      pauseMs(how, 100, [
        "unshare",
        "--pid",
        "--kill-child",
        ...isolating({ hasFlock, hasOwnNetwork: true }),
      ]);
    const pauses = new Map([true, false].map((hasFlock) => [hasFlock, [] as number[]]));
    for (const hasFlock of pauses.keys()) await measure(hasFlock);
    for (let round = 0; round < rounds; round++)
      for (const [hasFlock, own] of round % 2 === 0 ? pauses : [...pauses].toReversed())
        own.push(await measure(hasFlock));
    const [base = [], without = []] = pauses.values();
    const ratios = without.map((ms, at) => ms / must(base[at]));
    rows.push([how, spreadText(base, 0), spreadText(without, 0), spreadText(ratios, 2)]);
  }
  return markdownTable(rows);
}

async function idleCpu(): Promise<string> {
  using place = new TemporaryDirectory();
  const [shared, locked] = [join(place.path, "shared"), join(place.path, "locked")];
  await using server = await ServerProcess.start();
  await using client = new Member();
  await client.call("connect", server.address);
  await using owner = await Member.sharing(shared);
  await using other = await Member.sharing(shared);
  await using exclusive = new Member();
  await exclusive.call("open", locked, {});
  await using blocked = new Member();
  blocked.call("open", locked, { shared: true, timeout: "1h" }).catch(() => {});
  const members = Object.entries({
    "a client of a server": client,
    "shared, waiting to take over": other,
    "shared, the owner": owner,
    "not shared": exclusive,
    "shared, behind a holder that does not share": blocked,
  });
  const read = (): number[] => members.map(([, { child }]) => familySeconds(must(child.pid)));
  // V8 collects the garbage of the start some seconds later.
  await sleep(idleMs / 3);
  const before = read();
  await sleep(idleMs);
  const percents = read().map((seconds, at) => (1e5 * (seconds - must(before[at]))) / idleMs);
  return markdownTable([
    ["Idle process", "% of a core"],
    ...members.map(([name], at) => [name, must(percents[at]).toFixed(2)]),
  ]);
}

const parts = { throughput, takeovers, flock, idle: idleCpu };
const chosen = Object.entries(parts).filter(([name]) => name === (values.only ?? name));
assert.ok(chosen.length > 0, `--only is ${values.only}; use ${Object.keys(parts).join(", ")}`);
using probed = new TemporaryDirectory();
console.log(machineReport(describeMachine(probed.path)));
for (const [, part] of chosen) console.log(`\n${await part()}`);
