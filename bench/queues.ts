/**
 * Push, pop and acknowledge through the usual clients of Truba, BullMQ, RabbitMQ and beanstalkd, in
 * turns. Then Truba's sessions, and its memory and restart beside BullMQ.
 * See README.md for method and results.
 *
 *     node --import tsx bench/queues.ts [--quick] [--rounds N] [--servers truba,bullmq] [--parts cells,memory] [--dir DIR] [--truba MAIN.js]
 */

import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

import { BrokerProcess } from "./harness/brokers/process.ts";
import { CpuWatch, describeMachine } from "./harness/measure.ts";
import {
  MEMORY_TARGET,
  PAYLOAD_BYTES,
  QUEUE_PAIRS,
  QUEUE_TARGETS,
  type QueueCell,
  queueCells,
} from "./harness/queues/queue-cells.ts";
import {
  MEMORY_BROKERS,
  measureMemory,
  type QueueMemoryResult,
} from "./harness/queues/queue-memory.ts";
import {
  type QueueResults,
  findings,
  findingsReport,
  memoryReport,
} from "./harness/queues/queue-report.ts";
import {
  Arena,
  BROKERS,
  type BrokerName,
  chooseServers,
  type RunningServer,
} from "./harness/servers.ts";
import { machineReport, QUIET_PERCENT, type Run, throughputReport } from "./harness/table.ts";

const ROUNDS = 5;
const MAX_REPEATS = 2;
const CALIBRATION_TASKS = 3_000;

const PARTS = ["cells", "memory"] as const;
type Part = (typeof PARTS)[number];

/** The durations and sizes of a run. */
interface Scale {
  readonly rounds: number;
  readonly repeats: number;
  readonly cellSeconds: number;
  readonly calibrationTasks: number;
  readonly warmUpSeconds: number;
  readonly memoryTasks: number;
  readonly settleMs: number;
}

export const FULL: Scale = {
  rounds: ROUNDS,
  repeats: MAX_REPEATS,
  cellSeconds: 2.5,
  calibrationTasks: CALIBRATION_TASKS,
  warmUpSeconds: 1,
  memoryTasks: MEMORY_TARGET.tasks,
  settleMs: 5_000,
};

/** A smoke test. Its figures are meaningless, and it gives no verdicts. */
export const QUICK: Scale = {
  rounds: 1,
  repeats: 0,
  cellSeconds: 0.4,
  calibrationTasks: 500,
  warmUpSeconds: 0.1,
  memoryTasks: 20_000,
  settleMs: 500,
};

interface Contender {
  readonly name: BrokerName;
  readonly server: RunningServer;
  readonly client: BrokerProcess;
}

/**
 * Cells of one round: each broker runs each of its cells once, on queues of the round, in an order
 * that rotates.
 */
class Round {
  readonly #scale: Scale;
  readonly #contenders: readonly Contender[];
  #queues = 0;

  constructor(scale: Scale, contenders: readonly Contender[]) {
    this.#scale = scale;
    this.#contenders = contenders;
  }

  async run(cells: readonly QueueCell[], round: number): Promise<void> {
    let turn = round;
    for (const cell of cells) {
      turn++;
      const able = this.#contenders.filter(({ name }) => cell.brokers.includes(name));
      for (let i = 0; i < able.length; i++) {
        const contender = able[(i + turn) % able.length];
        if (contender !== undefined) await this.#runCell(cell, contender);
      }
    }
  }

  async #runCell(cell: QueueCell, contender: Contender): Promise<void> {
    // The first short run warms up the compiler; the second says how many tasks fill the time.
    const { calibrationTasks: few, warmUpSeconds, cellSeconds } = this.#scale;
    const cold = await this.#measure(cell, contender, few);
    const warmUp = Math.max(few, Math.round(cold.perSecond * warmUpSeconds));
    const warm = await this.#measure(cell, contender, warmUp);
    const count = Math.max(few, Math.round(warm.perSecond * cellSeconds));
    let quietest: Run | undefined;
    for (let attempt = 0; attempt <= this.#scale.repeats; attempt++) {
      const run = await this.#measure(cell, contender, count);
      if (quietest === undefined || run.cpu.other < quietest.cpu.other) quietest = run;
      const rate = `${Math.round(run.perSecond)}/s`.padStart(10);
      const noise = `cpu server ${run.cpu.server} client ${run.cpu.client} other ${run.cpu.other} %`;
      say(`${cell.name.padEnd(28)} ${contender.name.padEnd(10)} ${rate}  ${noise}`);
      if (run.cpu.other <= QUIET_PERCENT) break;
    }
    if (quietest !== undefined) (cell.samples[contender.name] ??= []).push(quietest);
  }

  async #measure(cell: QueueCell, { server, client }: Contender, count: number): Promise<Run> {
    const queue = `bench${this.#queues++}`;
    await client.ask({ kind: "make", queue });
    if (cell.drains) await client.ask({ kind: "bulk", queue, count, bytes: PAYLOAD_BYTES });
    const watch = new CpuWatch(server.pid, client.pid);
    const ms = await client.ask(cell.job(queue, count));
    return { perSecond: (count / ms) * 1_000, cpu: watch.read() };
  }
}

/** Adds to the samples of `cells`. */
export async function runCells(
  arena: Arena,
  scale: Scale,
  brokers: readonly BrokerName[],
  cells: readonly QueueCell[],
): Promise<void> {
  for (let round = 0; round < scale.rounds; round++) {
    say(`round ${round + 1} of ${scale.rounds}`);
    const contenders: Contender[] = [];
    try {
      for (const name of brokers) {
        const server = await arena.start(name);
        const client = await BrokerProcess.start(name);
        contenders.push({ name, server, client });
        await client.ask({ kind: "connect", server });
      }
      await new Round(scale, contenders).run(cells, round);
    } finally {
      for (const { client, server } of contenders) {
        await client.close();
        await arena.remove(server);
      }
    }
  }
}

async function runAll(
  arena: Arena,
  scale: Scale,
  options: { brokers: readonly BrokerName[]; parts: readonly Part[] },
): Promise<QueueResults> {
  const { brokers, parts } = options;
  const cells = parts.includes("cells") ? queueCells() : [];
  await runCells(arena, scale, brokers, cells);
  const memory: QueueMemoryResult[] = [];
  if (parts.includes("memory")) {
    for (const name of MEMORY_BROKERS) {
      if (!brokers.includes(name)) continue;
      say(`${name} with ${scale.memoryTasks} waiting tasks`);
      const { memoryTasks: tasks, settleMs } = scale;
      memory.push(
        await measureMemory(name, arena, { tasks, bytes: MEMORY_TARGET.bytes, settleMs }),
      );
    }
  }
  return { cells, memory };
}

function say(line: string): void {
  process.stderr.write(`${line}\n`);
}

function partsOf(list: string | undefined): Part[] {
  if (list === undefined) return [...PARTS];
  return list.split(",").map((word) => {
    const part = PARTS.find((one) => one === word.trim());
    if (part === undefined) throw new Error(`no part "${word}"; known are ${PARTS.join(", ")}`);
    return part;
  });
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      servers: { type: "string" },
      parts: { type: "string" },
      rounds: { type: "string" },
      quick: { type: "boolean", default: false },
      dir: { type: "string" },
      truba: { type: "string" },
    },
  });
  const scale = { ...(values.quick ? QUICK : FULL) };
  if (values.rounds !== undefined) scale.rounds = Number(values.rounds);
  if (!Number.isInteger(scale.rounds) || scale.rounds < 1)
    throw new Error(`--rounds must be 1 or more, not "${values.rounds}"`);
  const parts = partsOf(values.parts);
  const brokers = chooseServers(values.servers, BROKERS, say);
  const arena = new Arena(
    values.dir,
    values.truba === undefined ? {} : { truba: resolve(values.truba) },
  );
  try {
    const machine = describeMachine(arena.directory);
    process.stdout.write(`${machineReport(machine)}\n\n`);
    const results = await runAll(arena, scale, { brokers, parts });
    const { cells, memory } = results;
    if (cells.length > 0)
      process.stdout.write(`${throughputReport(cells, brokers, QUEUE_PAIRS)}\n\n`);
    if (memory.length > 0) process.stdout.write(`${memoryReport(memory)}\n\n`);
    const judged = findings(results, QUEUE_TARGETS);
    process.stdout.write(`${findingsReport(judged)}\n`);
    if (values.quick) process.stdout.write("--quick: these figures prove nothing\n");
  } finally {
    await arena.close();
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await main();
