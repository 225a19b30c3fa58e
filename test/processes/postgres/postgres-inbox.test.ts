/** Pushes inside SQL transactions, against a real PostgreSQL. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { Pool } from "pg";
import { silentLogger } from "../../../src/base/logger.ts";
import {
  type Truba,
  connect,
  json,
  open,
  queue,
  session,
  text as asText,
} from "../../../src/index.ts";
import { inboxWarnings } from "../../../src/server/status/database-status.ts";
import { eventually } from "../../support/checks.ts";
import { ExampleFolder, examplesOf } from "../../support/docs/docs-examples.ts";
import { numerals } from "../../support/numbered.ts";
import { type Instance, type Log, freshLog, instance } from "../../support/postgres/instances.ts";
import {
  PostgresServer,
  noPooler,
  noPostgres,
  sql,
} from "../../support/postgres/postgres-server.ts";
import { begun, committed, untilRows } from "../../support/postgres/transactions.ts";
import { ServerProcess, notBuilt } from "../../support/processes/program.ts";
import { repository } from "../../support/repository.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

// @inputs docs/guides/transactions.md

/** The payloads of a queue's tasks in this state, in order. */
async function texts(db: Truba, name: string, state?: "delayed"): Promise<string[]> {
  const tasks = await db.queue(name).peek({ count: 1_000, ...(state && { state }) });
  return tasks.map((task) => task.text());
}

suite("a push with tx", { skip: noPostgres, concurrency: 4 }, () => {
  let server: PostgresServer;
  before(async () => (server = await PostgresServer.create()));
  after(() => server[Symbol.asyncDispose]());

  async function started(): Promise<Instance & { log: Log }> {
    const log = freshLog(server);
    const made = await instance(log);
    await made.db.queue("jobs").create();
    return { ...made, log };
  }

  test("a push with tx commits or rolls back with the transaction and its savepoints", async () => {
    await using it = await started();
    const jobs = it.db.queue("jobs");
    await using tx = await begun(server);
    await jobs.push("rolled back", { tx });
    await tx.query("ROLLBACK; BEGIN");
    const { inboxId } = await jobs.push("first", { tx });
    await tx.query("SAVEPOINT s");
    await jobs.push("after the savepoint", { tx });
    await tx.query("ROLLBACK TO s");
    await jobs.pushMany(["", "x".repeat(50_000), "é\0"], { tx });
    const { rows } = await tx.query(`SELECT id FROM ${it.log.schema}.inbox ORDER BY number`);
    assert.equal(rows[0].id, inboxId);
    assert.deepEqual(await texts(it.db, "jobs"), []);
    await tx.query("COMMIT");
    await untilRows(it.log, 0);
    assert.deepEqual(await texts(it.db, "jobs"), ["first", "", "x".repeat(50_000), "é\0"]);
    assert.equal((await jobs.push("plain", { tx: undefined })).duplicate, false);
  });

  test("pushEach, pushMany and the SQL function store names, overrides and long keys", async () => {
    await using it = await started();
    const jobs = it.db.queue("jobs");
    const key = "é".repeat(512);
    const options = { name: "mail", maxDeliveries: 3, backoff: { first: "2s" } } as const;
    const push = `SELECT ${it.log.schema}.push`;
    await committed(server, async (tx) => {
      await assert.rejects(jobs.pushEach([{ value: "no" }, { value: "no", priority: 1 }], { tx }), {
        index: 1,
      });
      const items = [
        { value: "a\0", key, ...options },
        { value: "", group: "\0", ...options },
      ];
      assert.equal((await jobs.pushEach(items, { tx })).length, 2);
      await jobs.pushMany(["c"], { tx, ...options });
      await jobs.push("replaced", { tx, delay: "1h", dedup: "d", dedupRule: { for: "pending" } });
      await tx.query(`${push}('jobs', 'd', name => 'mail', max_deliveries => 3, backoff => '2s',
        metadata => 'm', keep_done_for => '1s', keep_done_count => 2, keep_dead => false,
        dedup => 'd', dedup_for => '90d', dedup_extend => true, dedup_replace => true)`);
      await tx.query(`${push}('jobs', 'ignored', dedup => 'd', dedup_until_end => true)`);
      // No call may be ambiguous among the overloads.
      for (const type of ["", "::text", "::varchar"])
        for (const payload of ["'1'", "'1'::varchar", "'1'::bytea", "'1'::json", "'1'::jsonb"])
          for (const rest of [
            "",
            ", priority => 0",
            ", if_exists => 'keep'",
            ", max_deliveries => 1",
          ])
            for (const name of ["'jobs'", "'jobs'::text"])
              await tx.query(`${push}(${name}, ${payload}, key => $1${type}${rest})`, [key]);
    });
    await untilRows(it.log, 0);
    assert.deepEqual(
      (await jobs.peek()).map((task) => [
        task.text(),
        task.name,
        task.maxDeliveries,
        task.backoffMs,
      ]),
      ["a\0", "", "c", "d"].map((text) => [text, "mail", 3, 2_000]),
    );
    const last = (await jobs.peek()).at(-1);
    assert.deepEqual(
      [last?.metadata, last?.keepDoneForMs, last?.keepDoneCount, last?.keepDead],
      ["m", 1_000, 2, false],
    );
  });

  test("a tx whose transaction ends is refused", async (t) => {
    await using it = await started();
    const jobs = it.db.queue("jobs");
    const refused = { code: "BADVALUE", message: /not an open transaction/ };
    await using tx = await begun(server);
    const query = (text: string, values: unknown[]) => tx.query(text, values);
    const sequelize = { query: (text: string, { bind }: { bind: unknown[] }) => query(text, bind) };
    const shapes = [tx, { query }, { sequelize, afterCommit() {}, commit() {} }];
    const statements = t.mock.method(tx, "query").mock;
    for (const shape of shapes) await jobs.push("kept", { tx: shape });
    assert.equal(statements.callCount(), 1 + 2 + 2);
    await tx.query("COMMIT");
    for (const shape of shapes) {
      await assert.rejects(jobs.push("ended", { tx: shape }), refused);
      await tx.query("BEGIN");
      await Promise.all([
        assert.rejects(jobs.push("overtaken", { tx: shape }), refused),
        tx.query("ROLLBACK"),
      ]);
    }
    await tx.query("BEGIN");
    await Promise.all([tx.query("ROLLBACK"), assert.rejects(jobs.push("late", { tx }), refused)]);
    await untilRows(it.log, 0);
    assert.deepEqual(await texts(it.db, "jobs"), ["kept", "kept", "kept"]);
  });

  for (const reportsStatus of [true, false])
    test(`a pg client is refused until it has run BEGIN; pg reports its status: ${reportsStatus}`, async () => {
      await using it = await started();
      const jobs = it.db.queue("jobs");
      await using tx = await begun(server);
      if (!reportsStatus) Object.assign(tx, { getTransactionStatus: undefined });
      await jobs.pushMany(["rolled", "back"], { tx });
      await tx.query("ROLLBACK");
      const refused = { code: "BADVALUE", message: /not an open transaction.*BEGIN/ };
      await assert.rejects(jobs.push("a", { tx }), refused);
      await assert.rejects(jobs.pushMany(["b", "c"], { tx }), refused);
      await assert.rejects(jobs.pushEach([{ value: "d" }, { value: "e" }], { tx }), refused);
      // The BEGIN is still in flight at the push.
      await Promise.all([tx.query("BEGIN"), jobs.push("kept", { tx })]);
      await tx.query("COMMIT");
      await untilRows(it.log, 0);
      assert.deepEqual(await texts(it.db, "jobs"), ["kept"]);
    });

  test("a push with tx and the SQL function both keep the task's options", async () => {
    await using it = await started();
    const jobs = it.db.queue(queue("ranked", { priorities: "any" }));
    await jobs.create();
    const lowest = -(2n ** 63n);
    const at = new Date(Date.now() + 3_600_000);
    const push = `SELECT ${it.log.schema}.push('ranked'`;
    await committed(server, async (tx) => {
      await jobs.push("low", { tx, priority: lowest, group: "g\0é", dedup: "d" });
      await jobs.push("duplicate", { tx, dedup: "d" });
      await jobs.push("at", { tx, at });
      await jobs.push("delay", { tx, delay: "1h", expiry: "2h" });
      await tx.query(`${push}, 'sql é', priority => $1, task_group => 'h')`, [String(lowest)]);
      await tx.query(`${push}, 'sql duplicate', dedup => 'd')`);
      await tx.query(`${push}, json_build_object('at', 1), run_at => $1)`, [at]);
      await tx.query(`${push}, '{"b":2}'::jsonb, delay => '1 hour', expiry => '2 hours')`);
    });
    await untilRows(it.log, 0);
    const waiting = await jobs.peek({ state: "waiting", count: 10 });
    assert.deepEqual(
      waiting.map((task) => [task.text(), task.priority, task.group]),
      [
        ["low", lowest, "g\0é"],
        ["sql é", lowest, "h"],
      ],
    );
    const delayed = ["at", "delay", '{"at" : 1}', '{"b": 2}'];
    assert.deepEqual(await texts(it.db, "ranked", "delayed"), delayed);
  });

  test(
    "a task with a key is found, moved, cancelled and awaited right after its commit",
    { skip: notBuilt },
    async () => {
      await using it = await started();
      const { url, schema } = it.log;
      using folder = new TemporaryDirectory();
      const flags = ["--log", url, "--log-schema", schema, "--partitions", "1"];
      await using younger = await ServerProcess.start({ data: folder.path, flags });
      await using connected = await connect(younger.address);
      await using tx = await begun(server);
      const echo = queue("echo", { result: json<string>() });
      await it.db.queue(echo).create();
      await using _ = it.db.queue(echo).work((task) => task.text());
      for (const [key, db] of Object.entries({ embedded: it.db, connected })) {
        const commit = async (name: string, text: string): Promise<void> => {
          // More rows than one read takes, so that the task is still in the inbox after the commit.
          await tx.query(`SELECT ${schema}.push('default', 'x') FROM generate_series(1, 600)`);
          await db.queue(name).push(text, { tx, key });
          await tx.query("COMMIT; BEGIN");
        };
        const jobs = db.queue("jobs");
        await commit("jobs", "cancelled");
        assert.equal(await jobs.cancel({ key }), true);
        assert.equal(await jobs.cancel({ key }), false);
        await commit("jobs", "moved");
        await jobs.move({ key }, { delay: "1h" });
        assert.equal((await jobs.task({ key }))?.state, "delayed");
        for (const text of ["first", "not the kept result"]) {
          await commit("echo", text);
          assert.equal(await db.queue(echo).result({ key }), text);
        }
      }
    },
  );

  test("a key keeps the first push of a transaction, and replace keeps the last", async () => {
    await using it = await started();
    const push = `SELECT ${it.log.schema}.push`;
    await committed(server, async (tx) => {
      for (const n of [1, 2]) {
        await it.db.queue("jobs").push(`a${n}`, { tx, key: "a" });
        await tx.query(`${push}('jobs', 'b${n}', key => 'b')`);
        await it.db.queue("jobs").push(`c${n}`, { tx, key: "c", ifExists: "replace" });
        await tx.query(`${push}($1, $2::jsonb, key => $3, if_exists => 'replace')`, [
          "jobs",
          n,
          "é",
        ]);
      }
      await tx.query(`${push}('jobs'::varchar, 'no key', key => NULL)`);
    });
    assert.equal((await it.db.queue("jobs").task({ key: "é" }))?.state, "waiting");
    assert.deepEqual(await texts(it.db, "jobs"), ["a1", "b1", "c2", "2", "no key"]);
  });

  test("a session that is started with tx reaches its handler", async () => {
    await using it = await started();
    const orders = it.db.sessions(session("orders", { record: asText() }));
    await orders.create();
    await committed(server, async (tx) => {
      await orders.start("order 7", { tx, tag: "shop" });
      await orders.start(undefined, { tx });
    });
    const seen: string[][] = [];
    await using _ = orders.handle(({ records }) => {
      seen.push([...records]);
      return { delete: true };
    });
    await eventually(
      () => seen.length === 2,
      () => `the handler saw ${JSON.stringify(seen)}`,
    );
    assert.deepEqual(
      seen.sort((a, b) => a.length - b.length),
      [[], ["order 7"]],
    );
  });

  test("each committed start creates one run, and a reused id with another input stays refused", async () => {
    await using it = await started();
    const orders = it.db.workflows("order");
    await using tx = await begun(server);
    await orders.start("rolled back", { tx });
    await tx.query("ROLLBACK; BEGIN");
    const { id } = await orders.start(undefined, { tx });
    for (const input of ["é", "é", "other"]) await orders.start(input, { tx, id: "order-7" });
    assert.deepEqual(await orders.list(), []);
    await tx.query("COMMIT");
    await untilRows(it.log, 1, "error LIKE 'EXISTS run \"order-7\"%'");
    await untilRows(it.log, 1);
    await eventually(() => /refused push.*"workflow order"/.test(inboxWarnings(it.node).join()));
    await using _ = orders.work((_ctx, input) => Promise.resolve(input ?? "none"));
    assert.deepEqual([await orders.result(id), await orders.result("order-7")], ["none", "é"]);
    assert.equal((await orders.list()).length, 2);
  });

  test("a run that a transaction starts has its delay, timeout and group", async () => {
    await using it = await started();
    await using tx = await begun(server);
    const options = { tx, id: "late", delay: 60_000, timeout: 1_000 };
    await it.db.workflows("order").start(1, options);
    const { id } = await it.db.workflows("order").start(1, { tx, group: "g" });
    await tx.query("COMMIT");
    await untilRows(it.log, 0);
    assert.equal((await it.db.workflows("order").get(id)).group, "g");
    const { createdAtMs, dueAtMs, deadlineAtMs } = await it.db.workflows("order").get("late");
    assert.deepEqual([dueAtMs, deadlineAtMs], [createdAtMs + 60_000, createdAtMs + 61_000]);
  });

  test("a push rejects invalid input without using the transaction", async () => {
    await using it = await started();
    const jobs = it.db.queue("jobs");
    await using tx = await begun(server);
    await assert.rejects(jobs.push("x", { tx, priority: 0.5 }), /priority is 0.5/);
    await assert.rejects(jobs.push("x".repeat(2 ** 20 + 1), { tx }), { code: "PAYLOADTOOLARGE" });
    await assert.rejects(
      jobs.push("x", { tx, requestId: "a" }),
      /requestId cannot be used with tx/,
    );
    await assert.rejects(jobs.push("x", { tx: {} as never }), /tx is an object without query/);
    await assert.rejects(jobs.push("x", { tx: null as never }), /tx is null/);
    const pool = new Pool({ connectionString: server.url });
    await assert.rejects(jobs.push("x", { tx: pool }), {
      code: "BADVALUE",
      message: /^tx is a pg Pool/,
    });
    await assert.rejects(jobs.push("x", { tx, signal: AbortSignal.abort("stop") }), /stop/);
    const never = { tx, expiry: "1h", at: "2999-01-01" } as const;
    await assert.rejects(jobs.push("x", never), /could never run/);
    await assert.rejects(jobs.pushMany(["x"], never), /could never run/);
    await jobs.push("good", { tx });
    await tx.query("COMMIT");
    await untilRows(it.log, 0);
    assert.deepEqual(await texts(it.db, "jobs"), ["good"]);
  });

  test("a push that breaks its definition is refused before the commit, unless the queue allows it", async () => {
    await using it = await started();
    const small = it.db.queue(queue("small", { maxPayload: 4, priorities: { min: 1, max: 3 } }));
    const tooLarge = {
      code: "PAYLOADTOOLARGE",
      message: 'payload is 5 bytes; queue "small" allows 4',
    };
    const outOfRange = { code: "PRIORITYOUTOFRANGE" };
    await committed(server, async (tx) => {
      // The queue exists only in the second round.
      for (let round = 0; round < 2; round++) {
        await assert.rejects(small.push("12345", { tx, priority: 1 }), tooLarge);
        await assert.rejects(small.pushMany(["1", "12345"], { tx, priority: 1 }), tooLarge);
        await assert.rejects(small.push("x", { tx, priority: 4n }), outOfRange);
        await assert.rejects(small.push("x", { tx }), outOfRange);
        await small.create();
      }
      await assert.rejects(it.db.queue("jobs").push("x", { tx, priority: 1 }), outOfRange);
      await it.db.queue("small").push("name", { tx, priority: 1 });
      await small.alter({ maxPayload: 5 });
      await Promise.all(["12345", "1234"].map((text) => small.push(text, { tx, priority: 3 })));
    });
    await untilRows(it.log, 0);
    assert.deepEqual(await texts(it.db, "small"), ["name", "12345", "1234"]);
  });

  test("the SQL function's errors name the argument, its value and its limit", async () => {
    await using it = await started();
    for (const [given, message] of [
      ["'a b', 'x'", /queue is 'a b'; it must be 1 to 255 printable/],
      ["NULL, 'x'", /queue is NULL/],
      ["'q', NULL", /payload is NULL/],
      ["'q', repeat('x', 1048577)", /payload is 1048577 bytes; the limit is 1048576/],
      ["'q', 'x', delay => '-1s'", /delay is -00:00:01; it must be from 0 ms to 10 years/],
      ["'q', 'x', delay => '1h', expiry => '1h'", /would expire before it is due/],
      ["'q', 'x', run_at => now() + '1d', expiry => '1h'", /would expire before it is due/],
      ["'q', 'x', expiry => '0s'", /expiry is 00:00:00; it must be from 1 ms/],
      ["'q', 'x', run_at => 'infinity'", /run_at is infinity; it must be in the years/],
      ["'q', 'x', delay => '1s', run_at => now()", /use one of them/],
      ["'q', 'x', key => repeat('é', 513)", /key is 'é+'; it must be 1 to 1024 bytes/],
      ["'q', 'x', name => ''", /name is ''; it must be 1 to 128 bytes/],
      ["'q', 'x', max_deliveries => -1", /max_deliveries is -1; it must be from 0/],
      ["'q', 'x', backoff => '2 s', backoff_max => '1 s'", /above backoff_max/],
      ["'q', 'x', key => 'k', if_exists => 'skip'", /if_exists is 'skip'; it must be keep or/],
      ["'q', 'x', if_exists => 'keep'", /if_exists is given, but key is NULL/],
      ["'q', 'x', keep_done => false, keep_done_count => 1", /keep_done is false, but/],
      ["'q', 'x', keep_dead_count => -1", /keep_dead_count is -1/],
      ["'q', 'x', metadata => repeat('x', 2049)", /it must be 1 to 2048 bytes/],
      ["'q', 'x', dedup_for => '1s'", /require dedup/],
      ["'q', 'x', dedup => 'd', dedup_extend => true", /dedup_extend requires dedup_for/],
      ["'q', 'x', dedup => 'd', dedup_replace => true", /dedup_replace requires/],
      ["'q', 'x', dedup => ''", /dedup is ''; it must be 1 to 1024 bytes/],
      ["'q', 'x', task_group => repeat('é', 65)", /task_group is 'é+'; it must be 1 to 128/],
    ] as const) {
      const call = sql(server.url, `SELECT ${it.log.schema}.push(${given})`);
      await assert.rejects(call, { code: "22023", message });
    }
  });

  test("a push rejects a transaction in another database or on another log", async () => {
    await using it = await started();
    const jobs = it.db.queue("jobs");
    await server.sql(`CREATE DATABASE ${it.log.schema}`);
    const other = { ...it.log, url: server.url.replace(/\/postgres(?=\?|$)/, `/${it.log.schema}`) };
    const push = () => committed(other, (tx) => jobs.push("x", { tx }));
    await assert.rejects(push(), { code: "BADCONFIG", message: /schema .* does not exist/ });
    await using _ = await instance(other);
    await assert.rejects(push(), { code: "BADCONFIG", message: /holds another log/ });
    await using tx = await begun(server);
    await assert.rejects(tx.query("SELECT 1 / 0"));
    await assert.rejects(jobs.push("x", { tx }), { code: "25P02" });
  });

  test("an open transaction delays no other push, and its row is found after a late commit", async () => {
    await using it = await started();
    const jobs = it.db.queue("jobs");
    await using slow = await begun(server);
    await jobs.push("slow", { tx: slow });
    for (let round = 0; round < 3; round++)
      await server.sql(`SELECT ${it.log.schema}.push('jobs', 'x') FROM generate_series(1, 900)`);
    await jobs.push("plain");
    await untilRows(it.log, 0);
    assert.equal((await jobs.count()).waiting, 2_701);
    await slow.query("COMMIT");
    await untilRows(it.log, 0);
    assert.equal((await jobs.count()).waiting, 2_702);
  });

  for (const [where, between] of [
    ["within a transaction", "SAVEPOINT later"],
    ["from one transaction to the next", "COMMIT; BEGIN"],
  ])
    test(`pushes keep their order ${where}, with thousands of others in between`, async () => {
      await using it = await started();
      const push = `SELECT ${it.log.schema}.push`;
      const others = `${push}('default', 'x') FROM generate_series(1, 2500)`;
      for (let n = 0; n < 6; n += 2) {
        await using older = await begun(server);
        await older.query("SELECT pg_current_xact_id()");
        await using tx = await begun(server);
        await tx.query("SAVEPOINT first");
        await it.db.queue("jobs").push(String(n), { tx });
        await older.query(`SAVEPOINT s; ${others}; ROLLBACK TO s; ${others}; COMMIT`);
        await untilRows(it.log, 0);
        await tx.query(`${between}; ${push}('jobs', '${n + 1}'); COMMIT`);
        await untilRows(it.log, 0);
      }
      assert.deepEqual(await texts(it.db, "jobs"), numerals(6));
    });

  test("rows wait while no instance runs, and three instances push each once, in order", async () => {
    const first = await started();
    const { log } = first;
    await first.db.close();
    await server.sql(`SELECT ${log.schema}.push('jobs', n::text) FROM generate_series(0, 899) n`);
    const all = await Promise.all([instance(log), instance(log), instance(log)]);
    try {
      await untilRows(log, 0);
      for (const { db } of all) assert.deepEqual(await texts(db, "jobs"), numerals(900));
    } finally {
      await Promise.all(all.map(({ db }) => db.close()));
    }
  });

  test("refused rows keep their error, delay no others, and enter in order once the queue exists", async () => {
    await using it = await started();
    const { schema } = it.log;
    await committed(server, async (tx) => {
      await tx.query(`SELECT ${schema}.push('later', n::text) FROM generate_series(0, 49) n`);
      await tx.query(`INSERT INTO ${schema}.inbox (id, verb, target, options, payload)
        VALUES (gen_random_uuid(), 'queue.push', 'jobs', '{"priority": "é"}', '')`);
      await it.db.queue("jobs").push("good", { tx });
    });
    await untilRows(it.log, 50, `error LIKE 'NOQUEUE %later%' AND position IS NULL`);
    await untilRows(it.log, 1, `error LIKE 'BADVALUE the row is malformed%'`);
    assert.deepEqual(await texts(it.db, "jobs"), ["good"]);
    await eventually(
      () => it.said.some((line) => /push to later was rejected.*NOQUEUE/.test(line)),
      () => it.said.join("\n"),
    );
    await it.db.queue("later").create();
    await untilRows(it.log, 1);
    assert.deepEqual(await texts(it.db, "later"), numerals(50));
    assert.deepEqual(it.node.partitions[0]?.stack.inbox.positions(), []);
  });

  test("a refused push that may have replaced a newer task is reported with its key", async () => {
    await using it = await started();
    const later = it.db.queue("later");
    await committed(server, async (tx) => {
      await later.push("plain", { tx, key: "a" });
      await later.push("old", { tx, key: "b", ifExists: "replace" });
    });
    await untilRows(it.log, 2, "error IS NOT NULL");
    await later.create();
    await untilRows(it.log, 0);
    const lines = it.said.filter((line) => line.includes("may have replaced a newer task"));
    assert.equal(lines.length, 1);
    assert.match(lines.join(), /push to later with the key "b"/);
  });

  test("rows enter a full queue as it drains, skipping a row that can never fit", async () => {
    await using it = await started();
    const small = it.db.queue(queue("small", { maxSize: 5 }));
    await small.create();
    await committed(server, async (tx) => {
      await small.pushMany(numerals(6), { tx });
      for (const text of numerals(12)) await small.push(text, { tx });
    });
    await untilRows(it.log, 8, "error LIKE 'QUEUEFULL %'");
    const done: number[] = [];
    await using _ = small.work((task) => void done.push(Number(task.text())));
    await untilRows(it.log, 1);
    await eventually(
      () => done.length === 12,
      () => `done: ${done.join()}`,
    );
    assert.deepEqual(done.sort((a, b) => a - b).map(String), numerals(12));
  });

  test(
    "a connected client pushes with tx even while the server is down",
    { skip: notBuilt },
    async () => {
      const log = freshLog(server);
      using folder = new TemporaryDirectory();
      const flags = ["--log", log.url, "--log-schema", log.schema, "--partitions", "1"];
      const node = await ServerProcess.start({ data: folder.path, flags });
      await using db = await connect(node.address).finally(() => node.end("SIGKILL"));
      const jobs = db.queue("default");
      await committed(server, async (tx) => {
        await assert.rejects(jobs.push("x", { tx, dedup: "" }), /dedup is 0 bytes/);
        await jobs.push("connected", { tx });
      });
      await using next = await instance(log);
      await untilRows(log, 0);
      assert.deepEqual(await texts(next.db, "default"), ["connected"]);
      await db.close();
      await assert.rejects(
        committed(server, (tx) => jobs.push("x", { tx })),
        { code: "CLOSED" },
      );
    },
  );

  test(
    "a push with tx arrives through a pooler, which delivers no notifications",
    { skip: noPooler },
    async () => {
      await using pooler = await server.pooler();
      await using it = await instance(freshLog(pooler));
      await committed(pooler, (tx) => it.db.queue("default").push("pooled", { tx }));
      assert.equal((await it.db.queue("default").pop({ wait: "30s" }))?.text(), "pooled");
    },
  );

  test("rows wait in the database while memory is full", async () => {
    const log = freshLog(server);
    const options = { log: log.url, logSchema: log.schema, logger: silentLogger };
    await using db = await open({ memory: true, maxMemory: "32MiB", ...options });
    const jobs = db.queue("default");
    await db.queue("ballast").create();
    await assert.rejects(
      async () => {
        for (;;) await db.queue("ballast").pushMany(Array(500).fill("x".repeat(500)));
      },
      { code: "MEMORYFULL" },
    );
    await committed(server, (tx) => jobs.push("waits", { tx }));
    assert.equal(await jobs.pop({ wait: "300ms" }), undefined);
    await untilRows(log, 1, "error IS NULL AND position IS NULL");
    await db.queue("ballast").purge();
    assert.equal((await jobs.pop({ wait: "30s" }))?.text(), "waits");
  });

  test("the transaction guide's examples run as documented", async () => {
    const page = readFileSync(join(repository, "docs/guides/transactions.md"), "utf8");
    const examples = examplesOf(page);
    using folder = new TemporaryDirectory();
    const url = { "postgres://app@127.0.0.1/appdb": server.url };
    const ran = new ExampleFolder(folder.path, examples, url);
    const [errors, [outcome]] = await Promise.all([ran.typeErrors(), ran.outcomes()]);
    assert.deepEqual([errors, outcome?.error], ["", undefined]);
    assert.deepEqual(
      outcome?.printed.filter((line) => !line.includes("synchronous standby")),
      examples[0]?.expected,
    );
    for (const [statement] of page.matchAll(/^(SELECT|DELETE) .*$/gm)) await server.sql(statement);
  });

  test("a lone worker gets tasks in the commit that claims them, without starving a second one", async () => {
    await using a = await started();
    const { log } = a;
    const handledBy: Instance[] = [];
    const work = (at: Instance) => at.db.queue("jobs").work(() => void handledBy.push(at));
    const pushInTurn = async (count: number): Promise<void> => {
      for (handledBy.length = 0; handledBy.length < count;) {
        const wanted = handledBy.length + 1;
        await server.sql(`SELECT ${log.schema}.push('jobs', 'marker')`);
        await eventually(() => handledBy.length === wanted);
        await untilRows(log, 0);
      }
    };
    work(a);
    await pushInTurn(12);
    // The entries of one round trip have the same mark.
    const shared = await server.sql(`SELECT count(*) FROM ${log.schema}.entries claim
      JOIN ${log.schema}.entries next USING (mark)
      WHERE position('marker' IN claim.batch) > 0 AND next.position > claim.position`);
    assert.ok(Number(shared) >= 2, `${shared} claims share their commit with a pop`);
    await using b = await instance(log);
    work(b);
    for (let round = 0; !handledBy.includes(b); round++) {
      assert.ok(round < 25, "the second worker gets no task");
      await pushInTurn(8);
    }
  });

  test("a waiting row that an operator is deleting delays no other row", async () => {
    const first = await started();
    const { log } = first;
    await first.db.close();
    await server.sql(`SELECT ${log.schema}.push('jobs', n::text) FROM generate_series(0, 2) n`);
    await using operator = await begun(server);
    await operator.query(`DELETE FROM ${log.schema}.inbox WHERE payload = '1'`);
    await using it = await instance(log);
    await untilRows(log, 1);
    await operator.query("ROLLBACK");
    await untilRows(log, 0);
    assert.deepEqual(await texts(it.db, "jobs"), ["0", "2", "1"]);
  });

  test("a missing session kind does not block retries for a queue of the same name", async () => {
    await using it = await started();
    await committed(server, async (tx) => {
      await it.db.sessions("later").start("x", { tx });
      await it.db.queue("later").push("x", { tx });
    });
    await untilRows(it.log, 2, "error IS NOT NULL");
    await it.db.queue("later").create();
    await untilRows(it.log, 1);
    await untilRows(it.log, 1, "error LIKE 'NOKIND %'");
  });

  test("a refused row that an operator has locked delays no other row", async () => {
    await using it = await started();
    await server.sql(`SELECT ${it.log.schema}.push('later', n::text) FROM generate_series(0, 2) n`);
    await untilRows(it.log, 3, "error IS NOT NULL");
    await using operator = await begun(server);
    await operator.query(`DELETE FROM ${it.log.schema}.inbox WHERE payload = '0'`);
    await it.db.queue("later").create();
    await untilRows(it.log, 1);
    await operator.query("COMMIT");
    assert.deepEqual(await texts(it.db, "later"), ["1", "2"]);
  });
});
