/** Four processes push and work in one shared directory, while its owner is killed or closed. */
import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/assert.ts";
import { recordedOwner } from "../../../src/base/ownership/owner-files.ts";
import { open } from "../../../src/index.ts";
import { builtLibrary } from "../../support/build.ts";
import { until } from "../../support/checks.ts";
import { Program } from "../../support/processes/library-program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

// @inputs test/long/takeovers/sharing-program.mjs

const script = [join(import.meta.dirname, "sharing-program.mjs"), builtLibrary];

/** Each round has one kill and one close. Returns a summary. */
export async function takeoverRounds(rounds: number): Promise<string> {
  using place = new TemporaryDirectory();
  const [data, journal] = [join(place.path, "data"), join(place.path, "events")];
  {
    await using first = await open(data, { partitions: 4 });
    await first.document("list").put([]);
  }
  const running = new Set<Program>();
  const start = async (): Promise<void> => {
    const program = new Program(script, place.path);
    running.add(program);
    assert.ok(await program.says(/ready/), program.text);
  };
  const end = async (program: Program, signal: NodeJS.Signals): Promise<void> => {
    if (signal === "SIGKILL") appendFileSync(journal, `killed ${program.child.pid}\n`);
    const { code } = await program.end(signal);
    if (signal === "SIGTERM") assert.equal(code, 0, program.text);
    running.delete(program);
  };
  try {
    await Promise.all([start(), start(), start(), start()]);
    for (let round = 0; round < 2 * rounds; round++) {
      await sleep(100 + ((round * 137) % 600));
      const { pid } = must(recordedOwner(data));
      await end(
        must([...running].find(({ child }) => child.pid === pid)),
        round % 2 ? "SIGTERM" : "SIGKILL",
      );
      await start();
    }
    for (const { child } of running) child.kill("SIGUSR2");
    const isDone = async (): Promise<boolean> => {
      await sleep(500);
      const { acknowledged, finished } = checkedEvents(journal);
      return acknowledged.every((id) => /^(kept|patch)/.test(id) || finished.has(id));
    };
    await until(isDone, "all acknowledged work has finished", 120_000);
    await Promise.all([...running].map((program) => end(program, "SIGTERM")));
  } finally {
    await Promise.all([...running].map((program) => program.end("SIGKILL")));
  }
  const { acknowledged, finished, repeats } = checkedEvents(journal);
  const stored = await storedIds(data);
  const distinct = new Set(stored);
  assert.equal(distinct.size, stored.length, "something was stored twice");
  assert.deepEqual(
    acknowledged.filter((id) => !finished.has(id) && !distinct.has(id)),
    [],
  );
  return `${rounds} kills and ${rounds} closes, ${acknowledged.length} acknowledged writes, ${finished.size} handlers, ${repeats} repeated after their own process was killed`;
}

/** Fails if a call or handler failed, or if work started again although its process was alive. */
function checkedEvents(journal: string) {
  const seen = { acknowledged: [] as string[], finished: new Set<string>(), repeats: 0 };
  const killed = new Set<string>();
  const starters = new Map<string, string>();
  for (const line of readFileSync(journal, "utf8").split("\n").slice(0, -1)) {
    const [event, pid = "", id = ""] = line.split(" ");
    if (event === "killed") killed.add(pid);
    else if (event === "acknowledged") seen.acknowledged.push(id);
    else if (event === "finished") seen.finished.add(id);
    else {
      assert.equal(event, "started", line);
      const earlier = starters.get(id);
      assert.ok(earlier === undefined || killed.has(earlier), `${line}, after process ${earlier}`);
      if (earlier !== undefined) seen.repeats++;
      starters.set(id, pid);
    }
  }
  return seen;
}

async function storedIds(data: string): Promise<string[]> {
  await using db = await open(data);
  const { waiting } = await db.queue("kept").count();
  const ids = [...((await db.document("list").get()).value as string[])];
  for (let left = waiting; left > 0; left -= 1_000) {
    const pops = Array.from({ length: Math.min(left, 1_000) }, () => db.queue("kept").pop());
    for (const task of await Promise.all(pops)) ids.push(must(task).text());
  }
  return ids;
}
