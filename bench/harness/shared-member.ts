/** One process of the benchmark. It uses the built library, and runs the methods it is sent. */
import { setTimeout as sleep } from "node:timers/promises";
import type * as Library from "../../src/index.ts";
import { loadLibrary } from "../../test/support/build.ts";

const { connect, open } = await loadLibrary();
let db: Library.Truba;

export interface Load {
  readonly kind: "SET" | "tasks";
  readonly bytes: number;
  readonly callers: number;
}

const methods = {
  connect: async (address: string) => void (db = await connect(address)),
  open: async (directory: string, options: Library.OpenOptions) =>
    void (db = await open(directory, options)),
  close: () => db.close(),

  /** Operations per second. A task is pushed, popped and acknowledged. */
  async rate({ kind, bytes, callers }: Load, forMs: number): Promise<number> {
    const [value, records, queue] = [Buffer.alloc(bytes, 7), db.records(), db.queue("default")];
    const startMs = performance.now();
    let count = 0;
    const loop = async (): Promise<void> => {
      for (; performance.now() < startMs + forMs; count++) {
        if (kind === "SET") await records.set(`key-${count % 1_000}`, value);
        else await (await queue.push(value).then(() => queue.pop()))?.ack();
      }
    };
    await Promise.all(Array.from({ length: callers }, loop));
    return (1_000 * count) / (performance.now() - startMs);
  },

  async fill(count: number): Promise<void> {
    const value = Buffer.alloc(1_000, 7);
    await Promise.all(Array.from({ length: count }, () => db.queue("default").push(value)));
  },

  /** The longest time in ms that a write took. */
  async longestWrite(forMs: number): Promise<number> {
    let longestMs = 0;
    for (const endMs = performance.now() + forMs; performance.now() < endMs; await sleep(5)) {
      const startMs = performance.now();
      await db.records().set("probe", "x");
      longestMs = Math.max(longestMs, performance.now() - startMs);
    }
    return longestMs;
  },
};

export type Methods = typeof methods;

process.on("message", ([name, ...args]: [keyof Methods, ...never[]]) => {
  const method: (...given: never[]) => Promise<unknown> = methods[name];
  void method(...args).then((result) => process.send?.([result]));
});
