/**
 * What Truba costs the application that embeds it. README.md has the method.
 *
 *     node bench/host.ts [--against CHECKOUT] [--rounds 5] [--quick]
 *         [--only bare,steady,slow,lone,stall,open,takeover,idle,cold,load,server-idle,server-stall]
 */
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { builtLibrary, libraryBeside, main } from "../test/support/build.ts";
import { PostgresServer } from "../test/support/postgres/postgres-server.ts";
import { chosen, positive } from "./harness/flags.ts";
import type { HostCalls, HostSetup } from "./harness/host/host-process.ts";
import { loadingCosts, StandaloneServer } from "./harness/host/process-costs.ts";
import { treeSeconds } from "./harness/measure.ts";
import { MeasuredProcess } from "./harness/measured-process.ts";
import { progress, report } from "./harness/report.ts";
import { inTurns, inWarmTurns } from "./harness/rounds.ts";
import { Arena, otherBuild } from "./harness/servers.ts";
import { shimEnvironment } from "./harness/sync-shim.ts";
import { type Figures, figureRows, grouped } from "./harness/table.ts";

type Host = MeasuredProcess<HostCalls>;

const { values: flags } = parseArgs({
  options: {
    against: { type: "string" },
    only: { type: "string" },
    rounds: { type: "string" },
    quick: { type: "boolean", default: false },
  },
});
const rounds = positive("rounds", flags.rounds ?? (flags.quick ? "1" : "5"));
const { warmSeconds, turnSeconds, stallSeconds, idleSeconds, tasksCount, scale } = flags.quick
  ? {
      warmSeconds: 1,
      turnSeconds: 1,
      stallSeconds: 1,
      idleSeconds: 1,
      tasksCount: 20_000,
      scale: 0.1,
    }
  : {
      warmSeconds: 20,
      turnSeconds: 3,
      stallSeconds: 4,
      idleSeconds: 10,
      tasksCount: 400_000,
      scale: 1,
    };
const programs = flags.against === undefined ? [main] : [main, otherBuild(flags.against)];
const libraries = programs.map(libraryBeside);

const steady = (host: Host) => host.call("steady", turnSeconds);
const lone = (host: Host) => host.call("lone", 20);
/** Each part has loads by their title. A load returns the rounds of each build. */
const parts = {
  bare: { "without a database": bare },
  steady: { "500 jobs a second": () => onWarmHosts(0, steady) },
  slow: { "500 jobs a second, syncs of 2 ms": () => onWarmHosts(2, steady) },
  lone: { "a lone job, syncs of 2 ms": () => onWarmHosts(2, lone) },
  stall: { [`a sync of ${stallSeconds} s`]: stalls },
  open: { [`opening ${grouped(tasksCount)} tasks`]: openings },
  takeover: bySize("a takeover", [10, 200], takeovers),
  idle: { "idle on PostgreSQL": idleInstances },
  cold: bySize("a cold start on PostgreSQL", [10, 100], coldStarts),
  load: { "loading the library": loadings },
  "server-idle": { "an idle server": idleServers },
  "server-stall": { [`a standalone server, syncs of ${stallSeconds} s`]: serverStalls },
};
const names = chosen("only", flags.only, parts);
const arena = new Arena();

function bySize(
  title: string,
  sizes: number[],
  measure: (megabytes: number) => Promise<Figures[][]>,
) {
  const scaled = sizes.map((megabytes) => megabytes * scale);
  return Object.fromEntries(
    scaled.map((size) => [`${title} with ${size} MB`, () => measure(size)]),
  );
}

function freshSetup(library: string): HostSetup {
  return { library, data: mkdtempSync(join(arena.directory, "data-")) };
}

function startHost(setup: HostSetup): Promise<Host> {
  return MeasuredProcess.start({
    source: new URL("harness/host/host-process.ts", import.meta.url),
    directory: arena.directory,
    environment: shimEnvironment(arena.directory),
    argument: setup,
  });
}

/** Measures in a new process, and removes its data afterwards. */
async function onNewHost(setup: HostSetup, measure: (host: Host) => Promise<Figures>) {
  try {
    await using host = await startHost(setup);
    return await measure(host);
  } finally {
    rmSync(setup.data, { recursive: true });
  }
}

/** The load generator alone, which is the same for both builds. */
async function bare(): Promise<Figures[][]> {
  const figures = Object.entries(await onNewHost(freshSetup(builtLibrary), steady));
  return [[Object.fromEntries(figures.filter(([name]) => /main thread|RSS/.test(name)))]];
}

async function onWarmHosts(syncMs: number, measure: (host: Host) => Promise<Figures>) {
  const hosts: Host[] = [];
  try {
    for (const library of libraries) hosts.push(await startHost(freshSetup(library)));
    for (const host of hosts) {
      await host.call("work", syncMs);
      await host.call("steady", warmSeconds);
    }
    return await inTurns(hosts, rounds, measure);
  } finally {
    for (const host of hosts) await host[Symbol.asyncDispose]();
  }
}

/** Each stall has a new process, because a build may adapt to a disk that has stalled before. */
function stalls(): Promise<Figures[][]> {
  return inTurns(libraries, rounds, (library) =>
    onNewHost(freshSetup(library), async (host) => {
      await host.call("work", 0);
      await steady(host);
      return host.call("stall", stallSeconds);
    }),
  );
}

/** Each round opens a copy, so that no round benefits from a checkpoint of the previous one. */
async function openings(): Promise<Figures[][]> {
  const originals = libraries.map(freshSetup);
  for (const original of originals) {
    await using host = await startHost(original);
    await host.call("fill", tasksCount, 200, "close");
  }
  return inTurns(originals, rounds, ({ library, data }) => {
    const copy = freshSetup(library);
    cpSync(data, copy.data, { recursive: true });
    return onNewHost(copy, (host) => host.call("reopen", tasksCount));
  });
}

/** The owner is killed beside three processes, none of which has run a node before. */
function takeovers(megabytes: number): Promise<Figures[][]> {
  return inTurns(libraries, rounds, (library) => {
    const setup = freshSetup(library);
    return onNewHost(setup, async (owner) => {
      await owner.call("fill", 1_000 * megabytes, 1_000, "stay");
      await using first = await startHost(setup);
      await using second = await startHost(setup);
      await using third = await startHost(setup);
      const others = [first, second, third];
      for (const host of others) await host.call("share");
      const pauses = Promise.all(others.map((host) => host.call("longestPushMs", 1.5)));
      await sleep(300);
      await owner[Symbol.asyncDispose]();
      return { "pause after a kill [ms]": Math.max(...(await pauses)) };
    });
  });
}

/** Each build has a database of its own, whose CPU time and WAL are all due to the instance. */
async function idleInstances(): Promise<Figures[][]> {
  const builds: Figures[][] = [];
  for (const library of libraries) {
    await using database = await PostgresServer.create();
    await using host = await startHost(freshSetup(library));
    await host.call("openLog", database.url);
    const walBytes = async () =>
      Number(await database.sql("SELECT pg_current_wal_insert_lsn() - '0/0'"));
    const measured = await inWarmTurns([host], rounds, async () => {
      const before = { wal: await walBytes(), seconds: treeSeconds(database.pid) };
      return {
        ...(await host.call("idle", idleSeconds)),
        "CPU of the database [%]":
          (100 * (treeSeconds(database.pid) - before.seconds)) / idleSeconds,
        "WAL of the database [bytes/s]": ((await walBytes()) - before.wal) / idleSeconds,
      };
    });
    builds.push(...measured);
  }
  return builds;
}

/** The first start is discarded, because it may store a checkpoint that was still due. */
async function coldStarts(megabytes: number): Promise<Figures[][]> {
  await using database = await PostgresServer.create();
  const builds = libraries.map((library, at) => ({ library, schema: `build_${at}` }));
  for (const { library, schema } of builds) {
    await using host = await startHost(freshSetup(library));
    await host.call("fillLog", database.url, schema, megabytes);
  }
  return await inWarmTurns(builds, rounds, ({ library, schema }) =>
    onNewHost(freshSetup(library), (host) => host.call("coldStart", database.url, schema)),
  );
}

function loadings(): Promise<Figures[][]> {
  return inWarmTurns(libraries, 3 * rounds, async (library) =>
    loadingCosts(library, freshSetup(library).data),
  );
}

/** The servers of both builds are measured at once, since a count does not depend on the load. */
function idleServers(): Promise<Figures[][]> {
  return Promise.all(
    programs.map(async (program) => {
      using server = await StandaloneServer.start(arena, program);
      return (await inWarmTurns([server], rounds, () => server.idle(idleSeconds / 2))).flat();
    }),
  );
}

function serverStalls(): Promise<Figures[][]> {
  return inTurns(programs, rounds, async (program) => {
    using server = await StandaloneServer.start(arena, program);
    return await server.stalls(1_000 * stallSeconds, 2_000 * scale);
  });
}

try {
  const table = [
    ["Figure", "Truba", ...(libraries.length > 1 ? ["The other build", "Ratio"] : [])],
  ];
  for (const [title, measure] of names.flatMap((name) => Object.entries(parts[name]))) {
    progress(title);
    table.push(...figureRows(title, await measure()));
  }
  report({ rounds, tables: [table] });
} finally {
  await arena.close();
}
