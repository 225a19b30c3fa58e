/** Overlapping writes of every kind, which carry the numbers of their calls (P11). */
import assert from "node:assert/strict";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { json } from "../../src/client/definitions.ts";
import type { Truba } from "../../src/client/truba.ts";

/** A schema that answers after a varying number of microtasks, as one that looks something up. */
export const slowSchema: StandardSchemaV1<number, number> = {
  "~standard": {
    version: 1,
    vendor: "test",
    async validate(value: unknown) {
      for (let left = (Number(value) * 7) % 11; left > 0; left--) await Promise.resolve();
      return { value: value as number };
    },
  },
};

/** The targets of a call, and the function that makes it. */
type Kind = [string[], (number: number) => Promise<unknown>];

/** A run keeps this many signals at most. */
const signalsPerRun = 1_000;

export class NumberedWrites {
  /** The kind and the code of each call that has rejected, as in `patch: UNKNOWNOUTCOME`. */
  readonly rejections: string[] = [];
  readonly #db: Truba;
  readonly #calls = new Set<Promise<void>>();
  /** By target: the numbers of the calls that have resolved. */
  readonly #resolved = new Map<string, number[]>();
  readonly #versions: [number, number][] = [];
  readonly #kinds: [string, Kind][];
  #signalsCount = 0;
  #number = 0;
  #session = "";
  #detached = "";
  #append = (_number: number): Promise<void> => assert.fail("not prepared");

  /** Calls of a kind that `without` matches are left out. */
  constructor(db: Truba, without = /^$/) {
    this.#db = db;
    const schema = json<number>();
    const queue = db.queue("{q}events", { schema });
    const slowQueue = db.queue("{q}events", { schema: slowSchema });
    const other = db.queue("other", { schema });
    const group = { group: "customer" };
    const record = async (n: number, values = db.records({ schema })): Promise<void> =>
      void this.#versions.push([n, (await values.set("{q}last", n)).version]);
    const all: Record<string, Kind> = {
      push: [["queue"], (n) => queue.push(n, group)],
      "push with a key": [["queue"], (n) => queue.push(n, { ...group, key: `k${n}` })],
      "push with an id": [["queue"], (n) => queue.push(n, { ...group, requestId: `id-${n}` })],
      "push with a slow schema": [["queue"], (n) => slowQueue.push(n, group)],
      pushMany: [["queue"], (n) => queue.pushMany([n], group)],
      pushEach: [["queue"], (n) => slowQueue.pushEach([{ value: n, ...group }])],
      "push to another queue": [["other"], (n) => other.push(n, group)],
      atomic: [
        ["queue"],
        (n) =>
          db.atomic((g) => {
            g.records().set(`{q}${n % 5}`, "x");
            g.queue("{q}events", { schema: n % 2 ? schema : slowSchema }).push(n, group);
          }),
      ],
      set: [[], (n) => record(n)],
      "set with a slow schema": [[], (n) => record(n, db.records({ schema: slowSchema }))],
      "signal to a session": [["signalled"], (n) => this.#sessions.signal(this.#session, n)],
      append: [["appended"], (n) => this.#append(n)],
      "signal to a run": [["run"], (n) => this.#signal(n)],
      patch: [["document"], (n) => this.#patch(n, {})],
      "patch with an id": [["document"], (n) => this.#patch(n, { requestId: `id-${n}` })],
    };
    this.#kinds = Object.entries(all).filter(([name]) => !without.test(name));
  }

  get pendingCount(): number {
    return this.#calls.size;
  }

  get callsCount(): number {
    return this.#number;
  }

  get #sessions() {
    return this.#db.sessions("notes", { record: slowSchema, silence: "1h" });
  }

  async prepare({ hasDocuments = true } = {}): Promise<this> {
    const db = this.#db;
    await db.queue("{q}events").create();
    await db.queue("other").create();
    await this.#sessions.create();
    this.#session = await this.#sessions.start(undefined, { after: "1h" });
    const session = await this.#sessions.new(undefined, { detached: true });
    this.#detached = session.id;
    this.#append = (number) => session.append(number);
    if (hasDocuments) await db.document("list").put([]);
    return this;
  }

  /** Makes a call of the kind that `draw` selects. Resolves when it has ended in any way. */
  call(draw: number): Promise<void> {
    const [name, [targets, write]] = this.#kinds[draw % this.#kinds.length] ?? assert.fail();
    const number = ++this.#number;
    const call = write(number)
      .then(
        () => targets.forEach((target) => this.#resolvedAt(target).push(number)),
        ({ code, message }: { code: string; message: string }) => {
          const cause = message.includes("a retry on another node") ? " after a failover" : "";
          this.rejections.push(`${name}: ${code}${cause}`);
        },
      )
      .finally(() => this.#calls.delete(call));
    this.#calls.add(call);
    return call;
  }

  /** Asserts that each target has every resolved write once and in order, and none twice. */
  async assertOrdered(): Promise<void> {
    await Promise.all(this.#calls);
    const versions = this.#versions.toSorted(([a], [b]) => a - b).map(([, version]) => version);
    assertRising("the record", versions);
    for (const [target, resolved] of this.#resolved) {
      const stored = await this.#read(target);
      assert.equal(new Set(stored).size, stored.length, `${target}: a write is doubled`);
      const wanted = new Set(resolved);
      const found = stored.filter((number) => wanted.has(number));
      assert.equal(found.length, wanted.size, `${target}: a write is lost`);
      assertRising(target, found);
    }
  }

  #resolvedAt(target: string): number[] {
    return this.#resolved.get(target) ?? this.#resolved.set(target, []).get(target) ?? [];
  }

  #patch(value: number, options: { requestId?: string }) {
    return this.#db.document("list").patch([{ op: "add", path: "/-", value }], options);
  }

  #signal(number: number) {
    const id = `run-${Math.floor(this.#signalsCount++ / signalsPerRun)}`;
    return this.#db.workflows("waits").signal(id, `s${number}`, true, { start: null });
  }

  async #read(target: string): Promise<readonly number[]> {
    const db = this.#db;
    if (target === "document") return (await db.document("list").get()).value as number[];
    if (target === "signalled") return (await this.#sessions.get(this.#session)).records;
    if (target === "appended") return (await this.#sessions.get(this.#detached)).records;
    const numbers: number[] = [];
    if (target === "run") {
      for (let run = 0; run * signalsPerRun < this.#signalsCount; run++) {
        const { signals } = await db.workflows("waits").get(`run-${run}`);
        numbers.push(...signals.map(({ name }) => Number(name.slice(1))));
      }
      return numbers;
    }
    const queue = db.queue(target === "queue" ? "{q}events" : target, { schema: json<number>() });
    for (let after = 0; ;) {
      const page = await queue.peek({ state: "waiting", after, count: 1_000 });
      if (page.length === 0) return numbers;
      numbers.push(...page.map(({ value }) => value));
      after = page.at(-1)?.task ?? 0;
    }
  }
}

export function assertRising(target: string, numbers: readonly number[]): void {
  const at = numbers.findIndex((number, index) => number <= (numbers[index - 1] ?? -Infinity));
  assert.equal(
    at,
    -1,
    `${target} is out of order: ${numbers.slice(Math.max(0, at - 3), at + 4).join()}`,
  );
}
