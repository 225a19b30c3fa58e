/** Each task and session has one trace. Uses the real OpenTelemetry SDK, on every transport. */
import assert from "node:assert/strict";
import { after, before, beforeEach, suite, test } from "node:test";
import * as opentelemetry from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import * as sdk from "@opentelemetry/sdk-trace";
import { silentLogger } from "../../src/base/logger.ts";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { connect } from "../../src/embedded/connect.ts";
import { session } from "../../src/client/definitions.ts";
import type { Truba } from "../../src/client/truba.ts";
import { workflow } from "../../src/client/workflows/definition.ts";
import { open } from "../../src/embedded/open.ts";
import { pluck, until } from "../support/checks.ts";
import { PostgresServer, noPostgres } from "../support/postgres/postgres-server.ts";
import { committed } from "../support/postgres/transactions.ts";
import { TestNode } from "./test-node.ts";
import { ways, world } from "./ways.ts";

const { context, trace } = opentelemetry;
const exporter = new sdk.InMemorySpanExporter();
const job = session("job");

/** Each span with its ancestors; `!` marks an error. */
function paths(): string[] {
  const spans = exporter.getFinishedSpans();
  const pathOf = (span: sdk.ReadableSpan): string => {
    const name = span.name + (span.status.code === opentelemetry.SpanStatusCode.ERROR ? "!" : "");
    const parent = spans.find(
      (each) => each.spanContext().spanId === span.parentSpanContext?.spanId,
    );
    if (parent === undefined) return name;
    assert.equal(span.spanContext().traceId, parent.spanContext().traceId);
    return `${pathOf(parent)} > ${name}`;
  };
  return spans.map(pathOf).sort();
}

function within<T>(name: string, run: () => Promise<T>): Promise<T> {
  return trace.getTracer("test").startActiveSpan(name, (span) => run().finally(() => span.end()));
}

suite("OpenTelemetry", () => {
  before(() => {
    const spanProcessors = [new sdk.SimpleSpanProcessor({ exporter })];
    trace.setGlobalTracerProvider(new sdk.TracerProvider({ spanProcessors }));
    context.setGlobalContextManager(new AsyncLocalStorageContextManager());
  });
  beforeEach(() => exporter.reset());
  after(() => {
    trace.disable();
    context.disable();
  });

  test("a step of a run in memory belongs to its own delivery, or to a span of the code", async () => {
    const clock = new VirtualClock();
    await using db = await open({ memory: true, clock, opentelemetry });
    db.workflows("w").work(async (ctx) => {
      for (let turn = 0; turn < 10; turn++) await ctx.sleep(10).then(() => ctx.step("a", () => {}));
      await within("own", () => ctx.sleep(10).then(() => ctx.step("b", () => {})));
    });
    await db.workflows("w").start();
    await clock.advance("1s");
    const steps = exporter.getFinishedSpans().filter(({ name }) => name === "step a");
    assert.equal(new Set(steps.map((span) => span.parentSpanContext?.spanId)).size, 10);
    assert.ok(paths().includes("start w > process w > own > step b"));
  });

  test("each of the tasks that a run pushes together belongs to the span of its call", async () => {
    const clock = new VirtualClock();
    await using db = await open({ memory: true, clock, opentelemetry });
    db.queue("default").work(() => {});
    db.workflows("w").work(async (ctx) => {
      await Promise.all(["a", "b"].map((name) => ctx.task(name, "default", name)));
    });
    await db.workflows("w").start();
    await clock.advance("1s");
    assert.deepEqual(
      paths().filter((path) => path.endsWith("process default")),
      ["a", "b"].map((name) => `start w > process w > task ${name} > process default`),
    );
  });

  for (const way of ways) {
    test(`one trace covers a push and each attempt of its handler, ${way}`, async () => {
      await using here = await world(way, { opentelemetry });
      const retried = { backoff: { first: 0 }, onError() {} };
      (await here.other()).queue("default").work(retried, async ({ deliveries }) => {
        if (deliveries === 1) throw new Error("not yet");
        await within("send", () => Promise.resolve());
      });
      await within("request", () => here.db.queue("default").push("a"));
      await until(() => paths().length === 5, "the task is done");
      assert.deepEqual(paths(), [
        "request",
        "request > push default",
        "request > push default > process default",
        "request > push default > process default > send",
        "request > push default > process default!",
      ]);
    });

    test(`one trace covers the start of a run and each attempt, undo and child, ${way}`, async () => {
      await using here = await world(way, { opentelemetry });
      const [order, shipping] = [workflow("order"), workflow("shipping")];
      const other = await here.other();
      const charge = ({ attempt }: { attempt: number }): Promise<void> =>
        attempt === 1 ? Promise.reject(new Error("not yet")) : within("send", async () => {});
      await using _shipper = other.workflows(shipping).work((ctx) => ctx.step("pack", () => {}));
      await using worker = other.workflows(order).work({ onError() {} }, async (ctx) => {
        await ctx.step("charge", charge, { backoff: { first: 0 }, undo() {} });
        await ctx.child("ship", shipping);
        await ctx.atomic("mail", (group) => group.queue("default").push("a"));
        await ctx.rollback();
      });
      const { id } = await within("request", () =>
        here.db.workflows(order).start(undefined, { id: "a" }),
      );
      await here.db.workflows(order).result(id);
      other.queue("default").work(() => {});
      const expected = [
        "request",
        "request > start order",
        "request > start order > process order",
        "request > start order > process order > atomic mail",
        "request > start order > process order > atomic mail > process default",
        "request > start order > process order > step charge",
        "request > start order > process order > step charge > send",
        "request > start order > process order > step charge!",
        "request > start order > process order > undo charge",
        "request > start order > process shipping",
        "request > start order > process shipping > step pack",
      ];
      await until(() => expected.every((path) => paths().includes(path)));
      await worker.stop();
      assert.deepEqual([...new Set(paths())], expected);
    });

    test(`the span of a question lasts until its answer, ${way}`, async () => {
      await using here = await world(way, { opentelemetry });
      const carts = here.db.workflows("cart");
      await using _worker = carts.work((ctx) =>
        ctx.answer("add", () => Promise.reject(new Error("full"))),
      );
      const { id } = await carts.start();
      await within("request", () => assert.rejects(carts.ask(id, "add"), /full/));
      assert.deepEqual(
        paths().filter((path) => path.startsWith("request")),
        ["request", "request > ask cart!"],
      );
    });

    test(`one trace covers a session from new to delete, even if a group starts it, ${way}`, async () => {
      await using here = await world(way, { opentelemetry, sessions: [job] });
      const own = await here.db.sessions(job).new();
      await within("other", () => own.append("a"));
      await own.store(0);
      await here.db.atomic((group) => group.sessions(job).start());
      (await here.other()).sessions(job).handle(() => ({ delete: true }));
      await until(() => paths().length === 9, "both are done");
      assert.deepEqual(paths(), [
        "atomic",
        "atomic > process job",
        "atomic > process job > delete",
        "new job",
        "new job > append",
        "new job > process job",
        "new job > process job > delete",
        "new job > store",
        "other",
      ]);
    });
  }

  test("spans have the attributes of the messaging conventions", async () => {
    await using db = await open({ memory: true, partitions: 1, opentelemetry, sessions: [job] });
    class Bounced extends Error {}
    const [mails, orders] = [db.queue("default"), db.workflows("order")];
    const { task } = await mails.push("a", { name: "welcome" });
    const worker = mails.work({ onError: () => void worker.stop() }, () =>
      Promise.reject(new Bounced()),
    );
    await worker.finished();
    await mails.pushMany(["b", "c"], { name: "digest" });
    await mails.pushEach([1, 2, 3].map((value) => ({ value, name: "note" })));
    await db.atomic((group) => ["d", "e"].map((name) => group.queue("default").push("", { name })));
    await assert.rejects(db.queue("missing").push("f"));
    const own = await db.sessions(job).new();
    await own.append("a");
    await own.delete();
    const { id } = await orders.start(1, { requestId: "id-from-the-node" });
    await orders.signal(id, "paid");
    const runner = orders.work({ onError() {} }, (ctx) =>
      ctx.step("charge", () => Promise.reject("no"), { attempts: 1 }),
    );
    await assert.rejects(orders.result(id));
    await runner.stop();
    const keys = [
      "messaging.operation.type",
      "messaging.message.id",
      "messaging.batch.message_count",
      "truba.task.name",
      "error.type",
    ];
    const rows = exporter
      .getFinishedSpans()
      .map(
        ({ name, attributes }) =>
          `${name}: ${keys.map((key) => (attributes[key] ?? "-") as string | number).join(" ")}`,
      );
    assert.deepEqual(rows, [
      `push default: send ${task} - welcome -`,
      `process default: process ${task} - welcome Bounced`,
      "pushmany default: send - 2 digest -",
      "pusheach default: send - 3 note -",
      "atomic: send - 2 - -",
      "push missing: send - - - NOQUEUE",
      `new job: send ${own.id} - - -`,
      `append: - ${own.id} - - -`,
      `delete: settle ${own.id} - - -`,
      `start order: send ${id} - - -`,
      `signal order: send ${id} - - -`,
      `step charge: - ${id} - - _OTHER`,
      `process order: process ${id} - - -`,
    ]);
  });

  test("a push with tx stays in the trace of its transaction", { skip: noPostgres }, async () => {
    await using server = await PostgresServer.create();
    await using db = await open({
      memory: true,
      log: server.url,
      logger: silentLogger,
      opentelemetry,
    });
    db.queue("default").work(() => {});
    await within("request", () => committed(server, (tx) => db.queue("default").push("a", { tx })));
    await until(() => paths().length === 3, "the task is done");
    assert.equal(paths().at(-1), "request > push default > process default");
    for (const hasTx of [true, false]) {
      exporter.reset();
      await committed(server, (tx) =>
        db.queue("default").pushEach([{ value: "b" }], { tx: hasTx ? tx : undefined }),
      );
      await until(() => paths().includes("pusheach default > process default"));
    }
  });

  test("P3: a request id deduplicates a write that is repeated from another trace or from none", async () => {
    await using node = await TestNode.start({ sessions: [job] });
    await using traced = await connect(node.address, { opentelemetry });
    await using plain = await connect(node.address);
    const write = async (db: Truba): Promise<unknown[]> => {
      const later = await db.atomic(
        (group) => [group.sessions(job).new("a"), group.queue("default").push("b")] as const,
        { requestId: "group" },
      );
      const { id } = await db.sessions(job).new("a", { requestId: "new" });
      return [id, later[0].value.id, later[1].value];
    };
    const first = await write(traced);
    assert.deepEqual([await write(traced), await write(plain)], [first, first]);
  });
});

suite("OpenTelemetry without an SDK", () => {
  test("without an SDK, no traceparent is stored with a task", async () => {
    await using db = await open({ memory: true, opentelemetry });
    await db.queue("default").push("a");
    assert.deepEqual(pluck(await db.queue("default").peek(), "traceparent"), [undefined]);
  });

  test("an invalid opentelemetry option is rejected with the correct import statement", async () => {
    await assert.rejects(open({ memory: true, opentelemetry: true as never }), /import \* as/);
  });
});
