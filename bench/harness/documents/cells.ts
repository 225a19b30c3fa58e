/**
 * The benchmark cells, identical for every library. B1 and B3 follow
 * github.com/dmonad/crdt-benchmarks (js-lib/b1.js, b3.js) with N = 6000; the healed partition is an
 * addition. Each cell verifies its result.
 */
import { isDeepStrictEqual } from "node:util";
import { pick } from "../../../simulator/draws.ts";
import { must } from "../../../src/base/assert.ts";
import { randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import type { Json } from "../../../src/base/json.ts";
import { spread } from "../measure.ts";
import { type Client, type Library, type Update, bytesOf } from "./library.ts";

const count = 6_000;
/** 20√N. */
const clientCount = Math.floor(Math.sqrt(count)) * 20;
/** The number of B3 clients timed while applying all updates as one batch. */
const batchRuns = 5;
/** The time limit for applying updates one by one. */
export const patienceMs = 1_000;
const records = 480;
const fields = ["name", "price", "count", "note"];

/** Milliseconds and bytes, as far as the cell has them. */
export interface Measurement {
  /**
   * The compared time. B1: all edits and their transfer to the other client. B3: one client takes
   * all updates at once. Heal: the other side's edits in one batch.
   */
  readonly timeMs: number;
  /**
   * B3.1: the time to apply the updates one by one, in order and in reverse. Infinity if it exceeds
   * {@link patienceMs}.
   */
  readonly singleMs?: number;
  readonly reverseMs?: number;
  /** The encoded state, with its history. */
  readonly documentBytes: number;
}

interface Cell {
  readonly title: string;
  run(library: Library): Measurement;
}

export const cells = {
  "B1.8": { title: "append numbers", run: (library) => insertAll(library, appended) },
  "B1.10": { title: "prepend numbers", run: (library) => insertAll(library, prepended) },
  "B1.11": {
    title: "insert numbers at random places",
    run: (library) => insertAll(library, scattered),
  },
  "B3.1": {
    title: "set a number in a map",
    run: (library) =>
      meet(library, (client, at) => client.setMember("v", at), { isAlsoOneByOne: true }),
  },
  "B3.2": {
    title: "set an object in a map",
    run: (library) =>
      meet(library, (client, at) => client.setMember("v", { name: String(at), address: "here" })),
  },
  "B3.3": {
    title: "set a long string in a map",
    run: (library) =>
      meet(library, (client, at) => client.setMember("v", String(at).repeat(clientCount))),
  },
  "B3.4": {
    title: "insert in a list",
    run: (library) => meet(library, (client, at) => client.insert(0, String(at))),
  },
  heal: { title: "join the sides of a partition", run: heal },
} satisfies Record<string, Cell>;

export type CellName = keyof typeof cells;

interface Insertion {
  readonly index: number;
  readonly value: number;
}

function appended(random: SeededRandom): Insertion[] {
  return Array.from({ length: count }, (_, index) => ({ index, value: random.u32() >>> 1 }));
}

function prepended(random: SeededRandom): Insertion[] {
  return Array.from({ length: count }, () => ({ index: 0, value: random.u32() >>> 1 }));
}

function scattered(random: SeededRandom): Insertion[] {
  return Array.from({ length: count }, (_, length) => ({
    index: randomBelow(random, length + 1),
    value: random.u32() >>> 1,
  }));
}

function insertAll(library: Library, draw: (random: SeededRandom) => Insertion[]): Measurement {
  const insertions = draw(new SeededRandom(42));
  const expected: number[] = [];
  for (const { index, value } of insertions) expected.splice(index, 0, value);
  const updates: Update[] = [];
  const first = library.create((update) => updates.push(update));
  const second = library.create();
  const editMs = timed(() => {
    for (const { index, value } of insertions) first.insert(index, value);
  });
  const otherMs = timed(() => {
    for (const update of updates) second.receive(update);
  });
  check(library, "items", first.items(), expected);
  check(library, "items", second.items(), expected);
  return {
    timeMs: editMs + otherMs,
    documentBytes: storedBytes(library, first, (client) => client.items()),
  };
}

/** Every client makes one concurrent change; then some clients receive all changes. */
function meet(
  library: Library,
  change: (client: Client, at: number) => void,
  { isAlsoOneByOne = false } = {},
): Measurement {
  const updates: Update[] = [];
  const clients = Array.from({ length: clientCount }, () =>
    library.create((update) => updates.push(update)),
  );
  for (const [at, client] of clients.entries()) change(client, at);
  const [reference, ...others] = clients;
  must(reference).receiveAll(updates);
  const all = others.slice(0, batchRuns).map((client) => timed(() => client.receiveAll(updates)));
  const singly = isAlsoOneByOne && {
    singleMs: oneByOne(must(others[batchRuns]), updates),
    reverseMs: oneByOne(must(others[batchRuns + 1]), updates.toReversed()),
  };
  for (const client of others.slice(0, batchRuns))
    check(library, "content", content(client), content(must(reference)));
  return {
    timeMs: spread(all).median,
    ...singly,
    documentBytes: storedBytes(library, must(reference), content),
  };
}

function content(client: Client): Json {
  return [client.members(), client.items()];
}

function heal(library: Library): Measurement {
  const start = library.records(records, fields);
  const [left, right] = [library.load(start), library.load(start)];
  const edits = library.healEdits;
  const random = new SeededRandom(7);
  for (let edit = 0; edit < 2 * edits; edit++) {
    const side = edit % 2 === 0 ? left : right;
    const field = pick(random, fields);
    side.setField(randomBelow(random, records), field, random.u32());
  }
  const toLeft = left.missing(right);
  const toRight = right.missing(left);
  const timeMs = timed(() => left.receiveAll(toLeft));
  right.receiveAll(toRight);
  check(library, "fields", left.fields(), right.fields());
  return {
    timeMs,
    documentBytes: storedBytes(library, left, (client) => client.fields()),
  };
}

function storedBytes(library: Library, client: Client, look: (client: Client) => Json): number {
  const state = client.encode();
  check(library, "loaded", look(library.load(state)), look(client));
  return bytesOf(state);
}

function oneByOne(client: Client, updates: readonly Update[]): number {
  const start = performance.now();
  for (const update of updates) {
    client.receive(update);
    if (performance.now() - start > patienceMs) return Infinity;
  }
  return performance.now() - start;
}

function timed(work: () => void): number {
  const start = performance.now();
  work();
  return performance.now() - start;
}

function check(library: Library, what: string, actual: Json, expected: Json): void {
  if (isDeepStrictEqual(actual, expected)) return;
  const [text, wanted] = [JSON.stringify(actual), JSON.stringify(expected)];
  throw new Error(`${library.name}: ${what} ${text.slice(0, 200)} is not ${wanted.slice(0, 200)}`);
}
