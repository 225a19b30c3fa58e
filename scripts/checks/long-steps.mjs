/** The steps of `npm run test:long` and `npm run test:release`, as data. */
import { hasLongRound, testFiles } from "./test-files.mjs";

/**
 * @typedef {object} Round A script with real processes.
 * @property {string} command After `node`. `#` stands for the size, `@` for the seed.
 * @property {readonly [usual: number, full: number]} [size]
 * @property {RegExp} [progress] Selects output lines that are printed at once.
 * @property {boolean} [isAlone] It limits a pause or keeps a pace, so nothing runs beside it.
 */

/**
 * @typedef {object} Suites Test files, run in another way than by `npm test`.
 * @property {readonly string[]} files
 * @property {string} variables `#` stands for the size, `@` for the seed.
 * @property {readonly [usual: number, full: number]} [size]
 */

/**
 * @typedef {object} Simulation
 * @property {string} flags
 * @property {readonly [minutes: number, fullSeeds: number]} size
 * @property {boolean} [isOfOneNode] Runs `simulate:crash` instead of `simulate`.
 */

/**
 * @typedef {object} Steps The longest of each kind come first, so that the lanes end together.
 * @property {string} title
 * @property {number} minutes The time limit of the whole.
 * @property {Readonly<Record<string, Round>>} rounds
 * @property {Readonly<Record<string, Suites>>} suites
 * @property {Readonly<Record<string, Simulation>>} simulations
 */

/** @type {Steps} */
export const longRound = {
  title: "Long round",
  minutes: 60,
  rounds: {
    "cluster-kills": {
      command: "test/long/cluster/main.ts --faults kill --rounds # --seed @",
      size: [6, 20],
      isAlone: true,
    },
    postgres: { command: "test/long/postgres/main.ts --rounds #", size: [2, 20], isAlone: true },
    deploys: {
      command: "test/long/deploys/main.ts --count 200 --seconds #",
      size: [1, 20],
      isAlone: true,
    },
    soak: {
      command: "test/long/soak/main.ts --scenarios once --segment-bytes 16MiB --minutes # --seed @",
      size: [3, 10],
      isAlone: true,
    },
    upgrade: { command: "test/long/upgrade/main.ts" },
    outage: { command: "test/long/outage/main.ts --only memory.cluster" },
    ledger: {
      command: "scripts/bundled.mjs test/long/ledger/main.ts --programs # --seed @",
      size: [2_000, 20_000],
    },
    archive: { command: "test/long/archive/main.ts --kills # --seed @", size: [10, 40] },
    ownership: { command: "test/long/ownership/main.ts --rounds # --seed @", size: [60, 300] },
    crash: { command: "test/long/crash/main.ts --rounds # --seed @", size: [10, 200] },
    "crash-values": {
      command: "test/long/crash/main.ts --values --rounds # --seed @",
      size: [6, 50],
    },
    "cluster-stalls": {
      command: "test/long/cluster/main.ts --faults pause,full --rounds # --seed @",
      size: [6, 20],
    },
    "cluster-cuts": {
      command: "test/long/cluster/main.ts --faults cut-from,cut-to --rounds # --seed @",
      size: [6, 20],
    },
    workflows: { command: "test/long/workflows/main.ts --runs # --seed @", size: [500, 10_000] },
    "workflows-spread": {
      command: "test/long/workflows/main.ts --runs # --seed @ --spread",
      size: [500, 10_000],
    },
    "workflows-postgres": {
      command: "test/long/workflows/main.ts --runs # --seed @ --postgres",
      size: [500, 10_000],
    },
    payroll: { command: "test/long/workflows/main.ts --payroll 10000" },
    transactions: {
      command: "test/long/transactions/main.ts --transactions #000 --rounds # --seed @",
      size: [1, 10],
    },
  },
  suites: {
    planner: {
      files: testFiles(["roster/planner."]),
      variables: "SEED=@ SEEDS=#",
      size: [1_000, 20_000],
    },
    "random-workflows": {
      files: testFiles(["client/workflows/random/random."]),
      variables: "SEED=@ SEEDS=#",
      size: [10, 500],
    },
    "random-bullmq": {
      files: testFiles(["processes/bullmq/random."]),
      variables: "SEED=@ SEEDS=#",
      size: [60, 1_000],
    },
  },
  // They take 20 minutes on two lanes.
  simulations: {
    simulate: { flags: "", size: [5, 1_000] },
    placement: { flags: "--placement", size: [5, 1_000] },
    members: { flags: "--members", size: [3, 1_000] },
    database: { flags: "--database", size: [3, 1_000] },
    lifecycle: { flags: "--lifecycle", size: [3, 300] },
    "simulate-outage": { flags: "--outage", size: [3, 200] },
    "simulate-workflows": { flags: "--workflows", size: [3, 200] },
    "simulate-deaths": { flags: "--deaths", size: [3, 300] },
    transfers: { flags: "--transfers", size: [2, 1_000] },
    damage: { flags: "--damage", size: [2, 1_000] },
    "simulate-attempts": { flags: "--attempts", size: [2, 300] },
    "simulate-handlers": { flags: "--handlers", size: [2, 300] },
    "simulate-archive": { flags: "--archive", size: [2, 1_000] },
    power: { flags: "", size: [2, 3_000], isOfOneNode: true },
  },
};

const surfaces = testFiles(["test/server/", "test/client/", "test/cli/repl/", "test/delivery/"]);

/** @type {Steps} */
export const releaseRound = {
  title: "Release round",
  minutes: 180,
  rounds: {
    mutants: { command: "scripts/mutants.ts --jobs 1", progress: /^\S+ +\d+ s {2}/ },
    outages: { command: "test/long/outage/main.ts" },
    "workflow-days": { command: "test/long/workflows/days.ts" },
    platforms: { command: "test/long/platforms/main.ts" },
    // It runs `npm test`, which fills all cores by itself.
    "postgres-newest": { command: "test/long/postgres/newest-main.ts", isAlone: true },
    examples: { command: "test/long/applications/main.ts --only example" },
    runtimes: { command: "test/long/applications/main.ts --only runtime" },
    tools: { command: "test/long/applications/main.ts --only tool" },
    orms: { command: "test/long/applications/main.ts --only orm" },
    watchers: { command: "test/long/applications/main.ts --only watcher" },
    pm2: { command: "test/long/handover/main.ts" },
    raft: { command: "test/raft-scenarios/main.ts" },
  },
  suites: {
    suites: { files: testFiles().filter(hasLongRound), variables: "TEST_ROUND=long" },
    gateway: { files: surfaces, variables: "TRUBA_TEST_GATEWAY=1" },
    "values-on-disk": { files: surfaces, variables: "TRUBA_TEST_VALUES=1,0" },
    whole: {
      files: testFiles([
        "node/crash-points",
        "documents-crash",
        "wal/retire-random",
        "simulator/cluster.",
      ]),
      variables: "TEST_ROUND=long TRUBA_TEST_WHOLE=1",
    },
  },
  simulations: {},
};

/** The lines of a round's or a simulation's output that belong in the report. */
export const noteworthy =
  /^(All held|Unavailable|On postgres |(again|skipped|violation|failed): )|^\d+ (rounds|tasks|seeds|mutants|files)(?!, seed)[ ,].{8}|: All held|NOT CAUGHT|^recorded in|published scenarios: /;
