/** Kills the outbox example at random points, and checks that no order is half processed. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { suite, test } from "node:test";
import { text as asText } from "../../../src/client/definitions.ts";
import { randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import type { Truba } from "../../../src/client/truba.ts";
import { open } from "../../../src/embedded/open.ts";
import { repository } from "../../support/repository.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { seedOfRound, byRound } from "../../support/round.ts";

// @inputs examples/outbox.ts

const ordersCount = 400;
const killsMaxCount = 8;
/** After this many kills, the test stops once a kill has left the orders partly done. */
const killsMinCount = byRound({ short: 1, long: killsMaxCount });
const example = join(repository, "examples/outbox.ts");

/** When to kill the example: `ms` after it starts, or after it has queued all orders. */
interface Kill {
  readonly after: "start" | "queued";
  readonly ms: number;
}

/** Runs the example, and kills it unless it exits first. Returns whether it finished. */
async function run(directory: string, kill: Kill | undefined): Promise<boolean> {
  const child = spawn(process.execPath, [example, directory, String(ordersCount)], {
    stdio: ["ignore", "pipe", "pipe"],
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding("utf8").on("data", (text: string) => (output += text));
  const ended = once(child, "close");
  if (kill !== undefined) {
    if (kill.after === "queued") await Promise.race([ended, once(child.stdout, "data")]);
    await Promise.race([ended, sleep(kill.ms)]);
    child.kill("SIGKILL");
  }
  await ended;
  if (child.exitCode === null) return false;
  assert.equal(child.exitCode, 0, output);
  return true;
}

/** A quarter of the kills happen while orders are queued, the rest while they are processed. */
function drawKill(random: SeededRandom): Kill {
  if (randomBelow(random, 4) === 0) return { after: "start", ms: 300 + randomBelow(random, 500) };
  return { after: "queued", ms: randomBelow(random, 250) };
}

function keyOf(order: number): string {
  return `00000000-0000-4000-8000-${String(order).padStart(12, "0")}`;
}

/** Returns an empty list if the process died before it created the queue or the session kind. */
function ifMade<T>(found: Promise<readonly T[]>): Promise<readonly T[]> {
  return found.catch((error: unknown) => {
    if (error instanceof TrubaError && /^(NOQUEUE|NOKIND)$/.test(error.code)) return [];
    throw error;
  });
}

/** Returns the payloads of a queue's tasks. */
async function textsOf(db: Truba, queue: string): Promise<string[]> {
  const tasks = await ifMade(db.queue(queue).peek({ count: 1_000 }));
  assert.ok(tasks.length <= ordersCount, `${tasks.length} tasks in ${queue}`);
  return tasks.map((task) => task.text());
}

/** Returns the keys of the orders that have a session with the step "ordered". */
async function orderedOf(db: Truba): Promise<Set<string>> {
  const sessions = db.sessions("shipment", { record: asText() });
  const found = new Set<string>();
  for (const { session } of await ifMade(sessions.list({ count: 1_000 }))) {
    const [title = "", ...steps] = (await sessions.get(session)).records;
    if (steps.includes("ordered")) found.add(title.replace("order ", ""));
  }
  return found;
}

/** Asserts that each order is processed completely or not at all. Returns how many are done. */
async function check(directory: string): Promise<number> {
  await using db = await open(directory);
  const waiting = new Set<string>();
  for (const text of await textsOf(db, "orders"))
    waiting.add((JSON.parse(text) as { key: string }).key);
  const mailed = new Map<string, number>();
  for (const text of await textsOf(db, "mails")) mailed.set(text, (mailed.get(text) ?? 0) + 1);
  const ordered = await orderedOf(db);
  let done = 0;
  for (let order = 0; order < ordersCount; order++) {
    const key = keyOf(order);
    const record = await db.records().get(key);
    const sent = mailed.get(`thank you for item ${order}`) ?? 0;
    if (record === undefined) {
      assert.equal(sent, 0, `order ${order}: a mail without an order`);
      assert.ok(!ordered.has(key), `order ${order}: a step of a session without an order`);
    } else {
      assert.equal(sent, 1, `order ${order} is written, and there are ${sent} mails`);
      assert.ok(!waiting.has(key), `order ${order} is written and waits still`);
      done++;
    }
  }
  return done;
}

suite("the outbox example under kill -9", () => {
  test("Q12: an order is acknowledged, written and mailed atomically, and exactly once", async (t) => {
    const random = new SeededRandom(seedOfRound(t));
    // Repeat the test if no kill landed between the first order and the last.
    let halfway = false;
    for (let attempt = 0; attempt < 20 && !halfway; attempt++) {
      using place = new TemporaryDirectory();
      const directory = join(place.path, "data");
      const done: number[] = [];
      while (done.length < killsMaxCount && !(await run(directory, drawKill(random)))) {
        done.push(await check(directory));
        halfway = done.some((count) => count > 0 && count < ordersCount);
        if (halfway && done.length >= killsMinCount) break;
      }
      t.diagnostic(`killed ${done.length} times; orders done at each: ${done.join(" ")}`);
      assert.ok(await run(directory, undefined), "it ends when it is not killed");
      assert.equal(await check(directory), ordersCount);
    }
    assert.ok(halfway, "it was killed between its first order and its last");
  });
});
