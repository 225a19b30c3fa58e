/** What scripts/release/store-archive.ts records, and how both sides read a database's contents. */
import { detached } from "../../../src/machines/owner.ts";
import type { Node } from "../../../src/node/node.ts";
import { textOf } from "../checks.ts";

/** Bytes in base64, by key or path. */
export type StoredBytes = Readonly<Record<string, string>>;
export type Contents = Readonly<Record<string, unknown>>;

export interface StoredArchive {
  readonly objects: StoredBytes;
  /** What the running writer had at some times. The last is the archive's newest state. */
  readonly moments: readonly { readonly atMs: number; readonly contents: Contents }[];
}

export interface ArchiveSample {
  readonly continuous: StoredArchive;
  readonly timed: StoredArchive;
  /** A time in the gap of the continuous archive. */
  readonly gapAtMs: number;
  /** Its last writer, which was killed in an outage with writes that the archive lacks. */
  readonly writer: {
    readonly files: StoredBytes;
    readonly atMs: number;
    readonly contents: Contents;
  };
}

/** Each names a queue, a record and a document. They lie on different partitions. */
export const sampleNames = ["a", "b"];

export async function contentsOf({ requests, documents }: Node): Promise<Contents> {
  const contents: Record<string, unknown> = {};
  const caller = { owner: detached };
  for (const name of sampleNames) {
    const { tasks } = await requests.call("queue.peek", { queue: name, count: 100 }, caller);
    const { value } = await requests.call("record.get", { key: name }, caller);
    contents[name] = {
      tasks: tasks.map(({ task, payload }) => [task, textOf(payload)]),
      record: textOf(value ?? undefined),
      document: JSON.parse((await documents.read(name)).text) as unknown,
    };
  }
  return contents;
}
