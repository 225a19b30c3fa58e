/**
 * `npm run test:long`: runs the long rounds in order, even after a failure, and prints a summary
 * at the end. It takes several hours.
 *
 *   npm run test:long                              all steps
 *   npm run test:long -- --only simulate,mutants   some steps
 *   npm run test:long -- --size 10                 a tenth, in percent of the rounds and seeds
 *   npm run test:long -- --seed 1766102400         repeat an earlier run; its summary names the seed
 *   npm run test:long -- --list                    the names of the steps
 */
import "./node-version.mjs";

const { prepare, PrepareError } = await import("./prepare.mjs");
const { execute, readSteps, secondsSince } = await import("./runs.mjs");

/** `summary` matches the output lines that belong in the summary.
 * @typedef {import("./runs.mjs").Run & { summary: RegExp }} LongRun */

// Every suite that a step runs inherits this: see test/round.ts.
process.env["TEST_ROUND"] = "long";

const given = process.argv.slice(2);
const size = numberBehind("--size", 100, 10_000) / 100;
/** Defaults to the current second, so that each run uses new seeds. */
const seed = numberBehind("--seed", Math.floor(Date.now() / 1_000), 4_000_000_000);

const source = ["--import", "tsx", "--enable-source-maps"];

/** @param {number} whole */
const rounds = (whole) => String(Math.max(1, Math.round(whole * size)));

/** @param {string} by */
const handovers = (by) => ({
  title: `Handovers of the data directory by ${by}, ${rounds(20)} rounds`,
  args: [...source, "scripts/handover.ts", "--by", by, "--rounds", rounds(20)],
  limitMinutes: 60,
  summary: /^skipped: |^\d+ rounds by |^without an owner/,
});

/**
 * @param {string} title
 * @param {string[]} flags
 * @param {{ seeds: number, limitMinutes: number }} size
 */
const simulation = (title, flags, { seeds, limitMinutes }) => ({
  title: `${title}, ${rounds(seeds)} seeds from ${seed}`,
  args: [
    ...source,
    "simulator/main.ts",
    ...flags,
    "--seed",
    String(seed),
    "--seeds",
    rounds(seeds),
  ],
  limitMinutes,
  summary: /^(violation|again): |^\d+ seeds in /,
});

/** @param {string[]} flags */
const replacements = (flags) => ({
  title: `Three machines replaced in turn under load, ${rounds(10)} rounds ${flags.join(" ")}`,
  args: [...source, "scripts/replace-rounds.ts", "--rounds", rounds(10), ...flags],
  limitMinutes: 30,
  summary: /^All held/,
});

/** @param {string} faults */
const clusterRounds = (faults) => ({
  title: `Three nodes under load: ${faults}, ${rounds(20)} rounds`,
  args: [
    ...source,
    "scripts/cluster-rounds.ts",
    `--faults=${faults}`,
    `--rounds=${rounds(20)}`,
    `--seed=${seed}`,
  ],
  limitMinutes: 30,
  summary: /^skipped: |^All held|^Unavailable/,
});

/** @param {string[]} flags */
const transactionRounds = (flags) => ({
  title: `Pushes in SQL transactions under kills, ${rounds(10)},000 of them ${flags.join(" ")}`,
  args: [
    ...source,
    "scripts/transaction-rounds.ts",
    `--transactions=${rounds(10)}000`,
    `--rounds=${rounds(10)}`,
    `--seed=${seed}`,
    ...flags,
  ],
  limitMinutes: 30,
  summary: /^skipped: |^All held/,
});

/** @param {string[]} flags */
const workflowRounds = (flags) => ({
  title: `Sagas under kills and a deploy, ${rounds(100)}00 of them ${flags.join(" ")}`,
  args: [
    ...source,
    "scripts/workflow-rounds.ts",
    `--runs=${rounds(100)}00`,
    `--seed=${seed}`,
    ...flags,
  ],
  limitMinutes: 30,
  summary: /^skipped: |^All held/,
});

/** @param {string} major */
const packageOn = (major) => ({
  title: `The package on Node ${major}`,
  args: [...source, "scripts/other-node.ts", major],
  limitMinutes: 15,
  summary: /^Node v|^(#|ℹ) (pass|fail|skipped) /,
});

/** @type {Record<string, () => LongRun>} */
const steps = {
  suites: () => ({
    title: "The long round of every suite",
    args: ["scripts/test.mjs", "--only", "unit,simulate,postgres,processes"],
    limitMinutes: 90,
    summary: /^All of |^Skipped |: failed /,
  }),
  crash: () => ({
    title: `Kill -9 under load, ${rounds(200)} rounds`,
    args: [...source, "scripts/crash.ts", "--rounds", rounds(200), "--seed", String(seed)],
    limitMinutes: 90,
    summary: /^All held/,
  }),
  handlers: () => ({
    title: `A misbehaving handler under kill -9, ${rounds(10)} rounds of 1,000 sessions`,
    args: [...source, "scripts/handler-rounds.ts", "--rounds", rounds(10)],
    limitMinutes: 60,
    summary: /^All held/,
  }),
  attempts: () => ({
    title: `Poison, throttling and two rolling restarts, ${rounds(100)}00 tasks`,
    args: [...source, "scripts/attempt-rounds.ts", "--tasks", `${rounds(100)}00`],
    limitMinutes: 15,
    summary: /^All held/,
  }),
  planner: () => ({
    title: `The planner over a model of Raft, ${rounds(20_000)} seeds from ${seed}`,
    args: [...source, "--test-reporter=spec", "test/cluster/planner.test.ts"],
    env: { SEED: String(seed), SEEDS: rounds(20_000) },
    limitMinutes: 15,
    summary: /SEED=|^ℹ (pass|fail) /,
  }),
  "random-workflows": () => ({
    title: `Random workflows, interrupted at every write, ${rounds(500)} seeds from ${seed}`,
    args: [...source, "--test-reporter=spec", "test/client/workflows/random.test.ts"],
    env: { SEED: String(seed), SEEDS: rounds(500) },
    limitMinutes: 60,
    summary: /SEED=|^ℹ (\d+ seeds|pass|fail)/,
  }),
  workflows: () => workflowRounds([]),
  "workflows-spread": () => workflowRounds(["--spread"]),
  "workflows-postgres": () => workflowRounds(["--postgres"]),
  "cluster-kills": () => clusterRounds("kill"),
  "cluster-stalls": () => clusterRounds("pause,full"),
  "cluster-cuts": () => clusterRounds("cut-from,cut-to"),
  deploy: () => ({
    title: "The files of deploy/, the runbook's commands, and the refusals of recover",
    args: [
      ...source,
      "--test",
      "--test-concurrency=1",
      "--test-reporter=spec",
      "test/processes/long/deploy-files.test.ts",
      "test/processes/long/recover.test.ts",
      "test/processes/long/runbook.test.ts",
      "test/processes/long/spread-backup.test.ts",
    ],
    limitMinutes: 30,
    summary: /^(#|ℹ) (pass|fail|skipped) |not installed: /,
  }),
  node20: () => packageOn("20"),
  node22: () => packageOn("22"),
  node24: () => packageOn("24"),
  containers: () => handovers("containers"),
  pm2: () => handovers("pm2"),
  "pm2-serve": () => handovers("pm2-serve"),
  simulate: () => simulation("Cluster simulation", [], { seeds: 1_000, limitMinutes: 240 }),
  "simulate-attempts": () =>
    simulation("Simulation of attempts", ["--attempts"], { seeds: 300, limitMinutes: 60 }),
  "simulate-handlers": () =>
    simulation("Simulation with handlers", ["--handlers"], { seeds: 300, limitMinutes: 60 }),
  postgres: () => ({
    title: `Three nodes on PostgreSQL, ${rounds(20)} kills each of a node and of the database`,
    args: [...source, "scripts/postgres-rounds.ts", "--rounds", rounds(20)],
    limitMinutes: 60,
    summary: /^skipped: |^\d+ tasks /,
  }),
  "postgres-growth": () => ({
    title: `The size of the tables in PostgreSQL after ${rounds(20)} minutes of load and redeploys`,
    args: [...source, "scripts/postgres-growth.ts", "--minutes", rounds(20)],
    limitMinutes: 40,
    summary: /^(skipped|tables): /,
  }),
  transactions: () => transactionRounds([]),
  "transactions-pooler": () => transactionRounds(["--pooler"]),
  "postgres-newest": () => ({
    title: "The PostgreSQL suites on its newest version, with TLS",
    args: [...source, "scripts/postgres-newest.ts"],
    limitMinutes: 30,
    summary: /^(skipped|failed): |^On postgres /,
  }),
  upgrade: () => ({
    title: "A rolling upgrade from the last release, on both engines",
    args: [...source, "scripts/upgrade-rounds.ts"],
    limitMinutes: 20,
    summary: /^skipped: |: All held/,
  }),
  replace: () => replacements([]),
  "replace-kill": () => replacements(["--kill"]),
  scale: () => ({
    title: `From 3 nodes to 6 and back under load, two lost permanently, ${rounds(5)} rounds`,
    args: [...source, "scripts/scale-rounds.ts", "--rounds", rounds(5)],
    limitMinutes: 45,
    summary: /^All held/,
  }),
  members: () =>
    simulation("Simulation of bootstraps, wipes, removals and recoveries", ["--members"], {
      seeds: 1_000,
      limitMinutes: 240,
    }),
  placement: () =>
    simulation("Simulation of spread clusters", ["--placement"], {
      seeds: 1_000,
      limitMinutes: 240,
    }),
  lifecycle: () =>
    simulation("Simulation of backups, restores and upgrades", ["--lifecycle"], {
      seeds: 300,
      limitMinutes: 120,
    }),
  store: () =>
    simulation("Simulation on a database", ["--store"], { seeds: 1_000, limitMinutes: 240 }),
  power: () => ({
    title: `Power loss, ${rounds(3_000)} seeds from ${seed}`,
    args: [
      ...source,
      "simulator/node-crash-main.ts",
      "--seed",
      String(seed),
      "--seeds",
      rounds(3_000),
    ],
    limitMinutes: 240,
    summary: /^\d+ seeds, /,
  }),
  whole: () => ({
    title: "A crash at every disk operation, and seeds run twice",
    args: [
      ...source,
      "test/all.ts",
      "node/crash-points",
      "documents/documents-crash",
      "wal/retire-random",
      "cluster.test",
    ],
    env: { TRUBA_TEST_WHOLE: "1" },
    limitMinutes: 60,
    summary: /^(#|ℹ) (pass|fail) /,
  }),
  gateway: () => ({
    title: "The suites of the surfaces, through a node without any replica",
    args: [...source, "test/all.ts", "server/", "client/", "cli/repl/", "delivery/"],
    env: { TRUBA_TEST_GATEWAY: "1" },
    limitMinutes: 60,
    summary: /^(#|ℹ) (pass|fail|skipped) /,
  }),
  mutants: () => ({
    title: "Planted bugs",
    args: [...source, "simulator/mutants-main.ts"],
    limitMinutes: 180,
    summary: /NOT CAUGHT|^\d+ mutants, /,
  }),
  raft: () => ({
    title: "Published scenarios of Raft",
    args: [...source, "test/raft-scenarios/main.ts"],
    limitMinutes: 10,
    summary: /not run|published scenarios: |^\d+ files, /,
  }),
};

const chosen = readSteps(given, Object.keys(steps));
if (chosen.words.length > 0) {
  console.error(`Unknown argument: ${chosen.words.join(" ")}.`);
  process.exit(2);
}
const started = Date.now();
/** @type {string[]} */
const told = [];
let failed = 0;
try {
  await prepare();
} catch (error) {
  if (!(error instanceof PrepareError)) throw error;
  console.error(`\n${error.message}`);
  process.exit(1);
}
for (const name of chosen.names) {
  const run = steps[name]?.();
  if (run === undefined) continue;
  const start = Date.now();
  /** @type {string[]} */
  const lines = [];
  try {
    await execute(run, (line) => void (run.summary.test(line) && lines.push(line)));
    told.push(`- ${run.title}: passed in ${secondsSince(start)}`);
  } catch (error) {
    if (!(error instanceof PrepareError)) throw error;
    failed++;
    console.error(`\n${error.message}`);
    told.push(`- ${error.message}`);
  }
  told.push(...lines.map((line) => `  ${line}`));
}
const verdict = failed === 0 ? "all passed" : `${failed} of ${chosen.names.length} failed`;
console.log(
  `\nLong rounds, --seed ${seed}, Node ${process.version}: ${verdict} in ${secondsSince(started)}\n`,
);
console.log(told.join("\n"));
if (failed > 0) process.exitCode = 1;

/**
 * Removes a numeric option from the arguments and returns its value.
 * @param {string} option
 * @param {number} otherwise
 * @param {number} max
 */
function numberBehind(option, otherwise, max) {
  const at = given.indexOf(option);
  if (at < 0) return otherwise;
  const [, text = "nothing"] = given.splice(at, 2);
  const value = Number(text);
  if (Number.isInteger(value) && value >= 1 && value <= max) return value;
  console.error(`${option} is ${text}; it must be a whole number from 1 to ${max}.`);
  return process.exit(2);
}
