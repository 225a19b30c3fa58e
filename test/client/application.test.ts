/** Workers inside an application: async context, hot reloads, and any order of starts. */
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { after, suite, test } from "node:test";
import { queue, session, type TrubaError } from "../../src/index.ts";
import { Gate, refusal, until } from "../support/checks.ts";
import { suiteWorld, ways } from "./ways.ts";

for (const way of ways) {
  suite(`in an application, ${way}`, () => {
    const here = suiteWorld(way, { sessions: [session("errand")] });
    const tenant = new AsyncLocalStorage<string>();
    const current = (): string => tenant.getStore() ?? "none";
    after(() => tenant.disable());

    test("each handler starts in the context of its work or handle call", async () => {
      const [jobs, errands] = [await here.queue(queue("jobs")), here.db.sessions("errand")];
      const seen: string[] = [];
      const note = (kind: string): void => {
        seen.push(`${kind} in ${current()}`);
        tenant.enterWith("an earlier handler");
      };
      await using _tasks = tenant.run("work", () => jobs.work(() => note("task")));
      await using _sessions = errands.handle(async (held) => {
        note("session");
        await held.delete();
      });
      for (const name of ["a", "b", "c"])
        await tenant.run(name, () => Promise.all([jobs.pushMany(["1", "2"]), errands.start("1")]));
      await until(() => seen.length === 9);
      assert.deepEqual(new Set(seen), new Set(["task in work", "session in none"]));
    });

    test("a step, its retry, its undo and an atomic group see the store around their call", async () => {
      const runs = here.db.workflows("export");
      const seen: string[] = [];
      const note = (): void => void seen.push(current());
      const flaky = ({ attempt }: { attempt: number }): void => {
        note();
        assert.equal(attempt, 2);
      };
      await using _ = tenant.run("work", () =>
        runs.work({ onError() {} }, async (ctx) => {
          await ctx.step("plain", note);
          await tenant.run("step", () =>
            ctx.step("flaky", flaky, { undo: note, backoff: { first: 1 } }),
          );
          await tenant.run("group", () =>
            ctx.atomic("set", (group) => void group.records().set("seen", current())),
          );
          await ctx.rollback();
        }),
      );
      await tenant.run("request", async () => runs.result((await runs.start()).id));
      assert.deepEqual(seen, ["work", "step", "step", "step"]);
      assert.equal((await here.db.records().get("seen"))?.text(), "group");
    });

    test("a named worker replaces its predecessor, which finishes its running task", async () => {
      const jobs = await here.queue(queue("jobs"));
      const [gate, seen] = [new Gate(), [] as string[]];
      const old = jobs.work({ name: "mailer" }, async (task, { signal }) => {
        await gate.opened;
        seen.push(`old ${task.text()} ${signal.aborted}`);
      });
      await jobs.pushMany(["1", "2", "3"]);
      await until(() => old.inHand === 1);
      const reloaded = (await here.other()).queue(jobs.name);
      const second = reloaded.work({ name: "mailer" }, (task) => seen.push(`new ${task.text()}`));
      await until(() => seen.length === 2);
      gate.open();
      await old.stop();
      assert.deepEqual(seen.toSorted(), ["new 2", "new 3", "old 1 false"]);
      const third = here.db.sessions("errand").handle({ name: "mailer" }, () => {});
      await using _ = here.db.sessions("errand").handle({ name: "mailer" }, () => {});
      await third.finished();
      await jobs.push("4");
      await until(() => seen.includes("new 4"));
      await second.stop();
    });

    test("a worker reports a missing queue or kind once, and starts when it exists", async () => {
      const [jobs, errands] = [here.db.queue("late"), here.db.sessions("late")];
      const seen: string[] = [];
      const onError = (error: unknown): void => void seen.push((error as TrubaError).code);
      const worker = jobs.work({ onError }, () => seen.push("task"));
      await using _ = errands.handle({ onError }, async (held) => {
        await held.delete();
        seen.push("session");
      });
      await until(() => seen.length === 2);
      await Promise.all([jobs.create(), errands.create()]);
      await Promise.all([jobs.push("1"), errands.start("1")]);
      await until(() => seen.length === 4);
      assert.deepEqual(seen.toSorted(), ["NOKIND", "NOQUEUE", "session", "task"]);
      await worker.stop();
    });

    test("a refused call has its caller in the stack, and advises no command of a protocol", async () => {
      const missing = here.db.queue("missing");
      for (const call of [() => missing.push("1"), () => missing.count()]) {
        const sendInvoice = async (): Promise<void> => {
          await call();
        };
        const { stack = "" } = await refusal(sendInvoice);
        assert.match(stack, /sendInvoice/);
        assert.doesNotMatch(stack, /QUEUE\.CREATE|PUT /);
      }
    });

    test("a push with a name and data, as in BullMQ, is told where the data goes", async () => {
      const { message } = await refusal(
        here.db.queue("default").push("send-mail", { to: "ann" } as never),
      );
      assert.match(
        message,
        /^"to" is not an option of push; .*if this object is the task's data, pass it first/,
      );
    });
  });
}
