/**
 * Random workflows on a real node, interrupted at every write. A seed determines a program and a
 * script of outside events. `npm run test:long` plays more seeds.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pick } from "../../../../simulator/draws.ts";
import { must } from "../../../../src/base/assert.ts";
import { chance, randomBelow } from "../../../../src/base/random.ts";
import { SeededRandom } from "../../../../src/base/seeded-random.ts";
import {
  type Happening,
  outsideEvents,
  type Plan,
  type Play,
  workerFaults,
} from "./random-play.ts";
import { forGood, type Program, randomProgram, type Step } from "./random-program.ts";
import { playRound } from "./random-round.ts";
import { pluck } from "../../../support/checks.ts";
import { byRound } from "../../../support/round.ts";

const seedsCount = Number(process.env["SEEDS"] ?? byRound({ short: 1, long: 3 }));
const firstSeed = Number(process.env["SEED"] ?? 1);

test("random workflows end as their histories imply, wherever a worker is interrupted", async (t) => {
  let playsCount = 0;
  for (let seed = firstSeed; seed < firstSeed + seedsCount; seed++)
    playsCount += await playRound((play) => playSeed(seed, play)).catch((error: Error) => {
      const again = `SEED=${seed} SEEDS=1 node test/client/workflows/random/random.test.ts`;

      throw new Error(`${error.message}\nagain: ${again}`, { cause: error.cause ?? error });
    });
  t.diagnostic(`${seedsCount} seeds, ${playsCount} plays`);
});

suite("stops that are interrupted at every write", () => {
  const undo = { ms: 10, fails: 0 };
  const step = (ms: number, fails = 0): Program => ({ is: "step", name: "a", ms, fails, undo });
  const child: Program = { is: "child", name: "a", body: step(30), undo };
  const race: Program = { is: "race", of: [step(10), step(30), step(0, 2), child] };
  const inner: Program = { is: "scope", name: "a", body: race };
  const branches: Program = { is: "all", of: [step(150), { is: "loop", body: step(30) }, inner] };
  const programs: Record<string, Program> = {
    "a race in a scope, inside a scope that times out": {
      is: "scope",
      name: "a",
      ms: 55,
      grace: 40,
      undoUnfinished: true,
      body: branches,
    },
    "a rollback beside steps and a child": { is: "sequence", of: [race, { is: "rollback" }] },
  };
  for (const [title, program] of Object.entries(programs))
    test(`${title} undoes each finished step once`, async () => {
      await playRound((play) => playSeed(2, play, program));
    });
});

const sleep = (ms: number): Program => ({ is: "sleep", ms });
const sequence = (...of: Program[]): Program => ({ is: "sequence", of });
const caught = (...of: Program[]): Program => ({ is: "catch", of });
const first: Program = { is: "step", name: "b", ms: 0, fails: 0 };

test("output, tasks and going back are interrupted at every write", async () => {
  const work = { name: "a", ms: 30, fails: 0 };
  const calls: Program[] = [
    { is: "step", emits: true, ...work, fails: 1 },
    { is: "task", queue: "far", ...work, ms: 150 },
    { is: "task", queue: "near", ...work, undo: { ms: 0, fails: 0 } },
  ];
  const program = sequence(first, { is: "all", of: calls }, { is: "rollback" }, sleep(150));
  await playRound((play) => playSeed(1, play, program, [0]));
});

test("going back to a scope that a retry has begun again also skips the stops within it", async () => {
  await playRound(async (play) => {
    const inner: Program = { is: "scope", name: "b", ms: 5, body: sleep(150) };
    const program: Program = { is: "scope", name: "a", ms: 75, body: caught(inner, sleep(3_000)) };
    const script = [[190, "go back"]] as const;
    const { runs } = await play({ program, script, atWrites: new Map(), gapMs: 0 });
    const ends = [...runs.values()].flatMap(({ lives }) => lives.flatMap((life) => life.ends));
    assert.deepEqual(pluck(ends.slice(0, 3), "next"), ["failed", "failed", "rewind"]);
  });
});

const playGoingBack = (program: Program, script: Plan["script"]) =>
  playRound(async (play) => {
    const played = await play({ program, script, backs: [0], atWrites: new Map(), gapMs: 0 });
    assert.equal(played.backsCount, 1);
  });

suite("calls that share a name, after going back", () => {
  const wait: Program = { is: "waitFor", names: ["x"] };

  test("a step that takes the number of one that has thrown gets a key of its own", async () => {
    const throwing: Program = { is: "step", name: "a", ms: 10, fails: forGood };
    const late: Step = { is: "step", name: "a", ms: 0, fails: 0, undo: { ms: 0, fails: 0 } };
    const body: Program = {
      is: "all",
      of: [sequence({ ...late, name: "c" }, wait, { is: "throw" }), caught(sleep(3_000), late)],
    };
    const scope: Program = { is: "scope", name: "a", undoUnfinished: true, body };
    const branches = [caught(scope, sleep(300)), caught(sequence(sleep(30), throwing), sleep(0))];
    await playGoingBack(sequence(first, { is: "all", of: branches }), [[90, "signal x"]]);
  });

  test("a task that takes the number of an earlier one is pushed anew", async () => {
    const task: Program = { is: "task", name: "a", queue: "near", ms: 10, fails: 0 };
    const branches = [sequence(sleep(30), task), sequence(wait, task)];
    const program = sequence(first, { is: "all", of: branches }, sleep(150));
    await playGoingBack(program, [[70, "signal x"]]);
  });
});

suite("workflows that are interrupted at a rare moment", () => {
  const step: Program = { is: "step", name: "a", ms: 0, fails: 0 };
  const far: Program = { is: "atomic", name: "a", queue: "far" };
  const late: Program = { is: "atomic", name: "a", queue: "late" };
  // A group on another partition is rejected in write 0, sent in write 1, and recorded in write 2.
  const cases: [title: string, Program, Plan["script"], Record<number, Happening>][] = [
    [
      "a group is not applied again if its worker crashes before recording it",
      far,
      [],
      { 1: "dies after" },
    ],
    [
      "a group that is sent after its receipt has expired is rejected",
      far,
      [],
      { 1: "stalls for hours" },
    ],
    [
      "a signal that arrives just before a run is stored wakes it",
      { is: "waitFor", names: ["x"] },
      [],
      { 0: "signal x" },
    ],
    [
      "a late worker does not give a wait the signal that came after its deadline",
      { is: "waitFor", names: ["x"], ms: 50 },
      [[100, "signal x"]],
      { 0: "dies after" },
    ],
    [
      "a group recorded as rejected is not applied when a former worker sends it",
      { is: "catch", of: [late, { is: "sleep", ms: 3_000 }] },
      [[1_050, "create the queue"]],
      { 1: "stalls past its silence" },
    ],
    [
      "a cancel between applying a group and recording it leaves no receipt",
      far,
      [[100, "cancel"]],
      { 2: "dies before" },
    ],
    [
      "a worker that wakes from a stall starts no step of a run that it has lost",
      { is: "sequence", of: [step, step] },
      [],
      { 0: "gets the answer late" },
    ],
  ];
  for (const [title, program, script, writes] of cases)
    test(title, async () => {
      const atWrites = new Map(Object.entries(writes).map(([at, what]) => [Number(at), what]));
      await playRound((play) => play({ program, script, atWrites, gapMs: 250 }));
    });
});

async function playSeed(
  seed: number,
  play: (plan: Omit<Plan, "id">) => Promise<Play>,
  given?: Program,
  givenBacks: readonly number[] = [],
): Promise<void> {
  const random = new SeededRandom(seed);
  const isDeterministic = seed % 4 === 3;
  const goesBack = given === undefined && seed % 2 === 0;
  const body = given ?? randomProgram(random, isDeterministic);
  const program: Program = goesBack
    ? { is: "sequence", of: [body, { is: "sleep", ms: 150 }] }
    : body;
  let backs = goesBack ? [random.u32(), random.u32()] : givenBacks;
  const events = outsideEvents.filter(
    (what) =>
      what !== "go back" && (what !== "cancel" || (!isDeterministic && chance(random, 0.2))),
  );
  const script = Array.from(
    { length: 5 },
    () => [randomBelow(random, 400), pick(random, events)] as const,
  );
  const timeout =
    !isDeterministic && chance(random, 0.2) ? 1 + randomBelow(random, 400) : undefined;
  const playPlain = () => play({ program, script, timeout, backs, atWrites: new Map(), gapMs: 0 });
  let plain = await playPlain();
  // A seed's time grows with the square of its writes, so long programs go back less often.
  while (backs.length > givenBacks.length && plain.writesCount > 60) {
    backs = backs.slice(0, -1);
    plain = await playPlain();
  }
  if (givenBacks.length > 0) assert.equal(plain.backsCount, givenBacks.length);
  const interrupt = async (atWrites: Map<number, Happening>): Promise<void> => {
    const played = await play({
      program,
      script,
      timeout,
      backs,
      atWrites,
      gapMs: pick(random, [0, 0, 250]),
    });
    if (isDeterministic && ![...atWrites.values()].some((what) => /cancel|go back/.test(what)))
      assert.deepEqual(
        endsOf(played),
        endsOf(plain),
        `${[...atWrites].join()} changed the outcome`,
      );
  };

  const { writesCount } = plain;
  const all = [...workerFaults, ...outsideEvents];
  for (let write = 0; write < writesCount; write++)
    for (const what of ["dies before", "dies after", "cancel", pick(random, all.slice(2))] as const)
      await interrupt(new Map([[write, what]]));
  for (let round = 0; round < writesCount; round++) {
    const writes = [...Array(2 * writesCount).keys()].filter(() => chance(random, 0.3));
    await interrupt(new Map(writes.map((write) => [write, pick(random, all)])));
  }
}

/** Returns the outcomes of the first run, which is the ancestor of all others. */
function endsOf({ runs }: Play): unknown[] {
  const { lives } = must([...runs.values()][0]);
  return lives.flatMap(({ ends }) => ends.map(({ next, data }) => [next, data]));
}
