/**
 * SET and GET of small values by redis-benchmark against the bare server, Redis and Truba, in
 * turns, so that a slow period of the machine affects all three. See README.md for method and
 * results.
 *
 * In every round the servers start on empty folders; then for each cell each server runs once, in
 * an order that rotates. A run in which others used more than 30 % of a core is repeated, twice at
 * most. `--cells PATTERN` runs only the cells whose names match, such as "SET 128".
 * `--warm` runs each cell once more beforehand, uncounted, so that V8 has compiled its code.
 */

import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

import { setAll } from "./harness/load.ts";
import { CpuWatch, describeMachine } from "./harness/measure.ts";
import { benchmarkKey, benchmarkValue, KEY_SPACE, runLoad } from "./harness/redis.ts";
import type { Load } from "./harness/redis.ts";
import { RespClient } from "./harness/resp-client.ts";
import { Arena, chooseServers, STORES } from "./harness/servers.ts";
import type { RunningServer, ServerName } from "./harness/servers.ts";
import {
  judge,
  machineReport,
  QUIET_PERCENT,
  recordsReport,
  verdictReport,
} from "./harness/table.ts";
import type { RecordCell, Sample } from "./harness/table.ts";

const ROUNDS = 5;
export const CELL_SECONDS = 2.5;
export const QUICK_CELL_SECONDS = 1.5;
const CALIBRATION_SECONDS = 0.3;
const FIRST_GUESS_PER_SECOND = 5_000;
const MAX_REPEATS = 2;

/** How a round is played. */
interface Play {
  readonly servers: readonly ServerName[];
  readonly cellSeconds: number;
  readonly repeats: number;
  readonly warm?: boolean;
}

interface Options extends Play {
  readonly rounds: number;
  readonly cells: RegExp;
  readonly directory: string | undefined;
}

/** The servers are refilled for each value size, so that every GET finds its key. */
const VALUE_SIZES: readonly {
  readonly bytes: number;
  readonly shapes: readonly (readonly [number, number])[];
}[] = [
  {
    bytes: 128,
    shapes: [
      [1, 1],
      [16, 1],
      [64, 1],
      [256, 1],
      [64, 16],
    ],
  },
  { bytes: 1024, shapes: [[64, 1]] },
];

/** The cells of one size of value, all SETs before all GETs. Targets refer to their names. */
export function cellsOf(size: (typeof VALUE_SIZES)[number]): RecordCell[] {
  return (["SET", "GET"] as const).flatMap((command) =>
    size.shapes.map(([connections, pipeline]) => {
      const load: Load = { command, valueBytes: size.bytes, connections, pipeline };
      const bytes = size.bytes % 1024 === 0 ? `${size.bytes / 1024} KiB` : `${size.bytes} B`;
      const suffix = pipeline === 1 ? "" : `, -P ${pipeline}`;
      return { name: `${command} ${bytes}, c=${connections}${suffix}`, load, samples: {} };
    }),
  );
}

/** The cells whose names match, by size of value. */
export function allCells(pattern = /./): RecordCell[][] {
  return VALUE_SIZES.map((size) => cellsOf(size).filter(({ name }) => pattern.test(name))).filter(
    (cells) => cells.length > 0,
  );
}

/** Every server runs each cell once, on folders of this round. */
export async function runRound(
  round: number,
  options: Play,
  groups: RecordCell[][],
  arena: Arena,
): Promise<void> {
  const servers: RunningServer[] = [];
  for (const name of options.servers) servers.push(await arena.start(name));
  const rates = new Map<string, number>();
  let turn = round;
  for (const cells of groups) {
    for (const server of servers) await fill(server, cells[0]?.load.valueBytes ?? 0);
    for (const cell of cells) {
      turn++;
      for (let i = 0; i < servers.length; i++) {
        const server = servers[(i + turn) % servers.length];
        if (server !== undefined) await runCell(cell, server, rates, options);
      }
    }
  }
  for (const server of servers) await arena.remove(server);
}

/**
 * Writes every key of the key space once and reads two of them back: a GET of a missing key would
 * be too cheap.
 */
async function fill(server: RunningServer, valueBytes: number): Promise<void> {
  const value = benchmarkValue(valueBytes);
  await setAll(server.port, { count: KEY_SPACE, key: benchmarkKey, value: () => value });
  const client = await RespClient.connect(server.port);
  for (const index of [0, KEY_SPACE - 1]) {
    const reply = await client.ask("GET", benchmarkKey(index));
    if (reply !== value)
      throw new Error(`${server.name} answered GET of a key just set with ${String(reply)}`);
  }
  client.close();
}

async function runCell(
  cell: RecordCell,
  server: RunningServer,
  rates: Map<string, number>,
  options: Play,
): Promise<void> {
  if (options.warm === true) await measureOnce(cell.load, server, rates, options.cellSeconds);
  let quietest: Sample | undefined;
  for (let attempt = 0; attempt <= options.repeats; attempt++) {
    const sample = await measureOnce(cell.load, server, rates, options.cellSeconds);
    if (quietest === undefined || sample.cpu.other < quietest.cpu.other) quietest = sample;
    const { cpu } = sample;
    const rate = `${Math.round(sample.perSecond)}/s`.padStart(10);
    const noise = `cpu server ${cpu.server} client ${cpu.client} other ${cpu.other} %`;
    process.stderr.write(`${cell.name.padEnd(24)} ${server.name.padEnd(6)} ${rate}  ${noise}\n`);
    if (cpu.other <= QUIET_PERCENT) break;
  }
  if (quietest !== undefined) (cell.samples[server.name] ??= []).push(quietest);
}

/** A short calibration run determines the number of requests; the measured run follows. */
async function measureOnce(
  load: Load,
  server: RunningServer,
  rates: Map<string, number>,
  seconds: number,
): Promise<Sample> {
  const key = `${server.name} ${JSON.stringify(load)}`;
  let rate = rates.get(key);
  if (rate === undefined) {
    const guess = FIRST_GUESS_PER_SECOND * Math.min(load.connections, 10) * load.pipeline;
    rate = (await runLoad(server.port, load, Math.ceil(guess * CALIBRATION_SECONDS))).perSecond;
    rates.set(key, rate);
  }
  const watch = new CpuWatch(server.pid);
  const result = await runLoad(
    server.port,
    load,
    Math.max(load.connections * load.pipeline, Math.ceil(rate * seconds)),
  );
  return { ...result, cpu: watch.read() };
}

function readOptions(): Options {
  const { values } = parseArgs({
    options: {
      servers: { type: "string" },
      rounds: { type: "string" },
      cells: { type: "string", default: "" },
      warm: { type: "boolean", default: false },
      quick: { type: "boolean", default: false },
      dir: { type: "string" },
    },
  });
  const rounds = values.rounds === undefined ? (values.quick ? 1 : ROUNDS) : Number(values.rounds);
  if (!Number.isInteger(rounds) || rounds < 1)
    throw new Error(`--rounds must be 1 or more, not "${values.rounds}"`);
  return {
    servers: chooseServers(values.servers, STORES, (line) => process.stderr.write(`${line}\n`)),
    rounds,
    cells: new RegExp(values.cells),
    cellSeconds: values.quick ? QUICK_CELL_SECONDS : CELL_SECONDS,
    repeats: values.quick ? 0 : MAX_REPEATS,
    warm: values.warm,
    directory: values.dir,
  };
}

async function main(): Promise<void> {
  const options = readOptions();
  const arena = new Arena(options.directory);
  const groups = allCells(options.cells);
  const cells = groups.flat();
  try {
    const machine = describeMachine(arena.directory);
    process.stdout.write(`${machineReport(machine)}\n\n`);
    for (let round = 0; round < options.rounds; round++) {
      process.stderr.write(`round ${round + 1} of ${options.rounds}\n`);
      await runRound(round, options, groups, arena);
    }
    const verdicts = judge(cells);
    process.stdout.write(
      `${recordsReport(cells, options.servers)}\n\n${verdictReport(verdicts)}\n`,
    );
  } finally {
    await arena.close();
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await main();
