/**
 * The memory that each kind of item needs while its value of 1,000 bytes is on disk: the growth of
 * the data that a node counts towards its limit. docs/operations/memory.md has the results.
 *
 *     node --import tsx bench/item-memory.ts [--count 100000]
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type Truba, connect } from "../src/index.ts";
import type { NodeStatus } from "../src/protocol/node-status.ts";
import { ServerProcess, anyPort } from "../test/processes/fixtures/program.ts";
import { times } from "./large-values.ts";

const { values } = parseArgs({ options: { count: { type: "string", default: "100000" } } });
const count = Number(values.count);
const queuesCount = Math.ceil(count / 4_000);
const value = "v".repeat(1_000);

const items: Readonly<Record<string, (db: Truba, index: number) => Promise<unknown>>> = {
  "task of a long queue": (db) => db.queue("q").push(value),
  "task of a short queue": (db, index) => db.queue(`q${index % queuesCount}`).push(value),
  "delayed task": (db) => db.queue("q").push(value, { delay: "1h" }),
  "task with a dedup id": (db, index) => db.queue("q").push(value, { dedup: `id${index}` }),
  "task with a group": (db, index) => db.queue("q").push(value, { group: `id${index}` }),
  "task with a key": (db, index) => db.queue("q").push(value, { key: `id${index}` }),
  record: (db, index) => db.records().set(`id${index}`, value),
  "record that expires": (db, index) => db.records().set(`id${index}`, value, { expiry: "1h" }),
  session: (db) => db.sessions("kind").new(value),
};

for (const [name, add] of Object.entries(items)) {
  await using node = await ServerProcess.start({ http: anyPort });
  await using db = await connect(node.address, { timeout: "1m" });
  await db.queue("q").create();
  await times(queuesCount, (index) => db.queue(`q${index}`).create());
  await db.sessions("kind").create();
  const dataBytes = async (): Promise<number> => {
    // The node counts its data once a second.
    await sleep(1_500);
    const status = (await (await fetch(`${node.url}/v1/status`)).json()) as NodeStatus;
    return status.memoryLimit.dataBytes;
  };
  const before = await dataBytes();
  await times(count, (index) => add(db, index));
  console.log(`${name}: ${Math.round(((await dataBytes()) - before) / count)} bytes`);
}
