/** An embedded database whose disk fails a sync. */
import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { format } from "node:util";
import { must } from "../../../src/base/assert.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import { Caller } from "../../../src/client/caller.ts";
import { type Truba, open, queue, session } from "../../../src/index.ts";
import { refusal, until } from "../../support/checks.ts";
import { TemporaryDirectory, freePort } from "../../support/resources.ts";
import { type FaultShim, suiteWithShim } from "../../support/processes/fault-shim.ts";

/** Also records what is printed to standard error. */
class FailingFolder extends TemporaryDirectory {
  readonly printed: string[] = [];
  readonly #shim: FaultShim;

  constructor(t: TestContext, shim: FaultShim) {
    super();
    this.#shim = shim;
    for (const level of ["warn", "error"] as const)
      t.mock.method(console, level, (...line: unknown[]) => this.printed.push(format(...line)));
    t.after(() => this.heal());
  }

  failSyncs(): void {
    this.#shim.set([{ call: "fdatasync", fault: "EIO", part: "/" }]);
  }

  heal(): void {
    this.#shim.set([]);
  }
}

async function assertFails(work: Parameters<typeof refusal>[0], code = "STOPPED"): Promise<void> {
  const error = await refusal(work);
  assert.match(error.message, /emergency stop: .*EIO.*open the database again/);
  assert.deepEqual([error.code, error.retryable], [code, false]);
}

async function drain(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of items);
}

suiteWithShim("an emergency stop of an embedded node", (shim) => {
  const writes: Record<string, (db: Truba) => Promise<unknown>> = {
    "a write with a request id": (db) => db.records().set("key", "1", { requestId: "own" }),
    "an atomic group": (db) => db.atomic((group) => void group.records().set("key", "1")),
    "a document change": (db) => db.document("board").put({ a: 2 }),
  };
  for (const [name, write] of Object.entries(writes))
    test(`P7: ${name} in flight has an unknown outcome`, async (t) => {
      using folder = new FailingFolder(t, shim);
      const attempt = async (data: string): Promise<TrubaError> => {
        folder.heal();
        await using db = await open(join(folder.path, data));
        await db.document("board").put({ a: 1 });
        folder.failSyncs();
        return await refusal(write(db));
      };
      // The fault may hit one of the node's own syncs first, so that the write never gets in flight.
      let error = await attempt("first");
      for (let count = 0; count < 5 && error.code === "STOPPED"; count++)
        error = await attempt(`again-${count}`);
      await assertFails(Promise.reject(error), "UNKNOWNOUTCOME");
    });

  test("fails later calls with the cause, and releases the directory and the ports", async (t) => {
    using folder = new FailingFolder(t, shim);
    await using db = await open(folder.path);
    const records = db.records();
    await records.set("key", "kept");
    await db.queue("default").push("held");
    const task = must(await db.queue("default").pop());
    const port = await freePort();
    const { url } = await db.listen({ port });
    folder.failSyncs();
    const first = await refusal(records.set("a", "1"));
    await assertFails(
      Promise.reject(first),
      first.code === "STOPPED" ? "STOPPED" : "UNKNOWNOUTCOME",
    );
    for (const call of [
      () => records.get("key"),
      () => records.set("key", "refused"),
      () => db.document("board").get(),
      () => db.where("key"),
      () => db.metrics(),
      () => db.listen({ port }),
      () => db.backup(join(folder.path, "backup")),
      () => db.finishUpgrade(),
      () =>
        db
          .queue("default")
          .work({}, () => {})
          .finished(),
      () => task.ack(),
    ])
      await assertFails(call);
    assert.match(folder.printed.join("\n"), /^truba: .*emergency stop: .*EIO/m);

    folder.heal();
    await using again = await open(folder.path, { waitForData: "1m" });
    await assert.rejects(fetch(`${url}/health/live`));
    await db.close();
    await again.listen({ port });
    assert.equal(must(await again.records().get("key")).text(), "kept");
  });

  test("ends every worker, iterator and waiting call with the cause", async (t) => {
    using folder = new FailingFolder(t, shim);
    await using db = await open(folder.path, { sessions: [session("busy")] });
    const [busy, idle] = [db.queue(queue("busy", { keep: "1h" })), db.queue("default")];
    await busy.create();
    const { task } = await busy.push("task");
    await db.sessions("busy").start("record");
    await db.document("board").put({});
    const signals: AbortSignal[] = [];
    const block = async ({ signal }: { signal: AbortSignal }): Promise<void> => {
      signals.push(signal);
      await once(signal, "abort");
    };
    const errors = new Map<string, unknown>();
    const reporting = (name: string) => ({
      onError: (error: unknown) => void errors.set(name, errors.get(name) ?? error),
    });
    const flow = db.workflows("flow");
    const workers = [
      busy.work(reporting("busy"), (_, context) => block(context)),
      idle.work(reporting("idle"), () => {}),
      db.sessions("busy").handle(reporting("sessions"), (_, context) => block(context)),
      flow.work(reporting("flow"), (ctx) => ctx.step("step", block)),
    ];
    const { id } = await flow.start(null);
    const ends = [
      ...workers.map((worker) => worker.finished()),
      idle.pop({ wait: "1m" }),
      busy.result(task),
      flow.result(id),
      drain(idle.consume()),
      drain(busy.events()),
      drain(flow.events(id)),
      drain(db.document("board").subscribe()),
      drain(db.document("missing").subscribe()),
    ].map((end) => assertFails(end));
    await until(() => signals.length === 3);
    await db.records().set("before", "1");
    folder.failSyncs();
    await refusal(db.records().set("key", "1"));
    await nextTurn();
    assert.equal(errors.size, workers.length);
    await Promise.all(ends);
    for (const error of [...errors.values(), ...signals.map(({ reason }): unknown => reason)])
      await assertFails(Promise.reject(error));
  });

  test("a shared directory names the cause while its disk fails, and then recovers", async (t) => {
    using folder = new FailingFolder(t, shim);
    await using db = await open(folder.path, { shared: true, timeout: "1s" });
    const handled: string[] = [];
    db.queue("default").work({}, (task) => void handled.push(task.text()));
    await using patient = await open(folder.path, { shared: "client" });
    folder.failSyncs();
    await refusal(db.records().set("key", "1"));
    await until(() => /waiting for the database: .*EIO/.test(folder.printed.join()));
    assert.match((await refusal(db.records().get("key"))).message, /EIO/);
    folder.heal();
    await patient.queue("default").push("later");
    await until(() => handled.includes("later"));
  });

  test("an iterator keeps the process alive while a read error outlasts its calls", async (t) => {
    using folder = new FailingFolder(t, shim);
    await using db = await open(folder.path);
    const jobs = db.queue(queue("jobs", { keep: "1h" }));
    await jobs.create();
    const { task } = await jobs.push("task");
    await must(await jobs.pop()).ack();
    const error = new TrubaError("NOQUORUM", "a value cannot be read", { retryAfterMs: 500 });
    t.mock.method(Caller.prototype, "call", () => Promise.reject(error), { times: 1 });
    for await (const event of jobs.events({ after: 0 })) return assert.equal(event.task, task);
    assert.fail("the iterator has ended");
  });

  test("nothing is printed by a start among other files, a takeover or a close", async (t) => {
    using folder = new FailingFolder(t, shim);
    fs.writeFileSync(join(folder.path, "notes.txt"), "");
    await using owner = await open(folder.path, { shared: true });
    await using other = await open(folder.path, { shared: true });
    for (const db of [owner, other]) {
      await db.document("board").put({});
      await db.close();
    }
    assert.deepEqual(folder.printed, []);
  });
});
