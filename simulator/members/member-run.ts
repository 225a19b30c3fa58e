/** One seed in which an operator creates a cluster, replaces and removes members, and recovers. */
import { must } from "../../src/base/assert.ts";
import { randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { type RunOptions, type SeedReport, describe } from "../cluster/run.ts";
import { withLimits } from "../cluster/small-limits.ts";
import { requireLogTurnover } from "../cluster/checkers/log-turnover.ts";
import { Violation } from "../cluster/violation.ts";
import { pick } from "../draws.ts";
import { drawValueLimits } from "../values/value-audit.ts";
import { MemberLoad } from "./member-load.ts";
import { MemberWorld } from "./member-world.ts";
import { Operator, type OperatorParts } from "./operator.ts";
import { Outages } from "./outages.ts";

export type MemberReport = Operator["counts"] &
  Pick<
    SeedReport,
    "seed" | "hash" | "events" | "virtualMs" | "deaths" | "writes" | "patches" | "violation"
  >;

export async function runMemberSeed(
  seed: number,
  { onLine }: Pick<RunOptions, "onLine"> = {},
): Promise<MemberReport> {
  const world = new MemberWorld(seed, { onLine });
  const fork = (): SeededRandom => new SeededRandom(world.random.u32());
  const outages = new Outages(world, fork());
  const parts = { world, random: fork(), outages, load: new MemberLoad(world, fork()) };
  const operator = new Operator(parts);
  const playing = withLimits(drawValueLimits(seed), () => play(operator, parts));
  const violation = await playing.then(() => undefined, describe);
  const { trace, time, deaths } = world;
  return {
    seed,
    hash: trace.hash,
    events: trace.events,
    virtualMs: time.monotonicMs(),
    deaths,
    writes: parts.load.writes,
    patches: parts.load.patches,
    ...operator.counts,
    violation,
  };
}

async function play(operator: Operator, parts: OperatorParts): Promise<void> {
  const { world, random, outages, load } = parts;
  const faultEveryMs = pick(random, [0, 700, 2_500]);
  if (faultEveryMs > 0) outages.start(faultEveryMs);
  load.start();
  await operator.create();
  for (let steps = 2 + randomBelow(random, 4); steps > 0; steps--) {
    await world.pass(pick(random, [0, 0, 200, 1_500]));
    await operator.step();
  }
  outages.isCalm = true;
  // Until the last outage is over.
  await world.pass(faultEveryMs > 0 ? 3_000 : 0);
  await operator.settle();
  load.isPaused = true;
  for (const host of operator.members) await load.require(host);
  for (const host of operator.members) await load.requireDocument(host);
  const warning = (text: string) =>
    world.hosts.find(({ warnings }) => warnings.join().includes(text));
  const [diverged, impatient] = [warning("DIVERGED"), warning("no longer waits")];
  if (diverged !== undefined)
    throw new Violation(-1, `Documents: ${diverged.name} has diverged, so an Id was used twice`);
  if (faultEveryMs === 0 && impatient !== undefined)
    throw new Violation(-1, `Documents: ${impatient.name} became ready without catching up`);
  const states = (): string[] =>
    operator.members.map(({ node }) =>
      must(node)
        .partitions.map(({ digest }) => digest)
        .join(),
    );
  await operator.until("all states are equal", () => new Set(states()).size === 1);
  const nodes = () => operator.members.map(({ node }) => must(node));
  await requireLogTurnover({ nodes, pass: (ms) => world.pass(ms) }, random);
}
