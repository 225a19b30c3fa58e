/**
 * 20 senders signal 50 ids with `start`, while the runs end and restart and their workers are
 * killed. Each acknowledged signal must be consumed exactly once, in its sender's order. A run
 * records what it consumes in a queue of its own, with `ctx.atomic`.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/assert.ts";
import { chance, randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import * as truba from "../../../src/index.ts";
import { pluck } from "../../support/checks.ts";
import { WorkerPrograms } from "./worker-programs.ts";
import { waitingTexts } from "../../support/processes/waiting-texts.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

export interface SignalRound {
  /** The number of signals from each sender. */
  readonly count: number;
  readonly seed: number;
}

interface Message {
  readonly sender: number;
  readonly number: number;
  /** For the first message that a run consumes after its start or restart: the run's input. */
  readonly first?: "signal" | "long";
}

const senders = [...Array(20).keys()];
const ids = Array.from({ length: 50 }, (_, number) => `user-${number}`);

/** Resolves with a line for the summary. */
export async function signalRound({ count, seed }: SignalRound): Promise<string> {
  using directory = new TemporaryDirectory();
  await using workers = new WorkerPrograms("signal-worker.ts");
  for (const place of [0, 1, 2]) await workers.replace(place, [directory.path]);
  await using db = await truba.open(directory.path, { shared: true, timeout: "2m" });
  for (const id of ids) await db.queue(`{${id}}consumed`).create();

  const chats = db.workflows("chat");
  const random = new SeededRandom(seed);
  const sent = new Map(ids.map((id) => [id, [] as Message[]]));
  const counts = { created: 0, kills: 0 };
  const over = new AbortController();
  async function send(sender: number): Promise<void> {
    for (let number = 0; number < count; number++) {
      // Low ids are busy and grow long; high ones are often idle.
      const id = must(ids[randomBelow(random, 1 + randomBelow(random, ids.length))]);
      const message = { sender, number, ends: chance(random, 0.1) };
      if ((await chats.signal(id, "message", message, { start: "signal" })).created)
        counts.created++;
      must(sent.get(id)).push(message);
      await sleep(randomBelow(random, 150));
    }
  }
  async function kill(): Promise<void> {
    for (; !over.signal.aborted; counts.kills++) {
      await sleep(randomBelow(random, 1_500));
      await workers.replace(counts.kills % 3, [directory.path]);
    }
  }
  await Promise.all([kill(), Promise.all(senders.map(send)).finally(() => over.abort())]);

  const all: Message[] = [];
  for (const [id, messages] of sent) {
    if (messages.length > 0) await chats.result(id, { signal: AbortSignal.timeout(120_000) });
    const consumed = await consumedBy(db, id);
    for (const sender of senders) {
      const own = (list: readonly Message[]) =>
        pluck(
          list.filter((each) => each.sender === sender),
          "number",
        );
      assert.deepEqual(own(consumed), own(messages), `the signals of sender ${sender} to ${id}`);
    }
    all.push(...consumed);
  }
  const begun = (origin: string): number => all.filter(({ first }) => first === origin).length;
  const kept = begun("signal") - counts.created;
  assert.ok(kept > 0, "no run has ended with a signal left");
  return `All held: ${all.length} signals consumed once and in order; ${counts.created} runs started, ${kept} restarted at their end and ${begun("long")} when long; ${counts.kills} kills of workers`;
}

async function consumedBy(db: truba.Truba, id: string): Promise<Message[]> {
  return (await waitingTexts(db, `{${id}}consumed`)).map((text) => JSON.parse(text) as Message);
}
