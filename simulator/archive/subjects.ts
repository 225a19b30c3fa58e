/** The queues, records and documents that clients write. An id determines the bytes of its value. */
import { must } from "../../src/base/assert.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { detached } from "../../src/machines/owner.ts";
import type { Node } from "../../src/node/node.ts";
import { SimulationError } from "../node-state.ts";
import { randomValue } from "../values/value-client.ts";
import type { Contents } from "./history.ts";

export interface Subject {
  readonly name: string;
  read(node: Node): Promise<number[]>;
  /** The ids after the next write, which may use the new `id`. */
  next(ids: readonly number[], id: number): number[];
  write(node: Node, ids: readonly number[], id: number): Promise<unknown>;
}

const caller = { owner: detached };
const tasksMaxCount = 8;

export const rowSubjects = [queue("mail"), queue("pay"), queue("ship"), record("a"), record("b")];
export const subjects = [...rowSubjects, document("plan"), document("notes")];

export async function readContents(node: Node): Promise<Contents> {
  const contents = new Map<string, number[]>();
  for (const subject of subjects) contents.set(subject.name, await subject.read(node).catch(none));
  return contents;
}

function queue(name: string): Subject {
  const named = { queue: name };
  return {
    name,
    async read({ requests }) {
      const { tasks } = await requests.call("queue.peek", { ...named, count: 100 }, caller);
      return tasks.map(({ payload, damaged }) => idOf(must(payload, damaged)));
    },
    next: (ids, id) => (pushes(ids, id) ? [...ids, id] : ids.slice(1)),
    async write({ requests }, ids, id) {
      const rules = { ...named, maxDeliveries: 0, leaseMs: 3_600_000, ifAbsent: true };
      if (ids.length === 0) await requests.call("queue.create", rules, caller);
      if (pushes(ids, id))
        return requests.call("queue.push", { ...named, payload: valueOf(id) }, caller);
      const owner = requests.openOwner();
      const { task, lease } = must((await requests.call("queue.pop", named, { owner })).tasks[0]);
      await requests.call("queue.ack", { ...named, leases: [{ task, lease }] }, { owner });
      return requests.closeOwner(owner);
    },
  };
}

/** The last task is never acknowledged, so that no state repeats. */
function pushes(ids: readonly number[], id: number): boolean {
  return ids.length < 2 + (id % (tasksMaxCount - 1));
}

function record(key: string): Subject {
  return {
    name: key,
    async read({ requests }) {
      const { value } = await requests.call("record.get", { key }, caller);
      return value ? [idOf(value)] : [];
    },
    next: (_ids, id) => [id],
    write: ({ requests }, _ids, id) =>
      requests.call("record.set", { key, value: valueOf(id) }, caller),
  };
}

/** Each write adds a key, so a skipped one shows. The state is the last id and the count. */
function document(name: string): Subject {
  return {
    name,
    async read({ requests }) {
      const { text } = await requests.call("doc.get", { document: name }, caller);
      const ids = Object.keys(JSON.parse(text) as object).map(Number);
      return ids.length === 0 ? [] : [Math.max(...ids), ids.length];
    },
    next: ([, count = 0], id) => [id, count + 1],
    write({ requests }, _ids, id) {
      const patch = JSON.stringify([{ op: "add", path: `/${id}`, value: true }]);
      return requests.call("doc.patch", { document: name, patch }, caller);
    },
  };
}

/** A third of the values are large enough to stay on disk. */
function valueOf(id: number): Buffer {
  const random = new SeededRandom(id);
  const value = randomValue(random, 4 + (random.u32() % 100) + (id % 3 === 0 ? 3_000 : 0));
  value.writeUInt32LE(id);
  return value;
}

function idOf(value: Uint8Array): number {
  const id = Buffer.from(value).readUInt32LE();
  if (!valueOf(id).equals(value)) throw new SimulationError(`value ${id} has wrong bytes`);
  return id;
}

function none(error: unknown): number[] {
  if (error instanceof TrubaError && ["NOQUEUE", "NODOCUMENT"].includes(error.code)) return [];
  throw error;
}
