/**
 * How long a server leaves others waiting. One connection sends PING every millisecond and notes
 * when each answer comes. First the server is idle; then another process overwrites a million
 * records, which forces checkpoints. A PING needs no disk, so its answer is late only if the event
 * loop was held.
 *
 * The PINGs do not wait for each other, so a stall counts once for each delayed PING. On few cores
 * the prober is late too, so its own timer's delay is reported beside them. The result is an upper
 * bound. A server may also report its own measure: see `ownFields`.
 *
 *     node --import tsx bench/event-loop.ts [--servers truba] [--quick] [--seconds N] [--dir DIR] [--json FILE]
 */

import { writeFileSync } from "node:fs";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

import { setAll } from "./load.ts";
import { CpuWatch, describeMachine, percentile } from "./measure.ts";
import type { CpuUse } from "./measure.ts";
import { benchmarkKey, benchmarkValue, runLoad } from "./redis.ts";
import { command, RespClient } from "./resp-client.ts";
import { Arena, chooseServers, STORES } from "./servers.ts";
import type { RunningServer, ServerName } from "./servers.ts";
import { machineReport, markdownTable } from "./table.ts";

const ROWS = 1_000_000;
const QUICK_ROWS = 100_000;
const VALUE_BYTES = 128;
const SECONDS = 20;
const QUICK_SECONDS = 3;
const SETTLE_MS = 2_000;
const LAST_ANSWERS_TIMEOUT_MS = 10_000;
const TARGET_MS = 20;
const PING = command("PING");

/** Milliseconds. */
export interface Delays {
  readonly count: number;
  readonly p50: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
}

export interface Phase {
  readonly server: ServerName;
  readonly load: "idle" | "overwriting";
  readonly ping: Delays;
  /** The most that the prober's own event loop was late, in milliseconds. */
  readonly proberMax: number;
  readonly writesPerSecond: number;
  readonly cpu: CpuUse;
  /** The server's own figures after the phase, if any. */
  readonly own: Readonly<Record<string, number>>;
  /** Checkpoints that ended during the phase; undefined if the server does not say. */
  readonly checkpoints: number | undefined;
}

/** Orders the delays and reads the percentiles. Throws a RangeError if there is none. */
export function delaysOf(milliseconds: readonly number[]): Delays {
  const sorted = Float64Array.from(milliseconds).sort();
  return {
    count: sorted.length,
    p50: percentile(sorted, 0.5),
    p99: percentile(sorted, 0.99),
    p999: percentile(sorted, 0.999),
    max: percentile(sorted, 1),
  };
}

/**
 * The server's own figures from INFO, or none. `event_loop_delay_…` excludes the prober's lateness.
 * `checkpoints_completed` shows whether a short delay proves anything about checkpoints.
 */
export function ownFields(info: unknown): Record<string, number> {
  const fields: Record<string, number> = {};
  if (typeof info !== "string") return fields;
  for (const match of info.matchAll(
    /^(?:truba_)?(event_loop_delay_\w+|checkpoints_completed):([\d.]+)\r?$/gm,
  )) {
    if (match[1] !== undefined) fields[match[1]] = Number(match[2]);
  }
  return fields;
}

/** Sends PING every millisecond until stopped, on a connection of its own. */
class Prober {
  readonly #client: RespClient;
  readonly #delays: number[] = [];
  /** When the PINGs that have no answer yet were sent, oldest first from `#answered` on. */
  readonly #sent: number[] = [];
  #answered = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(client: RespClient) {
    this.#client = client;
    client.onReply = (reply) => {
      if (reply !== "PONG") throw new Error(`PING was answered ${String(reply)}`);
      const sent = this.#sent[this.#answered++];
      if (sent !== undefined) this.#delays.push(performance.now() - sent);
    };
  }

  start(): void {
    this.#timer = setInterval(() => {
      this.#sent.push(performance.now());
      this.#client.send(PING);
    }, 1);
  }

  /**
   * Waits for the answers still due. Throws if they do not come: a PING without an answer is no
   * sample to drop.
   */
  async stop(): Promise<Delays> {
    clearInterval(this.#timer);
    const deadline = performance.now() + LAST_ANSWERS_TIMEOUT_MS;
    while (this.#answered < this.#sent.length) {
      if (performance.now() > deadline)
        throw new Error(`${this.#sent.length - this.#answered} PINGs got no answer`);
      await sleep(1);
    }
    this.#client.onReply = undefined;
    return delaysOf(this.#delays);
  }
}

/** Probes while `work` runs; `work` resolves to the writes it made per second. */
async function probe(
  server: RunningServer,
  load: Phase["load"],
  work: () => Promise<number>,
): Promise<Phase> {
  const client = await RespClient.connect(server.port);
  const before = ownFields(await client.ask("INFO"))["checkpoints_completed"];
  const prober = new Prober(client);
  const lateness = monitorEventLoopDelay({ resolution: 1 });
  const watch = new CpuWatch(server.pid);
  lateness.enable();
  prober.start();
  const writesPerSecond = await work();
  const ping = await prober.stop();
  lateness.disable();
  const cpu = watch.read();
  const own = ownFields(await client.ask("INFO"));
  client.close();
  const after = own["checkpoints_completed"];
  const checkpoints = before === undefined || after === undefined ? undefined : after - before;
  const proberMax = lateness.max / 1e6;
  return { server: server.name, load, ping, proberMax, writesPerSecond, cpu, own, checkpoints };
}

async function measure(
  name: ServerName,
  rows: number,
  seconds: number,
  arena: Arena,
): Promise<Phase[]> {
  const server = await arena.start(name);
  const value = benchmarkValue(VALUE_BYTES);
  await setAll(server.port, { count: rows, key: benchmarkKey, value: () => value });
  await sleep(SETTLE_MS);
  const idle = await probe(server, "idle", async () => {
    await sleep(seconds * 1000);
    return 0;
  });
  // Pipelined, and no more connections than a turn takes without effort: the turns themselves must
  // stay short.
  const load = { command: "SET", valueBytes: VALUE_BYTES, connections: 4, pipeline: 16 } as const;
  const { perSecond } = await runLoad(server.port, load, 50_000, rows);
  const busy = await probe(server, "overwriting", async () => {
    return (await runLoad(server.port, load, Math.ceil(perSecond * seconds), rows)).perSecond;
  });
  await arena.remove(server);
  return [idle, busy];
}

const ms = (value: number): string => value.toFixed(2);

function report(phases: readonly Phase[]): string {
  const heading =
    "server,load,PINGs,p50 ms,p99 ms,p99.9 ms,max ms,prober late max ms,writes/s,cpu server/client/other";
  return markdownTable([
    heading.split(","),
    ...phases.map(({ server, load, ping, proberMax, writesPerSecond, cpu }) => [
      server,
      load,
      String(ping.count),
      ms(ping.p50),
      ms(ping.p99),
      ms(ping.p999),
      ms(ping.max),
      ms(proberMax),
      String(Math.round(writesPerSecond)),
      `${cpu.server}/${cpu.client}/${cpu.other} %`,
    ]),
  ]);
}

/**
 * The target, for Truba under load. A long wait misses it; a short one meets it only if a
 * checkpoint is known to have run meanwhile.
 */
export function verdicts(phases: readonly Phase[]): string[] {
  const lines: string[] = [];
  for (const { server, load, ping, own, checkpoints } of phases) {
    for (const [field, value] of Object.entries(own))
      lines.push(`${server}, ${load}: ${field} ${value}`);
    if (server !== "truba" || load !== "overwriting") continue;
    const text = `longest wait ${ping.max.toFixed(2)} ms, target <= ${TARGET_MS} ms`;
    if (ping.max > TARGET_MS) {
      lines.push(
        `missed: ${text} (from outside; compare the prober's own lateness and the server's histogram)`,
      );
    } else if (checkpoints === undefined) {
      lines.push(`unproven: ${text}; INFO shows no checkpoints_completed, so none may have run`);
    } else if (checkpoints === 0) {
      lines.push(`unproven: ${text}; no checkpoint ran, try more --seconds`);
    } else {
      lines.push(`met: ${text}, ${checkpoints} checkpoints`);
    }
  }
  return lines;
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      servers: { type: "string" },
      quick: { type: "boolean", default: false },
      seconds: { type: "string" },
      dir: { type: "string" },
      json: { type: "string" },
    },
  });
  const servers = chooseServers(values.servers, STORES, (line) =>
    process.stderr.write(`${line}\n`),
  );
  const rows = values.quick ? QUICK_ROWS : ROWS;
  const seconds = Number(values.seconds ?? (values.quick ? QUICK_SECONDS : SECONDS));
  if (!(seconds > 0)) throw new Error(`--seconds must be above 0, not "${values.seconds}"`);
  const arena = new Arena(values.dir);
  try {
    const machine = describeMachine(arena.directory);
    process.stdout.write(`${machineReport(machine)}\n${rows} rows, ${seconds} s per phase\n\n`);
    const phases: Phase[] = [];
    for (const name of servers) {
      process.stderr.write(`${name}\n`);
      phases.push(...(await measure(name, rows, seconds, arena)));
    }
    const judged = verdicts(phases);
    process.stdout.write(`${report(phases)}\n\n${judged.join("\n")}\n`);
    if (values.json !== undefined) {
      writeFileSync(
        values.json,
        `${JSON.stringify({ version: 1, machine, rows, seconds, phases, judged }, null, 2)}\n`,
      );
    }
  } finally {
    await arena.close();
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await main();
