/** The steps of `npm run test:long`, as data. */
import { hasLongRound, testFiles } from "./test-files.mjs";

/**
 * @typedef {object} Round A script with real processes.
 * @property {string} command After `node --import tsx`. `#` stands for the size, `@` for the seed.
 * @property {readonly [usual: number, full: number]} [size]
 * @property {RegExp} [progress] Selects output lines that are printed at once.
 * @property {boolean} [isAlone] It limits a pause or keeps a pace, so nothing runs beside it.
 * @property {boolean} [isOptional] It runs only when `--only` names it.
 */

/**
 * The long rounds start early, so that the lanes end together.
 * @type {Readonly<Record<string, Round>>}
 */
export const rounds = {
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
  mutants: { command: "scripts/mutants.ts --jobs 1", progress: /^\S+ +\d+ s {2}/ },
  raft: { command: "test/raft-scenarios/main.ts" },
  upgrade: { command: "test/long/upgrade/main.ts" },
  outage: { command: "test/long/outage/main.ts" },
  archive: { command: "test/long/archive/main.ts --kills # --seed @", size: [10, 40] },
  deaths: { command: "test/long/deaths/main.ts --kills # --seed @", size: [30, 100] },
  scale: { command: "test/long/scale/main.ts --rounds #", size: [1, 5] },
  examples: { command: "test/long/applications/main.ts --only example" },
  runtimes: { command: "test/long/applications/main.ts --only runtime" },
  takeovers: { command: "test/long/takeovers/main.ts --rounds #", size: [30, 100] },
  ownership: { command: "test/long/ownership/main.ts --rounds # --seed @", size: [60, 300] },
  tools: { command: "test/long/applications/main.ts --only tool" },
  orms: { command: "test/long/applications/main.ts --only orm" },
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
  handlers: { command: "test/long/handlers/main.ts --rounds #", size: [1, 10] },
  attempts: { command: "test/long/attempts/main.ts --tasks #", size: [1_000, 10_000] },
  workflows: { command: "test/long/workflows/main.ts --runs # --seed @", size: [500, 10_000] },
  payroll: { command: "test/long/workflows/main.ts --payroll #", size: [10_000, 10_000] },
  "workflows-spread": {
    command: "test/long/workflows/main.ts --runs # --seed @ --spread",
    size: [500, 10_000],
  },
  "workflows-postgres": {
    command: "test/long/workflows/main.ts --runs # --seed @ --postgres",
    size: [500, 10_000],
  },
  "workflow-days": { command: "test/long/workflows/days.ts", isOptional: true },
  ledger: { command: "test/long/ledger/main.ts --programs # --seed @", size: [2_000, 20_000] },
  signals: { command: "test/long/workflows/main.ts --signals # --seed @", size: [20, 60] },
  "signals-spread": {
    command: "test/long/workflows/main.ts --signals # --seed @ --spread",
    size: [20, 60],
  },
  "signals-postgres": {
    command: "test/long/workflows/main.ts --signals # --seed @ --postgres",
    size: [20, 60],
  },
  questions: { command: "test/long/workflows/main.ts --questions #", size: [3, 20] },
  "questions-cluster": {
    command: "test/long/workflows/main.ts --questions # --cluster",
    size: [3, 20],
  },
  "questions-spread": {
    command: "test/long/workflows/main.ts --questions # --spread",
    size: [3, 20],
  },
  "questions-postgres": {
    command: "test/long/workflows/main.ts --questions # --postgres",
    size: [3, 20],
  },
  transactions: {
    command: "test/long/transactions/main.ts --transactions #000 --rounds # --seed @",
    size: [1, 10],
  },
  "transactions-pooler": {
    command: "test/long/transactions/main.ts --transactions #000 --rounds # --seed @ --pooler",
    size: [1, 10],
  },
  replace: { command: "test/long/replace/main.ts --rounds #", size: [1, 10] },
  "replace-kill": { command: "test/long/replace/main.ts --rounds # --kill", size: [1, 10] },
  "ownership-versions": { command: "test/long/ownership/versions-main.ts", isOptional: true },
  platforms: { command: "test/long/platforms/main.ts", isOptional: true },
  watchers: { command: "test/long/applications/main.ts --only watcher", isOptional: true },
  "upgrade-0.5.0": { command: "test/long/upgrade/main.ts --commit bfbd6d4", isOptional: true },
  node20: { command: "test/long/applications/other-node-main.ts 20", isOptional: true },
  node22: { command: "test/long/applications/other-node-main.ts 22", isOptional: true },
  node24: { command: "test/long/applications/other-node-main.ts 24", isOptional: true },
  containers: {
    command: "test/long/handover/main.ts --by containers --rounds 20",
    isOptional: true,
  },
  pm2: { command: "test/long/handover/main.ts --by pm2 --rounds 20", isOptional: true },
  "pm2-serve": {
    command: "test/long/handover/main.ts --by pm2-serve --rounds 20",
    isOptional: true,
  },
  "postgres-growth": {
    command: "test/long/postgres/growth-main.ts --minutes 20",
    isOptional: true,
  },
  "postgres-newest": { command: "test/long/postgres/newest-main.ts", isOptional: true },
};

/** The lines of a round's or a simulation's output that belong in the report. */
export const noteworthy =
  /^(All held|Unavailable|Node v|On postgres |without an owner|(again|skipped|violation|tables|failed): )|^\d+ (rounds|tasks|seeds|mutants|files)(?!, seed)[ ,].{8}|: All held|NOT CAUGHT|^recorded in|published scenarios: /;

/**
 * @typedef {object} Suites Test files, run in another way than by `npm test`.
 * @property {readonly string[]} files
 * @property {string} variables `#` stands for the size, `@` for the seed.
 * @property {readonly [usual: number, full: number]} [size]
 * @property {boolean} [isOptional]
 */

/** @type {Readonly<Record<string, Suites>>} */
export const suites = {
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
  gateway: {
    files: testFiles(["test/server/", "test/client/", "test/cli/repl/", "test/delivery/"]),
    variables: "TRUBA_TEST_GATEWAY=1",
  },
  "values-on-disk": {
    files: testFiles(["test/server/", "test/client/", "test/cli/repl/", "test/delivery/"]),
    variables: "TRUBA_TEST_VALUES=1,0",
  },
  suites: { files: testFiles().filter(hasLongRound), variables: "TEST_ROUND=long" },
  whole: {
    files: testFiles([
      "node/crash-points",
      "documents-crash",
      "wal/retire-random",
      "simulator/cluster.",
    ]),
    variables: "TEST_ROUND=long TRUBA_TEST_WHOLE=1",
    isOptional: true,
  },
};

/**
 * @typedef {object} Simulation
 * @property {string} flags
 * @property {number} share Its part of the time for simulations, relative to the others.
 * @property {number} fullSeeds
 * @property {boolean} [isOfOneNode] Runs `simulate:crash` instead of `simulate`.
 */

/**
 * In this order, the shares fill two lanes evenly.
 * @type {Readonly<Record<string, Simulation>>}
 */
export const simulations = {
  simulate: { flags: "", share: 3, fullSeeds: 1_000 },
  placement: { flags: "--placement", share: 3, fullSeeds: 1_000 },
  members: { flags: "--members", share: 2, fullSeeds: 1_000 },
  database: { flags: "--database", share: 2, fullSeeds: 1_000 },
  lifecycle: { flags: "--lifecycle", share: 2, fullSeeds: 300 },
  transfers: { flags: "--transfers", share: 1, fullSeeds: 1_000 },
  damage: { flags: "--damage", share: 1, fullSeeds: 1_000 },
  "simulate-attempts": { flags: "--attempts", share: 1, fullSeeds: 300 },
  "simulate-handlers": { flags: "--handlers", share: 1, fullSeeds: 300 },
  "simulate-outage": { flags: "--outage", share: 2, fullSeeds: 200 },
  "simulate-workflows": { flags: "--workflows", share: 2, fullSeeds: 200 },
  "simulate-deaths": { flags: "--deaths", share: 2, fullSeeds: 300 },
  "simulate-archive": { flags: "--archive", share: 1, fullSeeds: 1_000 },
  power: { flags: "", share: 1, fullSeeds: 3_000, isOfOneNode: true },
};
