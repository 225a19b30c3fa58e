/**
 * An application that embeds the built library. For each number on standard input, it runs that
 * planned transaction and prints the outcome. For "listen", it prints its client address.
 */
import { createInterface } from "node:readline";
import { loadLibrary } from "../../support/build.ts";
import { Producer } from "./planned-transactions.ts";

const [folder = "", url = "", deadAfterMs, seed] = process.argv.slice(2);
const { open } = await loadLibrary();
console.log(`loaded after ${Math.round(performance.now())} ms`);
const db = await open(folder, { log: url, partitions: 4, deadAfter: `${Number(deadAfterMs)}ms` });
const producer = new Producer(db, { url, seed: Number(seed) });
const answer = async (line: string): Promise<string | undefined> =>
  line === "listen"
    ? (await db.listen({ port: 0, clientPort: 0 })).clientAddress
    : producer.run(Number(line));
console.log("ready");
for await (const line of createInterface(process.stdin))
  void answer(line).then((text) => console.log(`${line} ${text}`));
process.exit();
