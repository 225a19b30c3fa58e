/**
 * Backup and restore of 200 MB and of 2 GB, as commands against a server. While 64 clients
 * overwrite records, it compares the write rate and the server's peak memory with and without a
 * backup. The time of a backup is compared with that of copying and syncing its file.
 *
 *     node --import tsx bench/backup.ts [--rounds 5] [--megabytes 2000] [--bytes 1000] [--dir DIR]
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { residentBytes } from "../test/support/processes/process-usage.ts";
import { command } from "./harness/command.ts";
import { copyAndSync } from "./harness/large-values.ts";
import { setAll } from "./harness/load.ts";
import { spread } from "./harness/measure.ts";
import { RespClient } from "./harness/resp-client.ts";
import { Arena, type RunningServer } from "./harness/servers.ts";
import { markdownTable } from "./harness/table.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    megabytes: { type: "string", default: "2000" },
    bytes: { type: "string", default: "1000" },
    dir: { type: "string" },
  },
});
const valueBytes = Number(values.bytes);
const clientsCount = 64;
const mebibyte = 1_048_576;
const value = "v".repeat(valueBytes);
const keyOf = (index: number): string => `key:${index}`;

interface Filled {
  readonly server: RunningServer;
  readonly count: number;
}

/** The write rate and the server's peak memory while `work` runs. */
async function underLoad<T>({ server, count }: Filled, work: () => Promise<T>) {
  const load = { isOver: false, writes: 0, peakBytes: 0 };
  const writers = Array.from({ length: clientsCount }, async () => {
    const client = await RespClient.connect(server.port);
    for (; !load.isOver; load.writes++) {
      const reply = await client.ask("SET", keyOf(Math.floor(Math.random() * count)), value);
      if (reply !== "OK") throw new Error(`SET was answered ${String(reply)}`);
    }
    client.close();
  });
  const timer = setInterval(() => {
    load.peakBytes = Math.max(load.peakBytes, residentBytes(server.pid).now);
  }, 20);
  const start = performance.now();
  const result = await work();
  const rate = load.writes / ((performance.now() - start) / 1_000);
  clearInterval(timer);
  load.isOver = true;
  await Promise.all(writers);
  return { result, rate, peakBytes: load.peakBytes };
}

async function measure(arena: Arena, filled: Filled) {
  const { server } = filled;
  const [file, data] = [join(arena.directory, "backup"), join(arena.directory, "restored")];
  const backUp = () => command(server, "backup", file, "--address", `127.0.0.1:${server.port}`);
  const beside = await underLoad(filled, backUp);
  // Run for the same duration, so that both sides include the node's own checkpoints and merges.
  const alone = await underLoad(filled, () => sleep(1_000 * beside.result.seconds));
  rmSync(file);
  const backup = await backUp();
  const copySeconds = await copyAndSync(file);
  const restore = await command(server, "restore", file, "--data", data);
  for (const path of [file, data]) rmSync(path, { recursive: true });
  return {
    "writes alone, per s": alone.rate,
    "writes beside a backup, ratio": beside.rate / alone.rate,
    "added peak memory of the server, MiB": (beside.peakBytes - alone.peakBytes) / mebibyte,
    "peak memory of the command, MiB": beside.result.peakBytes / mebibyte,
    "backup under load, s": beside.result.seconds,
    "backup, s": backup.seconds,
    "copy and sync, s": copySeconds,
    "backup / copy and sync": backup.seconds / copySeconds,
    "restore, s": restore.seconds,
    "peak memory of the restore, MiB": restore.peakBytes / mebibyte,
  };
}

function spreadText(figures: readonly number[]): string {
  const { median, min, max } = spread(figures);
  const [middle, low, high] = [median, min, max].map((figure) => Number(figure.toPrecision(3)));
  return `${middle} (${low} to ${high})`;
}

const sizes = [Number(values.megabytes) / 10, Number(values.megabytes)] as const;
const arena = new Arena(values.dir);
try {
  const fill = async (megabytes: number): Promise<Filled> => {
    const server = await arena.start("truba");
    const count = Math.round((megabytes * 1e6) / valueBytes);
    await setAll(server.port, { count, key: keyOf, value: () => value });
    await underLoad({ server, count }, () => sleep(5_000));
    return { server, count };
  };
  const [small, large] = [await fill(sizes[0]), await fill(sizes[1])];
  const rounds = [];
  for (let round = 0; round < Number(values.rounds); round++) {
    rounds.push({ small: await measure(arena, small), large: await measure(arena, large) });
    console.error(JSON.stringify(rounds.at(-1)));
  }
  const table = [["Median (lowest to highest)", ...sizes.map((size) => `${size} MB`), "Ratio"]];
  for (const name of Object.keys(rounds[0]?.small ?? {}) as (keyof (typeof rounds)[0]["small"])[]) {
    const columns = [
      rounds.map((round) => round.small[name]),
      rounds.map((round) => round.large[name]),
    ];
    const ratios = rounds.map((round) => round.large[name] / round.small[name]);
    table.push([name, ...columns.map(spreadText), name.endsWith(", s") ? spreadText(ratios) : ""]);
  }
  console.log(markdownTable(table));
  console.log(
    "Targets: at most 128 MiB added, a write ratio of 0.5, 3 × the copy, ratios of time up to 12.",
  );
} finally {
  await arena.close();
}
