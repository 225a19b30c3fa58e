/** P10: each data folder of a release (scripts/store-sample.ts) opens whole and as it was. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { suite, test } from "node:test";
import { brotliDecompressSync } from "node:zlib";
import { limits } from "../src/base/limits.ts";
import { MemoryFileSystem } from "../src/base/memory-file-system.ts";
import { SystemClock } from "../src/base/system-clock.ts";
import { session } from "../src/client/definitions.ts";
import { ProcessClock } from "../simulator/process-clock.ts";
import { TestNode } from "./client/test-node.ts";
import { keepAlive } from "./node-builder.ts";
import { Client, textOf } from "./processes/fixtures/client.ts";

/** Commands sent in one piece, and the answer to the last. */
interface Said {
  readonly send: readonly (readonly string[])[];
  readonly answer: string;
}

interface Sample {
  /** When the writer was killed. */
  readonly atMs: number;
  /** Requests with ids, as they were answered. */
  readonly repeats: readonly Said[];
  /** What the writer itself read after a restart. */
  readonly reads: readonly Said[];
}

const folder = join(import.meta.dirname, "stored");
const tenYears = "3650d";

function storedFiles(name: string): MemoryFileSystem {
  const files = new MemoryFileSystem();
  const from = join(folder, name);
  for (const path of readdirSync(from, { recursive: true, encoding: "utf8" })) {
    if (!path.endsWith(".br")) continue;
    const target = join("memory", path.slice(0, -".br".length));
    if (!files.existsSync(dirname(target))) files.makeDirectorySync(dirname(target));
    const file = files.openSync(target, "create");
    file.writeSync(brotliDecompressSync(readFileSync(join(from, path))), 0);
    file.closeSync();
  }
  return files;
}

/** Opens the stored folder at a time of its own. */
async function withStored(
  name: string,
  atMs: number,
  task: (node: TestNode, client: Client) => Promise<void>,
): Promise<void> {
  using _ = keepAlive();
  await using node = await TestNode.start({
    files: storedFiles(name),
    clock: new ProcessClock(new SystemClock(), { wallOffsetMs: atMs - Date.now() }),
    partitions: 1,
    sessions: [
      session("payment", {
        number: 7,
        delay: tenYears,
        spread: 0,
        repeats: 2,
        silence: tenYears,
      }),
    ],
  });
  const client = await Client.connect(Number(node.address.split(":")[1]));
  try {
    await task(node, client);
  } finally {
    client.close();
  }
}

/** Epochs of taken sessions are numbers of operations, which whoever reads brings about. */
const withoutEpoch = (text: string): string => text.replaceAll(/ epoch \d+ kind/g, " kind");

/** The one error of the samples, which had no advice when they were made. */
const asToday = (answer: string): string =>
  answer.replace(/^(-NOQUEUE there is no queue "[^"]*")$/, "$1; QUEUE.CREATE makes one");

async function expectSaid(client: Client, said: readonly Said[]): Promise<void> {
  for (const { send, answer } of said) {
    const replies = await Promise.all(client.pipeline(send));
    const actual = textOf(replies.at(-1) ?? null);
    assert.equal(withoutEpoch(actual), withoutEpoch(asToday(answer)), JSON.stringify(send));
  }
}

for (const name of readdirSync(folder)) {
  const text = readFileSync(join(folder, name, "said.json"), "utf8");
  const { atMs, repeats, reads } = JSON.parse(text) as Sample;

  suite(`a data folder that version ${name} has left (P10)`, () => {
    test("everything in it is found, and its digests are those of the log", () =>
      withStored(name, atMs, (_, client) => expectSaid(client, reads)));

    test("its request ids are known until ten minutes are over, with the same answers", () =>
      withStored(name, atMs + limits.onceWindowMs / 2, async (_, client) => {
        await expectSaid(client, repeats);
        await expectSaid(client, reads);
      }));

    test("its documents and their history are there", () =>
      withStored(name, atMs, async (node) => {
        const notes = `${await node.httpUrl()}/v1/documents/notes`;
        const read = await fetch(notes);
        const { headers } = read;
        assert.deepEqual(await read.json(), { first: 3, second: 3 });
        assert.equal(headers.get("truba-final"), headers.get("truba-transactions"));
        assert.deepEqual(await (await fetch(`${notes}?at=2`)).json(), { first: 2 });
      }));
  });
}
