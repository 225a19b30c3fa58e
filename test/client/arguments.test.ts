/** No public function drops an argument: it applies it, refuses it, or warns. */
import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { suite, test } from "node:test";
import * as z from "zod";
import { libraryDeclarations } from "../../scripts/docs/library-declarations.ts";
import { must } from "../../src/base/assert.ts";
import * as browser from "../../src/browser.ts";
import * as truba from "../../src/index.ts";
import { pluck } from "../support/checks.ts";
import { openScene } from "../support/docs/docs-scene.ts";

const { json, open, queue } = truba;
const extra = { timeout: "5s" };

/** Truba or the language calls these, and not the program. */
const callbacks =
  /^(Clock|Timer|Logger|SqlTransaction|ValueCodec)\.|^VirtualClock\.(?!advance|shiftWall)|\.(next|return)$/;

/** The number of parameters of each public function's longest overload, by `Owner.name`. */
function parameterCounts(): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { name: owner, isFunction, members } of libraryDeclarations())
    for (const { name, parameters } of members) {
      const path = `${isFunction ? "truba" : owner}.${name}`;
      if (parameters === undefined || callbacks.test(path)) continue;
      counts.set(path, Math.max(counts.get(path) ?? 0, parameters.length));
    }
  return counts;
}

suite("the arguments of public functions", () => {
  test("a name with options acts like its definition", async () => {
    await using db = await open({ memory: true, partitions: 1 });
    const schema = z.object({ to: z.string() });
    const emails = db.queue("emails", { schema, maxDeliveries: 1 });
    const threads = db.sessions("threads", { record: schema, repeats: 3 });
    const orders = db.workflows("order", { input: schema, version: 7 });
    await Promise.all([emails.create(), threads.create()]);
    await emails.push({ to: "ann" });
    assert.equal((await emails.pop())?.value.to, "ann");
    assert.equal((await emails.stats()).maxDeliveries, 1);
    assert.equal((await threads.kinds()).find(({ kind }) => kind === "threads")?.maxRepeats, 3);
    assert.equal((await orders.get((await orders.start({ to: "ann" })).id)).version, 7);
    const wrong = 5 as never;
    for (const write of [
      () => db.records({ schema }).set("a", wrong),
      () => db.atomic((group) => group.records({ schema }).set("a", wrong)),
      () => db.atomic((group) => group.queue("emails", { schema }).push(wrong)),
      () => db.atomic((group) => group.sessions("threads", { record: schema }).start(wrong)),
      () => db.atomic((group) => group.workflows("order", { input: schema }).start(wrong)),
    ])
      await assert.rejects(write, /does not fit the schema/);
    assert.equal(new truba.Cancelled("stop", { cause: 1 }).cause, 1);
  });

  test("options that cannot apply are refused", async () => {
    await using db = await open({ memory: true, partitions: 1 });
    assert.throws(() => db.queue("q", { leas: 1 } as never), /"leas" is not an option/);
    assert.throws(() => db.queue(queue("q") as never, { lease: "1m" }), /added to a definition/);
    assert.throws(() => db.records("stock" as never), /options of records/);
    assert.throws(() => db.document("d", { schema: json() } as never), /Standard Schema/);
    await assert.rejects(open({ memory: true } as never, { partitions: 1 }), /argument 2/);
    const jobs = db.queue("default");
    await assert.rejects(Reflect.apply(jobs.push.bind(jobs), null, ["a", {}, extra]), /argument 3/);
    assert.equal(await jobs.pop(), undefined);
  });

  // This runs before the walk, which uses up each function's only warning.
  test("P9: methods work as callbacks, without a warning", async (t) => {
    const warn = t.mock.method(console, "warn", () => {});
    await using scene = await openScene();
    const { db, worker, emails, task } = scene;
    const names = ["a", "b"];
    assert.deepEqual(pluck(names.map(db.queue.bind(db)), "name"), names);
    assert.deepEqual(pluck(names.map(db.workflows.bind(db)), "name"), names);
    assert.deepEqual(pluck(Array.from(names, db.sessions.bind(db)), "kind"), names);
    new Set(names).forEach(db.queue.bind(db));
    await db.atomic((group) => [task].forEach(group.check.bind(group)));
    await Promise.all([1, 2].map(task.progress.bind(task)));
    await task.ack();
    const signals = new EventEmitter();
    for (const listener of [emails.pause.bind(emails, {}), worker.stop.bind(worker)])
      signals.on("SIGTERM", listener as () => unknown);
    signals.emit("SIGTERM", "SIGTERM", 15);
    await worker.finished();
    assert.equal(await emails.resume(), true);
    for (const passed of [0, new Event("abort"), new Error("failed"), t, { listen() {} }])
      await Promise.resolve(passed).then(db.close.bind(db));
    assert.equal(db.close.length, 0);
    assert.equal(warn.mock.callCount(), 0);
  });

  test("each function refuses one argument too many, or warns of it once", async (t) => {
    const warnings: unknown[] = [];
    t.mock.method(
      console,
      "warn",
      (text: string) => text.includes("no parameter") && warnings.push(text),
    );
    const counts = parameterCounts();
    const unnoticed = new Set(counts.keys());
    const noticing = new Set<unknown>();
    const callWithExtra = async (path: string, target: object): Promise<void> => {
      const method = Reflect.get(target, must(path.split(".")[1]));
      const count = must(counts.get(path));
      const before = warnings.length;
      const call = async () => method.call(target, ...Array.from({ length: count }), extra);
      const outcomes = [call().catch(String), call().catch(String)];
      // Inherited methods share their warning.
      if (warnings.length === before + 1 || noticing.has(method)) noticing.add(method);
      else if (!String(await outcomes[0]).includes(`argument ${count + 1} (an object)`)) return;
      unnoticed.delete(path);
    };
    const pathsOf = (owner: string) =>
      [...counts.keys()].filter((path) => path.startsWith(`${owner}.`));
    const walk = async (targets: Record<string, object>): Promise<void> => {
      for (const [owner, target] of Object.entries(targets))
        for (const path of pathsOf(owner)) await callWithExtra(path, target);
    };

    await using scene = await openScene();
    const { db, emails, checkouts, session } = scene;
    const probes = db.workflows("probe");
    const called = new EventEmitter();
    const runner = probes.work({ onError() {} }, async (ctx, path) => {
      if (path === "step") await ctx.step("emit", (StepContext) => walk({ StepContext }));
      else if (typeof path === "string") void callWithExtra(path, ctx);
      called.emit(String(path));
    });
    for (const path of ["step", ...pathsOf("WorkflowContext")])
      await Promise.all([new Promise((resolve) => called.once(path, resolve)), probes.start(path)]);
    const group = await db.atomic((given) => given);
    await walk({
      truba,
      VirtualClock: scene.clock,
      Group: group,
      GroupQueue: group.queue("q"),
      GroupRecords: group.records(),
      GroupSession: group.session(session),
      GroupSessions: group.sessions("s"),
      GroupWorkflows: group.workflows("w"),
      Queue: emails,
      Task: scene.task,
      Consumer: scene.consumer,
      Worker: scene.worker,
      Schedules: emails.schedules,
      Records: scene.stock,
      ReadableValue: must(await db.records().get("settings")),
      Sessions: checkouts,
      Session: session,
      Handling: checkouts.handle(() => ({ delete: true })),
      Workflows: probes,
      WorkflowWorker: runner,
      SharedDocument: scene.board,
      DocumentSubscription: scene.subscription,
      Listening: await db.listen({ port: 0 }),
      EmbeddedTruba: db,
      Truba: db,
    });
    assert.deepEqual([...unnoticed], [], "see guardMethods in src/base/surplus-arguments.ts");
    await assert.rejects(Reflect.apply(browser.connect, null, [[], {}, extra]), /argument 3/);
  });
});
