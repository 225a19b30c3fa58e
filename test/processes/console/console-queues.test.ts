/** Runs each action of the console's overview and queue views against a real node. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { type Truba, json, queue } from "../../../src/client/public-names.ts";
import type { Activity } from "../../../src/protocol/overview.ts";
import { eventually } from "../../support/checks.ts";
import { checkPage, noChromium } from "../../support/processes/chromium.ts";
import { Client } from "../../support/processes/client.ts";
import { markup, sharedConsole } from "../../support/processes/console.ts";
import { notBuilt } from "../../support/processes/program.ts";

/** Creates a queue with dead tasks that failed with `reason`. Resolves with their numbers. */
async function deadTasks(db: Truba, name: string, payloads: readonly string[], reason: string) {
  const tasks = db.queue(queue(name, { maxDeliveries: 1 }));
  await tasks.create();
  for (const payload of payloads) await tasks.push(payload);
  await using _worker = tasks.work({ onError: () => {} }, () => {
    throw new Error(reason);
  });
  await eventually(async () => (await tasks.count()).dead === payloads.length);
  return (await tasks.peek({ state: "dead", count: 100 })).map(({ task }) => task);
}

suite("queues in the console", { skip: notBuilt || noChromium }, () => {
  const shared = sharedConsole();

  test("marks the settings and schedules that differ from the code", async () => {
    const { db, ui } = shared;
    const schedules = { nightly: { cron: "0 3 * * *" } };
    const sms = db.queue("sms", { rate: { max: 100, per: "1m" }, lease: "1m", schedules });
    await sms.create();
    await ui.visit("queues/sms?state=settings");
    assert.equal(await ui.page.getByText("Differs from the code").count(), 0);
    await ui.button("Edit the settings").click();
    await ui.submit("Save", { "Rate limit": "2" });
    await ui.sees("Differs from the code: Rate limit is 2 instead of 100.");
    assert.deepEqual(await ui.page.getByText(/^declared: /).allTextContents(), ["declared: 100"]);
    await checkPage(ui.page, "queue-declared");
    await ui.visit("schedules/queue/sms/nightly");
    await ui.button("Edit").click();
    await ui.submit("Save", { "Cron pattern": "0 5 * * *" });
    await ui.sees("this schedule has been edited");
    await sms.delete();
  });

  test("lists the groups with the most waiting tasks", async () => {
    const { db, ui } = shared;
    const tenants = db.queue(queue("tenants", { groupConcurrency: 2 }));
    await tenants.create();
    await tenants.pushMany(["a", "b"], { group: "small" });
    await tenants.pushMany(["a", "b", "c", "d", "e"], { group: markup });
    await tenants.pop({ lease: "1h" });
    await ui.visit("queues/tenants");
    await ui.page.getByRole("link", { name: /^Groups/ }).click();
    await ui.seesRows("Groups", [markup, "small"]);
    await ui.page.getByRole("cell", { name: "1 of 2" }).waitFor();
    await checkPage(ui.page, "queue-groups");
    await tenants.delete();
  });

  test("revives a dead task in three clicks from the overview, and escapes markup", async () => {
    const { db, ui } = shared;
    const large = JSON.stringify({ note: markup, text: "x".repeat(50_000) });
    const [first = 0, second = 0] = await deadTasks(
      db,
      markup,
      [large, "hello"],
      `no such user ${markup}`,
    );
    await ui.visit("");
    await checkPage(ui.page, "overview");
    await ui.link(`2 dead tasks in ${markup}`).click();
    await ui.seesRows("Tasks", [second, first]);
    await checkPage(ui.page, "queue-dead");
    await ui.link(String(first)).click();
    await ui.sees(`no such user ${markup}`);
    await checkPage(ui.page, "task");
    await ui.button(`Revive task ${first}`).click();
    await ui.reports(`Revived task ${first}.`);
    assert.deepEqual(await db.queue(markup).count(), {
      waiting: 1,
      delayed: 0,
      leased: 0,
      dead: 1,
    });
    await ui.button("Show all").click();
    const shown = await ui.page.getByRole("group", { name: "Payload" }).innerText();
    assert.deepEqual(JSON.parse(shown), JSON.parse(large));
    assert.equal(await ui.page.locator("main img").count(), 0);
  });

  test("pages through dead tasks, and shows the count before reviving or purging all", async () => {
    const { db, ui } = shared;
    const payloads = Array.from({ length: 30 }, (_, at) => `task ${at}`);
    const numbers = (await deadTasks(db, "many", payloads, "broken")).toReversed();
    await ui.visit("queues/many?state=dead");
    await ui.seesRows("Tasks", numbers.slice(0, 25));
    await ui.link("Next").click();
    await ui.seesRows("Tasks", numbers.slice(25));
    assert.equal(await ui.link("Next").count(), 0);
    await ui.button("Revive all").click();
    await ui.submit("Revive 30 tasks");
    await ui.reports("Revived 30 tasks.");

    await db.queue("many").push("later", { delay: "1h" });
    await ui.link("Delayed 1").click();
    await ui.button("Purge").click();
    await ui.sees("30 waiting tasks and 1 delayed task of many");
    await checkPage(ui.page, "purge");
    await ui.submit("Close");
    assert.equal((await db.queue("many").count()).waiting, 30);
    await ui.button("Purge").click();
    await ui.submit("Purge 31 tasks");
    await ui.reports("Purged 31 tasks.");

    await deadTasks(db, "hopeless", ["a", "b"], "broken");
    await db.queue("hopeless").push("stays");
    await ui.visit("queues/hopeless?state=dead");
    await ui.button("Purge").click();
    await ui.submit("Purge 2 tasks");
    await ui.reports("Purged 2 tasks.");
    assert.deepEqual(await db.queue("hopeless").count(), {
      waiting: 1,
      delayed: 0,
      leased: 0,
      dead: 0,
    });
  });

  test("purges the done tasks of a queue, and leaves its waiting ones", async () => {
    const { db, ui } = shared;
    const scans = db.queue(queue("scans", { keepValues: true }));
    await scans.create();
    await scans.pushMany(["a", "b", "c"]);
    for (const task of await scans.popMany(2)) await task.ack();
    await ui.visit("queues/scans?state=done");
    await ui.button("Purge").click();
    await ui.sees("the 2 done tasks and all results and events of scans");
    await checkPage(ui.page, "purge-done");
    await ui.submit("Purge done tasks and history");
    await ui.reports("Purged 2 done tasks and the history.");
    assert.equal((await scans.count()).waiting, 1);
  });

  test("creates a queue, and pushes, moves and cancels a task", async () => {
    const { db, ui } = shared;
    await db.queue(queue("{shop}other", { priorities: "any" })).create();
    await ui.visit("queues");
    await ui.button("Create a queue").click();
    await ui.page.getByLabel("Type").selectOption("priority");
    await ui.submit("Create", { Name: "{shop}orders" });
    await ui.button("Push a task").click();
    await ui.submit("Push", { Payload: "größe 🍐", Priority: "9007199254740993", Delay: "soon" });
    await ui.sees('Delay is "soon"; it must be a duration such as');
    await checkPage(ui.page, "push");
    await ui.submit("Push", { Delay: "1h" });
    await ui.reports("Pushed task");
    const pushed = must((await db.queue("{shop}orders").peek({ state: "delayed" }))[0]);
    assert.equal(pushed.text(), "größe 🍐");
    assert.equal(pushed.priority, 9_007_199_254_740_993n);

    const { task } = pushed;
    await ui.link("Delayed 1").click();
    await ui.button(`Move task ${task}`).click();
    await ui.submit("Move", { "To queue": "{shop}missing" });
    await ui.sees("NOQUEUE");
    await ui.submit("Move", { "To queue": "{shop}other", Priority: "3", Delay: "0" });
    await ui.reports(`Moved task ${task} to {shop}other.`);
    assert.equal((await db.queue("{shop}other").peek())[0]?.priority, 3);

    await ui.visit("queues/{shop}other");
    await ui.page.getByLabel("Find any task").fill(String(task));
    await ui.button("Find").click();
    await ui.link(`Task ${task}`).click();
    await ui.page.getByRole("heading", { name: `Task ${task}` }).waitFor();
    await ui.button(`Cancel task ${task}`).click();
    await ui.submit("Cancel 1 task");
    await ui.sees("The queue has no such task");
    assert.equal(await ui.button(`Cancel task ${task}`).count(), 0);
  });

  test("pauses, alters and deletes a queue, and keeps a setting that was changed concurrently", async () => {
    const { db, ui } = shared;
    const tasks = db.queue(queue("tuned", { maxSize: 10 }));
    await tasks.create();
    await tasks.push("x");
    await ui.visit("queues/tuned?state=settings");
    await ui.button("Pause").click();
    await ui.reports("Paused tuned.");
    assert.equal((await tasks.stats()).paused, true);
    await ui.button("Resume").click();
    await ui.reports("Resumed tuned.");

    await ui.button("Edit the settings").click();
    await checkPage(ui.page, "queue-settings");
    await tasks.alter({ maxDeliveries: 7 });
    await ui.submit("Save", {
      Lease: "1m30s",
      "Max tasks": "",
      "Max payload": "1KiB",
      "Rate limit": "5",
    });
    await ui.reports("Saved the settings");
    const { paused, leaseMs, maxSize, maxPayloadBytes, rate, maxDeliveries } = await tasks.stats();
    assert.deepEqual(
      [paused, leaseMs, maxSize, maxPayloadBytes, rate, maxDeliveries],
      [false, 90_000, null, 1_024, 5, 7],
    );

    await ui.button("Delete the queue").click();
    await ui.submit("Delete the queue and 1 task");
    await ui.reports("Deleted the queue tuned.");
    await assert.rejects(tasks.stats(), { code: "NOQUEUE" });
  });

  test("shows a task's progress and then its result", async () => {
    const { db, ui } = shared;
    const reports = db.queue(queue("reports", { result: json<{ url: string }>(), keep: "1h" }));
    await reports.create();
    const finished = new AbortController();
    await using _worker = reports.work(async (task) => {
      await task.progress({ percent: 40 });
      await once(finished.signal, "abort");
      return { url: "/sales.pdf" };
    });
    // Release the handler even if the test fails, or the worker would wait for it forever.
    using _release = { [Symbol.dispose]: () => finished.abort() };
    const { task } = await reports.push(new Uint8Array([0, 255]));
    await ui.visit("queues/reports?state=leased");
    await ui.sees('Progress: {"percent":40}');
    await ui.sees("binary, 2 bytes");
    await ui.link(String(task)).click();
    await ui.sees("00 ff");
    finished.abort();
    await ui.sees('"url": "/sales.pdf"');
    await ui.visit("queues/reports?state=history");
    await ui.sees('{"url":"/sales.pdf"}');
    await checkPage(ui.page, "queue-history");
  });

  test("shows direction controls as escapes, in names, payloads and reasons", async () => {
    const { db, ui } = shared;
    const [task] = await deadTasks(db, "reversed", ["pay \u202Egpj.exe"], "no \u2067user");
    for (const [fragment, text] of [
      ["queues/reversed?state=dead", String.raw`pay \u202egpj.exe`],
      [`queues/reversed/${task}`, String.raw`no \u2067user`],
      ["records/a\u202Eb", String.raw`a\u202eb`],
    ] as const) {
      await ui.switchTo(fragment);
      const shown = (await ui.page.title()) + (await ui.page.locator("main").innerText());
      assert.doesNotMatch(shown, /\p{Bidi_Control}/u);
      await ui.sees(text);
    }
  });

  test("fills the pages of the history with tasks, although the queue was often empty", async () => {
    const { db, ui } = shared;
    const tasks = db.queue(queue("trickle", { keep: "1h" }));
    await tasks.create();
    const numbers: number[] = [];
    for (let i = 0; i < 50; i++) {
      numbers.unshift((await tasks.push("x")).task);
      await must(await tasks.pop()).ack();
    }
    await ui.switchTo("queues/trickle?state=history");
    await ui.seesRows("Events", numbers.slice(0, 25));
    await ui.link("Older").click();
    await ui.seesRows("Events", numbers.slice(25));
    assert.equal(await ui.link("Older").count(), 0);
  });

  test("marks a worker as stuck wherever it appears, once it has missed a renewal", async () => {
    const { db, ui, port } = shared;
    const films = db.queue("films");
    await films.create();
    await films.pushMany(["short", "long"]);
    using stuck = await Client.connect(port);
    await stuck.call("QUEUE.POP", "films", "LEASE", "2s");
    await stuck.call("QUEUE.POP", "films", "LEASE", "10m");
    for (const page of ["running", "queues/films?state=leased", "queues/films?state=workers"]) {
      await ui.visit(page);
      await ui.sees(/stuck: no response for \d/);
    }
    await checkPage(ui.page, "stuck-worker");
    await films.delete();
  });

  test("leads from a failing queue to its error, retries all, and shows what is running", async () => {
    const { db, ui } = shared;
    const hooks = db.queue("hooks");
    await hooks.create();
    await hooks.pushMany(["1", "2", "3", "4", "5", "6"]);
    await hooks.push("planned", { delay: "1h" });
    const release = new AbortController();
    const options = { onError: () => {}, backoff: { first: "1h" }, concurrency: 6 } as const;
    await using worker = hooks.work(options, async ({ deliveries }) => {
      if (deliveries === 1) throw new Error(`502 ${markup}`);
      if (!release.signal.aborted) await once(release.signal, "abort");
    });
    try {
      await eventually(async () => (await hooks.stats()).health?.retrying === 6);
      await ui.visit("");
      await ui.link(`The queue hooks is failing: 502 ${markup}`).click();
      await ui.sees("6 for a retry, 1 planned");
      await checkPage(ui.page, "queue-failing");
      await ui.button("Retry all now").click();
      await ui.submit("Retry 6 tasks");
      await ui.reports("Retrying 6 tasks.");
      await ui.visit("running");
      await ui.sees(new RegExp(`hooks \\d+[^]*${process.pid}@`));
      await checkPage(ui.page, "running");
    } finally {
      release.abort();
    }
    await eventually(async () => (await hooks.stats()).health?.recent.done === 6);
    assert.equal((await hooks.count()).delayed, 1);
    await worker.stop();
    await hooks.delete();
  });

  test("lists an idle worker until it stops", async () => {
    const { db, ui } = shared;
    await db.queue("staffed").create();
    await using worker = db.queue("staffed").work({ name: markup }, () => {});
    await ui.switchTo("queues/staffed?state=workers");
    await ui.seesRows("Workers", [markup]);
    await checkPage(ui.page, "queue-workers");
    await worker.stop();
    await ui.switchTo("queues/staffed?state=workers");
    await ui.sees("No worker is connected");
  });

  test("searches, sorts and pages queues, and keeps the search and order over a reload", async () => {
    const { db, ui } = shared;
    const names = Array.from({ length: 30 }, (_, at) => `region-${10 + at}`);
    for (const name of names) await db.queue(name).create();
    for (const name of ["region-31", "region-12", "region-31"]) await db.queue(name).push("x");
    await ui.visit("queues");
    await checkPage(ui.page, "queues");
    await ui.page.getByLabel("Search by name").pressSequentially("REGION");
    await ui.seesRows("Queues", names.slice(0, 25));
    await ui.link("Next").click();
    await ui.seesRows("Queues", names.slice(25));
    await ui.link("Waiting").click();
    const idle = names.filter((name) => name !== "region-31" && name !== "region-12");
    const sorted = ["region-31", "region-12", ...idle].slice(0, 25);
    await ui.seesRows("Queues", sorted);
    await ui.page.reload();
    await ui.seesRows("Queues", sorted);
    assert.equal(await ui.page.getByLabel("Search by name").inputValue(), "REGION");
    await ui.link("Paused").click();
    await ui.sees("No queue matches");
  });

  test("the overview and a queue chart work that was done before the page was opened", async () => {
    const { ui } = shared;
    const { origin } = new URL(ui.page.url());
    await eventually(async () => {
      const { tasks } = (await (await fetch(`${origin}/v1/activity`)).json()) as Activity;
      return tasks.done.some((count) => count > 0);
    });
    await ui.visit("");
    for (const title of ["Throughput", "Failures", "Backlog"]) {
      const name = await ui.page.getByRole("img", { name: title }).getAttribute("aria-label");
      assert.match(name ?? "", /at its highest: tasks [0.]*[1-9]/);
    }
    await ui.switchTo("queues/many?state=activity");
    await ui.page
      .getByRole("img", { name: /highest: done 0, failed [\d.]*[1-9].*, added [\d.]*[1-9]/ })
      .waitFor();
    await checkPage(ui.page, "queue-activity");
  });
});
