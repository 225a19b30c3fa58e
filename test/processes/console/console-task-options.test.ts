/** Holders, names, losses, deaths, priorities and intervals in the console. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { json, queue, session, workflow } from "../../../src/index.ts";
import { checkPage, noChromium } from "../../support/processes/chromium.ts";
import { type ConsolePage, markup, sharedConsole } from "../../support/processes/console.ts";
import { notBuilt } from "../../support/processes/program.ts";

const hold = (_: unknown, { signal }: { signal: AbortSignal }) =>
  once(signal, "abort").then(() => {});

function choose({ page }: ConsolePage, label: string, choice: string): Promise<unknown> {
  return page.getByRole("dialog").getByLabel(label).selectOption(choice);
}

suite("the options of tasks in the console", { skip: notBuilt || noChromium }, () => {
  const shared = sharedConsole();

  test("shows which worker of a connection holds each task, and for how long", async () => {
    const { db, ui } = shared;
    const jobs = db.queue(queue("held", { lease: "1h", maxDeliveries: 1 }));
    await jobs.create();
    const { task } = await jobs.push("first", { name: "resize" });
    await jobs.push("second");
    for (const name of [markup, "w".repeat(100)])
      jobs.work({ name, concurrency: 1, onError() {} }, hold);
    await ui.visit("queues/held?state=leased");
    await ui.sees(/^Held for \d.* by <img/);
    await ui.sees(/^Held for \d.* by w{100}$/);
    await ui.sees(new RegExp(`^${process.pid}@\\S+ · RESP · 127.0.0.1:\\d+ · at `));
    await checkPage(ui.page, "task-holders");
    await ui.link(String(task)).click();
    await ui.sees(/^Worker<img.*Held for\d.*Connection\d+@\S+ · RESP/);
  });

  test("pushes a task with a name, its own retries and a long key, and shows its loss and death", async () => {
    const { db, ui } = shared;
    const jobs = db.queue("imports");
    await jobs.create();
    await ui.switchTo("queues/imports?state=settings");
    await ui.button("Edit the settings").click();
    await choose(ui, "Wait for onDead", "yes");
    await ui.submit("Save", {
      "Max losses": "2",
      "Max age of dead tasks": "1h",
      "Max dead tasks": "0",
      "Dead-letter queue": "{imports}.dead",
    });
    await ui.page
      .getByRole("alert")
      .getByText(/keepDead/)
      .waitFor();
    await checkPage(ui.page, "task-settings-refused");
    await ui.submit("Save", { "Dead-letter queue": "" });
    await ui.sees("Max losses2Max age of dead tasks1hMax dead tasks0Wait for onDeadyes");

    const key = "k".repeat(1_024);
    await ui.button("Push a task").click();
    await ui.submit("Push", {
      Payload: "x",
      Key: key,
      Name: markup,
      "Max deliveries": "3",
      "First back-off": "2m",
      "Longest back-off": "1h",
    });
    await ui.reports("Pushed task");
    const { task } = must(await jobs.pop({ lease: 100 }));
    await ui.switchTo("queues/imports");
    await ui.sees("0 of 31 loss");
    await must(await jobs.pop()).nack({ dead: true, reason: "broken" });
    await ui.switchTo("queues/imports?state=dead&match=onerror");
    await ui.sees(markup);
    await ui.sees("awaits onDead");
    await checkPage(ui.page, "task-awaits-hook");
    await ui.switchTo(`queues/imports?match=${key}`);
    await ui.sees("only looked up as a key");
    await ui.link(`Task ${task}`).click();
    await ui.sees(`${markup}Max deliveries3First back-off2mLongest back-off1h`);
    await ui.sees("Died");
    await checkPage(ui.page, "task-long-key");
  });

  test("adds priorities to a queue, and widens them", async () => {
    const { db, ui } = shared;
    await db.queue("plain").create();
    await ui.switchTo("queues/plain?state=settings");
    await ui.button("Add priorities").click();
    await choose(ui, "Delivered first", "highest");
    await ui.submit("Add priorities", { "Lowest priority": "0", "Highest priority": "9" });
    await ui.sees("0 to 9");
    await ui.button("Add priorities").click();
    await ui.submit("Add priorities", { "Lowest priority": "", "Highest priority": "" });
    await ui.reports("Added priorities");
    await ui.page.getByText("0 to 9").waitFor({ state: "detached" });
    await ui.sees("priority, highest first");
  });

  test("gives a schedule of each kind an interval, keeps its other settings, and links its unfinished work", async () => {
    const { db, ui } = shared;
    const jobs = db.queue(queue("timed", { priorities: "any" }));
    const carts = db.sessions(session("timed"));
    const runs = db.workflows(workflow("timed", { input: json<string>() }));
    await Promise.all([jobs.create(), carts.create()]);
    const options = { cron: "0 3 1 1 *", catchUp: "none", placeholder: "DUE" } as const;
    const own = {
      priority: 5,
      group: "g",
      name: markup,
      maxDeliveries: 2,
      backoff: { first: "1m" },
    } as const;
    await jobs.schedules.create("sync", "at DUE", { ...options, ...own });
    await carts.schedules.create("sync", "at DUE", options);
    await runs.schedules.create("sync", "at DUE", options);
    for (const [type, { schedules }] of Object.entries({
      queue: jobs,
      kind: carts,
      workflow: runs,
    })) {
      await schedules.pause("sync");
      const before = await schedules.get("sync");
      await ui.switchTo(`schedules/${type}/timed/sync`);
      await ui.button("Edit").click();
      await choose(ui, "Overlap", "skip");
      await ui.submit("Save", { "Cron pattern": "", Every: "2h" });
      await ui.sees("every 2h");
      const changes = {
        cron: null,
        timeZone: null,
        everyMs: 7_200_000,
        overlap: "skip",
        skipped: 0,
      };
      assert.deepEqual(await schedules.get("sync"), { ...before, ...changes });
      await ui.button("Run now: sync").click();
      await ui.link(/^(task|session|run) /).click();
      await ui.sees(/at \d{4}-/);
    }
  });
});
