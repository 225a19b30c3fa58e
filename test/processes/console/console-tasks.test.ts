/** Finding, explaining and reviving work in the console, against a real node and real workers. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { suite, test } from "node:test";
import type { Response } from "playwright-core";
import { must } from "../../../src/base/assert.ts";
import { FatalError, type Truba, json, queue, workflow } from "../../../src/client/public-names.ts";
import { eventually } from "../../support/checks.ts";
import { byRound } from "../../support/round.ts";
import { checkPage, noChromium } from "../../support/processes/chromium.ts";
import { type ConsolePage, markup, sharedConsole } from "../../support/processes/console.ts";
import { notBuilt } from "../../support/processes/program.ts";

const mailsCount = byRound({ short: 11_000, long: 100_000 });
const quiet = { onError: () => {} };
/** The first frame of a failure in {@link recipientOf}. */
const failingLine = /^TypeError: Cannot read.*\nat recipientOf \(.*:\d+:\d+\)$/m;

function recipientOf(customer: unknown): string {
  return (customer as { email: string }).email;
}

async function find({ page }: ConsolePage, text: string): Promise<void> {
  await page.getByRole("searchbox").fill(text);
  await page.keyboard.press("Enter");
}

function stackIn({ page }: ConsolePage): Promise<string> {
  return page.getByRole("group", { name: "Stack" }).first().innerText();
}

async function pushDead(db: Truba, name: string, { key, reason }: { key: string; reason: string }) {
  const { task } = await db.queue(name).push("x", { key });
  await must(await db.queue(name).pop()).nack({ dead: true, reason });
  return task;
}

/** Returns the bodies of the responses to a verb while `act` runs. */
async function responsesDuring(
  { page }: ConsolePage,
  verb: string,
  act: () => Promise<void>,
): Promise<string[]> {
  const bodies: Promise<string>[] = [];
  const note = (response: Response): void => {
    if (response.url().endsWith(verb)) bodies.push(response.text());
  };
  page.on("response", note);
  await act().finally(() => page.off("response", note));
  return Promise.all(bodies);
}

suite("finding and explaining work in the console", { skip: notBuilt || noChromium }, () => {
  const shared = sharedConsole();

  test("leads from a mail that never came to the failing line, and revives its task", async () => {
    const { db, ui } = shared;
    const mails = db.queue(
      queue("mails", {
        schema: json<{ order: string; subject: string }>(),
        maxDeliveries: 2,
        keep: "1h",
        keepValues: true,
      }),
    );
    await mails.create();
    const orders = Array.from({ length: mailsCount }, (_, n) => `ord_${n}`);
    const customers = new Map(orders.map((order) => [order, { email: `${order}@example.com` }]));
    for (const n of [1_017, 2_500, 7_001]) customers.delete(`ord_${n}`);
    const sent = new Set<string>();
    const options = { ...quiet, name: "mailer", concurrency: 200, backoff: { first: 1 } };
    await using _worker = mails.work(options, ({ value }) => {
      sent.add(recipientOf(customers.get(value.order)));
    });
    for (let at = 0; at < mailsCount; at += 1_000)
      await mails.pushMany(
        orders.slice(at, at + 1_000).map((order) => ({ order, subject: "Your receipt" })),
      );
    await eventually(async () => {
      const { dead, done = 0 } = await mails.stats();
      return dead + done === mailsCount;
    });

    await ui.visit("queues");
    await ui.link("mails").click();
    await ui.sees("No task is waiting");
    await checkPage(ui.page, "walk-1-queue");
    await find(ui, "1017");
    await ui.sees(`Found ${orders.filter((order) => order.includes("1017")).length} task`);
    await checkPage(ui.page, "walk-2-found");
    const link = ui.page.getByRole("rowheader").first().getByRole("link");
    const task = await link.innerText();
    await link.click();
    assert.match(await stackIn(ui), failingLine);
    await checkPage(ui.page, "walk-3-stack");

    customers.set("ord_1017", { email: "ada@example.com" });
    await ui.button(`Revive task ${task}`).click();
    await ui.sees(/^done$/);
    assert.ok(sent.has("ada@example.com"));
    await ui.sees('"order": "ord_1017"');
    await checkPage(ui.page, "walk-4-revived");
    await ui.link("mails").click();
    await ui.link(`Done ${(mailsCount - 2).toLocaleString("en-US")}`).click();
    await ui.sees(`ord_${mailsCount - 1}`);
    await checkPage(ui.page, "walk-5-done");
  });

  test("a search can be stopped and continued, and is not polled", async () => {
    const { db, ui } = shared;
    const tasks = db.queue("haystack");
    await tasks.create();
    const { task } = await tasks.push("needle");
    for (let i = 0; i < 6; i++) await tasks.pushMany(Array.from({ length: 1_000 }, () => "hay"));
    // Hold the second slice, as a slow network would.
    await ui.page.route("**/queue.peek", async (route) => {
      if (route.request().postDataJSON().after === undefined) await route.continue();
    });
    await ui.switchTo("queues/haystack?state=leased");
    await find(ui, "needle");
    await ui.page.locator("progress[value^='0.']").waitFor();
    await checkPage(ui.page, "search-running");
    await ui.button("Stop").click();
    await ui.sees("Stopped after finding 0 tasks");
    await ui.page.unrouteAll();
    await ui.link("Search older tasks").click();
    await ui.seesRows("Tasks", [task]);
    await ui.loaded();
    const peeks = await responsesDuring(ui, "queue.peek", async () => {
      for (let i = 0; i < 2; i++) await ui.page.waitForResponse("**/queue.stats");
    });
    assert.deepEqual(peeks, []);
  });

  test("revives the matching and the selected dead tasks, and reports a taken key", async () => {
    const { db, ui } = shared;
    await db.queue("syncs").create();
    const dead: number[] = [];
    for (let n = 0; n < 30; n++)
      dead.unshift(
        await pushDead(db, "syncs", {
          key: `user-${n}`,
          reason: n < 3 ? "no such user" : "timed out",
        }),
      );
    await db.queue("syncs").push("timed out before", { key: "user-0" });
    await ui.switchTo("queues/syncs?state=dead");
    await find(ui, "timed out");
    await ui.link("Search older tasks").click();
    await ui.seesRows("Tasks", dead.slice(25, 27));
    await ui.button("Revive all that match").click();
    await ui.submit("Revive them");
    await ui.reports("Revived 27 tasks.");
    await ui.sees("Found 0 dead tasks");

    const [, spared = 0, taken = 0] = dead.slice(27);
    await ui.link("Dead 3").click();
    await ui.page.getByLabel("Select the dead tasks").press("Space");
    await ui.page.getByLabel(`Select task ${spared}`, { exact: true }).press("Space");
    await ui.sees("2 selected");
    await checkPage(ui.page, "dead-selected");
    await ui.button("Revive selected").press("Enter");
    await ui.reports(`Revived 1 task. Task ${taken} stays dead`);
    await ui.seesRows("Tasks", [spared, taken]);
    await ui.button("Dismiss").click();
  });

  test("pushes with a key, shows what a replacement waits for, and finds an ended task by key", async () => {
    const { db, ui } = shared;
    const tasks = db.queue(queue("indexing", { keep: "1h", lease: "1h" }));
    await tasks.create();
    await tasks.push("old", { key: markup });
    const held = must(await tasks.pop());
    await ui.switchTo("queues/indexing?state=delayed");
    await ui.button("Push a task").click();
    await ui.submit("Push", { Key: markup });
    await ui.reports(`Nothing was pushed: task ${held.task} has this key.`);
    await ui.button("Push a task").click();
    await ui.page.getByLabel("If the key exists").selectOption("replace");
    await ui.submit("Push", { Payload: "new", Key: markup });
    await ui.sees(`Waits for task ${held.task}`);
    await ui.sees(`Key: ${markup}`);
    await held.ack();
    const replacement = must(await tasks.pop());
    await replacement.ack();
    await find(ui, markup);
    await ui.link(`Task ${replacement.task}`).click();
    await ui.page.getByRole("definition").getByText(markup).waitFor();
  });

  test("sets keepValues, and lists large tasks and results by their beginnings", async () => {
    const { db, ui } = shared;
    const tasks = db.queue(queue("large", { keep: "1h", result: json<string>() }));
    await tasks.create();
    await ui.switchTo("queues/large?state=done");
    await ui.link("settings").click();
    await ui.button("Edit the settings").click();
    await ui.page.getByLabel("Keep done tasks").selectOption("yes");
    await ui.submit("Save");
    await ui.reports("Saved the settings");
    await ui.switchTo("queues/large?state=settings");
    await ui.button("Edit the settings").click();
    await ui.submit("Save");
    await ui.reports("Nothing was changed");

    // A preview ends inside a character.
    for (let i = 0; i < 6; i++) await tasks.push("€".repeat(349_000));
    await must(await tasks.pop()).ack({ result: `a${"€".repeat(20_000)}` });
    for (const [tab, verb] of [
      ["waiting", "queue.peek"],
      ["done", "queue.peek"],
      ["history", "queue.events"],
    ] as const) {
      const bodies = await responsesDuring(ui, verb, async () => {
        await ui.switchTo(`queues/large?state=${tab}`);
        await ui.sees(/€{100}$/);
      });
      const size = Math.max(...bodies.map(({ length }) => length));
      assert.ok(size > 0 && size < 5_000, `${tab}: ${size} bytes`);
    }
  });

  test("shows the stacks of a session and a step, and the step in which a run is stuck", async () => {
    const { db, ui } = shared;
    const carts = db.sessions("cart");
    await carts.create();
    await using _handler = carts.handle(quiet, () => void recipientOf(undefined));
    const session = await carts.start("x");
    await ui.switchTo(`sessions/${encodeURIComponent(session)}`);
    assert.match(await stackIn(ui), failingLine);
    await checkPage(ui.page, "session-stack");

    const runs = db.workflows(workflow("notify", { input: json<string>() }));
    const ended = new AbortController();
    await using _worker = runs.work({ ...quiet, concurrency: 3 }, async (ctx, input) => {
      if (input === "stuck")
        await ctx.step("call the bank", async () => {
          await once(ended.signal, "abort");
        });
      else if (input === "failed")
        throw new FatalError("no address", { cause: new RangeError(markup) });
      else
        await ctx.step("mail", () => recipientOf(undefined), {
          backoff: { first: "1h", max: "1h" },
        });
    });
    using _release = { [Symbol.dispose]: () => ended.abort() };
    for (const id of ["stuck", "failed", "retrying"]) await runs.start(id, { id });
    await ui.switchTo("workflows/notify/retrying");
    assert.match(await stackIn(ui), failingLine);
    await checkPage(ui.page, "step-stack");
    await ui.switchTo("workflows/notify/failed");
    assert.ok((await stackIn(ui)).includes(`Caused by: RangeError: ${markup}`));
    await ui.link("notify").click();
    await ui.sees("Running: call the bank");
    await ui.link("stuck").click();
    await ui.sees("the running step call the bank: attempt 1");
    await checkPage(ui.page, "run-stuck");
  });
});
