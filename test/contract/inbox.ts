/** The contract tests for the inbox of every `LogDatabase` (src/log/database/inbox.ts). */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { type TestContext, suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import type {
  InboxClaim,
  InboxPush,
  InboxRead,
  InboxRequest,
  InboxSettlement,
} from "../../src/log/database/inbox.ts";
import type { Cursor, LogDatabase } from "../../src/log/database/log-database.ts";
import { ask, shop } from "./log-database.ts";
import { textsOf } from "./shared-log.ts";

/** An empty database, with the operations that user transactions perform on it. */
export interface InboxUnderTest {
  readonly database: LogDatabase;
  /** Commits the rows. */
  insert(pushes: readonly InboxPush[]): Promise<void>;
  /** Locks the row in an open transaction, until the result is disposed of. */
  lock(number: number): Promise<AsyncDisposable>;
}

const start: Cursor = { position: 0, mark: 0 };
const lostCursor: Cursor = { position: 0, mark: 8 };
const forget = Buffer.from("forget");
const full = "QUEUEFULL it is full";
const missing = "NOQUEUE it is missing";

export function inboxContract(name: string, make: () => InboxUnderTest): void {
  /** Opens a database with the given rows, numbered from 1. */
  async function filled(t: TestContext, given: number | readonly Partial<InboxPush>[]) {
    const made = make();
    const { database } = made;
    t.after(() => database.close());
    await database.open(shop);
    const parts = typeof given === "number" ? Array.from({ length: given }, () => ({})) : given;
    const plain = { verb: "queue.push", target: "jobs", options: "{}", payload: Buffer.of(1) };
    const pushes = parts.map((part): InboxPush => ({ ...plain, id: randomUUID(), ...part }));
    await made.insert(pushes);
    const row = (number: number) => ({ number, id: pushes[number - 1]?.id ?? randomUUID() });
    const exchange = async (part: Partial<InboxRequest>, cursor = start) => {
      const read = { after: 0, count: 1_000, retries: [] };
      const { inbox } = await database.exchange({
        node: 1,
        mark: 7,
        floorMs: 0,
        isBarrier: false,
        logs: [{ log: 0, cursor, batches: [], maxBytes: 0 }],
        inbox: { settlements: [], invalid: [], claims: [], read, ...part },
      });
      return must(inbox);
    };
    const claimOf = (numbers: readonly number[]): InboxClaim => ({
      log: 0,
      rows: numbers.map(row),
      batch: Buffer.from(`push ${numbers.join()}`),
    });
    return {
      pushes,
      row,
      exchange,
      claimOf,
      database,
      lock: (number: number) => made.lock(number),
      /** Resolves with the position of the entry. */
      claim: async (numbers: readonly number[], cursor?: Cursor) =>
        (await exchange({ claims: [claimOf(numbers)] }, cursor)).positions[0],
      settle: (part: Partial<InboxSettlement>, cursor?: Cursor) => {
        const settlement = { log: 0, position: 1, numbers: [], errors: [], batch: undefined };
        return exchange({ settlements: [{ ...settlement, ...part }] }, cursor);
      },
      /** Resolves with the numbers of the rows. */
      read: async (part: Partial<InboxRead> = {}) => {
        const { rows } = await exchange({ read: { after: 0, count: 1_000, retries: [], ...part } });
        return rows.map(({ number }) => number);
      },
      entries: async () => textsOf((await ask(database)).entries),
      summary: async () => {
        const { waiting, first, oldestMs, refused, claimed } = must(await database.inbox.summary());
        return {
          waiting,
          first,
          oldestMs,
          refused: [...refused].sort((a, b) => a.target.localeCompare(b.target)),
          claimed: claimed
            .map(
              ({ log, position, numbers }) =>
                `${log}/${position}: ${[...numbers].sort((a, b) => a - b).join()}`,
            )
            .sort(),
        };
      },
    };
  }

  suite(`inbox contract: ${name}`, { concurrency: 4 }, () => {
    test("a read returns every field and byte of a row", async (t) => {
      const payload = Buffer.from(Array.from({ length: 3_000 }, (_, i) => i % 256));
      const it = await filled(t, [
        { payload, options: '{"dedup": "é\\"", "priority":"-1"}' },
        { payload: Buffer.alloc(0) },
        { verb: "session.new", target: "o'kind", payload: undefined },
      ]);
      const rows = it.pushes.map((push, i) => ({ ...push, number: i + 1, wasRefused: false }));
      // Other tests have transactions open in the same database.
      const { open: _, ...answer } = await it.exchange({});
      assert.deepEqual(answer, { positions: [], first: 1, last: 3, rows, isQuiet: true });
    });

    test("a read respects after and count, and reports the first row's number without reading it", async (t) => {
      const it = await filled(t, 5);
      assert.deepEqual(await it.read({ after: 1, count: 2 }), [2, 3]);
      for (const [after, first] of [
        [3, 4],
        [5, 0],
      ] as const) {
        const { open: _, ...answer } = await it.exchange({
          read: { after, count: 0, retries: [] },
        });
        assert.deepEqual(answer, {
          positions: [],
          first,
          ...(first > 0 && { last: 5 }),
          rows: [],
          isQuiet: false,
        });
      }
    });

    test("a read stops after the row that reaches the byte limit", async (t) => {
      const half = limits.inboxReadBytes / 2;
      const sizes = [half, half - 1, 1, 1];
      const it = await filled(
        t,
        sizes.map((bytes) => ({ payload: Buffer.alloc(bytes) })),
      );
      assert.deepEqual(await it.read(), [1, 2, 3]);
    });

    test("a claim takes all its rows or none, and no row is claimed twice", async (t) => {
      const it = await filled(t, 4);
      const claims = [[1, 2], [2, 3], [3, 5], [4]].map(it.claimOf);
      const { positions, rows, first } = await it.exchange({ claims });
      assert.deepEqual([positions, rows.length, first], [[1, 0, 0, 2], 1, 3]);
      await it.settle({ numbers: [1, 2] });
      assert.equal(await it.claim([1, 2]), 0);
      assert.deepEqual(await it.entries(), ["push 1,2", "push 4"]);
    });

    test("a claim fails unless the log cursor and all row ids match", async (t) => {
      const it = await filled(t, 2);
      assert.equal(await it.claim([1], lostCursor), 0);
      const rows = [it.row(1), { number: 2, id: randomUUID() }];
      const claims = [
        { ...it.claimOf([1]), log: 1 },
        { ...it.claimOf([1, 2]), rows },
      ];
      assert.deepEqual((await it.exchange({ claims })).positions, [0, 0]);
      assert.deepEqual([await it.read(), await it.entries()], [[1, 2], []]);
    });

    test("a locked row cannot be claimed, and does not delay other rows", async (t) => {
      const it = await filled(t, 3);
      await using _lock = await it.lock(2);
      const { positions, rows } = await it.exchange({ claims: [it.claimOf([1, 2])] });
      assert.deepEqual(positions, [0]);
      assert.equal(await it.claim(rows.map(({ number }) => number)), 1);
      assert.deepEqual(await it.entries(), ["push 1,3"]);
    });

    test("a settlement needs a valid cursor, and affects only the rows of its claim", async (t) => {
      const it = await filled(t, 4);
      await it.claim([1, 2]);
      await it.claim([3]);
      const errors = [[2, full]] as const;
      await it.settle({ numbers: [1, 2], errors, batch: forget }, lostCursor);
      await it.settle({ log: 1, numbers: [1, 2], errors, batch: forget });
      await it.settle({ numbers: [3, 4] });
      assert.deepEqual(await it.entries(), ["push 1,2", "push 3"]);
      await it.settle({
        numbers: [3, 4],
        errors: [
          [3, full],
          [4, full],
        ],
        batch: forget,
      });
      const { claimed, refused, waiting } = await it.summary();
      assert.deepEqual([claimed, refused, waiting], [["0/1: 1,2", "0/2: 3"], [], 1]);
    });

    test("a settlement's batch is appended only once every rejected row has its error", async (t) => {
      const it = await filled(t, 3);
      await it.claim([1, 2, 3]);
      const errors = [
        [2, full],
        [3, full],
      ] as const;
      const settle = () => it.settle({ numbers: [1, 2, 3], errors, batch: forget });
      {
        await using _lock = await it.lock(2);
        await settle();
        assert.deepEqual(await it.entries(), ["push 1,2,3"]);
        assert.deepEqual((await it.summary()).claimed, ["0/1: 2"]);
      }
      await settle();
      assert.deepEqual(await it.entries(), ["push 1,2,3", "forget"]);
      const { claimed, refused } = await it.summary();
      assert.deepEqual([claimed, refused], [[], [{ target: "jobs", count: 2, error: full }]]);
    });

    test("an invalid row is marked as rejected, unless it is claimed or its id differs", async (t) => {
      const it = await filled(t, 3);
      await it.claim([1]);
      const rows = [it.row(1), it.row(2), { number: 3, id: randomUUID() }];
      await it.exchange({ invalid: rows.map((row) => ({ ...row, error: "BADVALUE bad" })) });
      const { claimed, refused, first } = await it.summary();
      assert.deepEqual([claimed, refused[0]?.count, first], [["0/1: 1"], 1, 3]);
    });

    test("rejected rows are read only as retries, least recently tried first", async (t) => {
      const it = await filled(t, [{}, {}, {}, { target: "other" }, {}]);
      const refuse = (number: number, error: string) =>
        it.exchange({ invalid: [{ ...it.row(number), error }] });
      for (const number of [1, 2, 4]) await refuse(number, full);
      // A missing queue does not count as an attempt.
      await refuse(3, missing);
      assert.deepEqual(await it.read(), [5]);
      assert.deepEqual(await it.read({ after: 9, retries: [["jobs", 2]] }), [1, 3]);
      await it.claim([3]);
      // Rows are ordered by number until the database's clock advances.
      while ((await it.read({ count: 0, retries: [["jobs", 1]] }))[0] === 1) await refuse(1, full);
      const retries = [
        ["other", 9],
        ["jobs", 1],
      ] as const;
      const { rows, isQuiet } = await it.exchange({ read: { after: 0, count: 9, retries } });
      const found = rows.map(({ number, wasRefused }) => [number, wasRefused]);
      assert.deepEqual(
        [found, isQuiet],
        [
          [
            [2, true],
            [4, true],
            [5, false],
          ],
          false,
        ],
      );
    });

    test("the summary covers all rows, and counts a retried row as both rejected and claimed", async (t) => {
      const it = await filled(t, [{}, {}, { target: "other" }, {}, {}, {}]);
      await it.exchange({ invalid: [1, 2, 3].map((n) => ({ ...it.row(n), error: full })) });
      await it.claim([2, 4]);
      const { oldestMs, ...summary } = await it.summary();
      assert.ok(oldestMs >= 0);
      assert.deepEqual(summary, {
        waiting: 2,
        first: 5,
        refused: [
          { target: "jobs", count: 2, error: full },
          { target: "other", count: 1, error: full },
        ],
        claimed: ["0/1: 2,4"],
      });
    });

    test("a page lists rows in every state, each with its claim", async (t) => {
      const it = await filled(t, 4);
      await it.exchange({ invalid: [{ ...it.row(3), error: full }], claims: [it.claimOf([2])] });
      const [, claimed, ...others] = it.pushes.map((push, i) => ({ ...push, number: i + 1 }));
      const rows = [{ ...claimed, log: 0, position: 1 }, ...others];
      assert.deepEqual(await it.database.inbox.page(1), { rows, last: 4 });
      assert.deepEqual((await it.database.inbox.page(4)).rows, []);
    });

    test("the summary of an empty inbox is empty", async (t) => {
      const it = await filled(t, 0);
      const empty = { waiting: 0, first: 0, oldestMs: 0, refused: [], claimed: [] };
      assert.deepEqual(await it.summary(), empty);
    });
  });
}
