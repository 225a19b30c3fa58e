/** Runs the console's actions on workflows, sessions, schedules and records against a real node. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { bytes as asBytes } from "../../../src/client/definitions.ts";
import {
  FatalError,
  json,
  queue,
  session as kind,
  workflow,
} from "../../../src/client/public-names.ts";
import { Gate, eventually } from "../../support/checks.ts";
import { checkPage, noChromium } from "../../support/processes/chromium.ts";
import { markup, sharedConsole } from "../../support/processes/console.ts";
import { notBuilt } from "../../support/processes/program.ts";

const text = (bytes: Uint8Array | undefined) => new TextDecoder().decode(bytes);
const quiet = { onError: () => {} };

suite(
  "workflows, sessions, schedules and records in the console",
  { skip: notBuilt || noChromium },
  () => {
    const shared = sharedConsole();

    test("shows a failed run's timeline, retries it, and sends the signal that it waits for", async () => {
      const { db, ui } = shared;
      const orders = db.workflows(workflow("order", { input: json<{ sku: string }>() }));
      let charges = 0;
      let isJammed = true;
      await using _worker = orders.work(quiet, async (ctx) => {
        await ctx.step(
          "charge",
          () => (++charges < 3 ? Promise.reject(new Error("bank is busy")) : 120),
          { backoff: { first: 20 } },
        );
        await ctx.step("pack", () =>
          isJammed ? Promise.reject(new FatalError(markup)) : "packed",
        );
        return ctx.waitFor("approved", { timeout: "1h" });
      });
      const id = "a/b?c#d 100%";
      await ui.visit("workflows/order");
      await ui.button("Start a run").click();
      await ui.submit("Start", { Input: "{sku}", Id: id });
      await ui.sees('Input is "{sku}"; it must be JSON');
      await ui.submit("Start", { Input: '{"sku": "pear"}' });
      await assert.rejects(async () => {
        await ui.reports("Started the run");
        await orders.result(id);
      }, /onerror/);

      await ui.visit("workflows");
      await checkPage(ui.page, "workflows");
      await ui.link("Overview").click();
      await ui.link("1 failed run of order").focus();
      // A finding that appears above the focused one must not take over the focus.
      await db.queue("default").push("x");
      await (await db.queue("default").pop())?.nack({ dead: true });
      await ui.sees("1 dead task in default");
      await ui.page.keyboard.press("Enter");
      await ui.seesRows("Runs", [id]);
      await checkPage(ui.page, "runs");
      await ui.link(id).click();
      const steps = ui.page.getByRole("region", { name: "Timeline" }).locator("ol > li");
      await steps.nth(1).getByText(markup, { exact: true }).waitFor();
      assert.match(
        await steps.first().innerText(),
        /^charge step\sdone\s[\d.]+ m?s 3 attempts\s.*bank is busy/s,
      );
      isJammed = false;
      await ui.button("Retry").click();
      await ui.submit("Retry");
      await ui.sees(/the signal approved; times out in (1 h|60 min)/);
      await checkPage(ui.page, "run");
      await ui.button("Signal").click();
      await ui.submit("Send", { Value: '{"by": "ann"}' });
      assert.deepEqual(await orders.result(id), { by: "ann" });
      await ui.page.getByRole("group", { name: "Result", exact: true }).waitFor();
      assert.equal(charges, 3);
    });

    test("shows the answered, awaited and pending questions of a run", async () => {
      const { db, ui } = shared;
      const carts = db.workflows("cart");
      await using _worker = carts.work(async (ctx) => {
        for (;;) await ctx.answer("add", () => "three pears");
      });
      await carts.start(null, { id: "c" });
      await carts.ask("c", "add", "pear");
      const withdrawn = assert.rejects(carts.ask("c", "pay", 1, { timeout: "1h" }), {
        code: "RUNSTATE",
      });
      await ui.visit("workflows/cart/c");
      await ui.sees(/the question add#2/);
      await ui.sees("1 × pay (pending)");
      assert.match(
        await ui.page.getByRole("region", { name: "Timeline" }).innerText(),
        /add question\sdone.*add answer\sdone/s,
      );
      await carts.remove("c");
      await withdrawn;
    });

    test("shows the calls of parallel scopes under their scope, with deadlines and undos", async () => {
      const { db, ui } = shared;
      const trips = db.workflows("trip");
      await using _worker = trips.work(quiet, async (run) => {
        const booking = run.scope("booking", async (ctx) => {
          await ctx.step("hotel", () => sleep(100, "room 12"), { undo: () => sleep(100) });
          await ctx.scope(markup, { timeout: 200 }, (inner) => inner.waitFor("seat"));
        });
        const review = run.scope("review", { timeout: "1h" }, (ctx) => ctx.waitFor("approved"));
        await Promise.all([booking.catch(() => run.step("apologize", () => {})), review]);
      });
      await trips.start(undefined, { id: "7", timeout: "3d" });
      await ui.visit("workflows/trip/7");
      const steps = ui.page.getByRole("region", { name: "Timeline" }).locator("ol > li");
      await steps.getByText("apologize").waitFor();
      const rowOf = async (row: typeof steps) =>
        [
          await row.getAttribute("aria-level"),
          ...(await row.locator(".call, .badge").allInnerTexts()),
        ]
          .map((cell) => cell?.trim())
          .join(" ");
      assert.deepEqual(await Promise.all((await steps.all()).map(rowOf)), [
        "1 booking scope failed",
        "2 hotel step done",
        `2 ${markup} scope timeout`,
        "3 seat waitFor dropped",
        "2 hotel undo done",
        "1 review scope waiting",
        "2 approved waitFor waiting",
        "1 apologize step done",
      ]);
      await ui.sees(/the scope review; times out in (1 h|60 min)/);
      await checkPage(ui.page, "run-scopes");
      await trips.remove("7");
    });

    test("shows output while it is emitted, and goes back from a step in the timeline", async () => {
      const { db, ui } = shared;
      const agents = db.workflows("agent");
      const seen = new Gate();
      let answers = 0;
      await db.queue("reviews").create();
      await using _worker = agents.work(quiet, async (ctx) => {
        await ctx.step("search", ({ emit }) => emit({ found: 3 }));
        await ctx.step("answer", async ({ emit }) => {
          await emit(`Answer ${++answers}: `);
          await seen.opened;
          await emit(markup);
        });
        await ctx.task("review", "reviews", "text");
        await ctx.waitFor("published");
      });
      await agents.start(undefined, { id: "7", group: "7" });
      await ui.visit("workflows/agent/7");
      const output = ui.page.getByRole("region", { name: "Output" }).getByRole("group");
      await output.getByText("Answer 1:").waitFor();
      seen.open();
      await ui.sees("the task review, in the queue reviews");
      await ui.button("Go back to step answer").click();
      await ui.sees('"review" is an unfinished task');
      await ui.submit("Close");
      await (await db.queue("reviews").pop())?.ack();
      await ui.sees("the signal published");
      await ui.button("Go back to step answer").click();
      await ui.submit("Go back anyway");
      await output.getByText(`Answer 2: ${markup}`).waitFor();
      assert.deepEqual(await output.allTextContents(), ['{"found":3}\n', `Answer 2: ${markup}`]);
      const states = ui.page.locator(".timeline .badge");
      await states.nth(5).waitFor();
      assert.deepEqual(await states.allInnerTexts(), [
        "done",
        "skipped",
        "skipped",
        "skipped",
        "done",
        "waiting",
      ]);
      await checkPage(ui.page, "run-output");
      await ui.visit("workflows");
      await agents.remove("7");
      await db.queue("reviews").delete();
    });

    test("shows a map as one row, and retries its failed items", async () => {
      const { db, ui } = shared;
      const payrolls = db.workflows("payroll");
      const people = [markup, ...Array.from({ length: 29 }, (_, at) => `p${at}`)];
      const paid: string[] = [];
      let isFrozen = true;
      await using _worker = payrolls.work(quiet, (run) =>
        run.map("pay", people, { key: (name) => name }, (ctx, name, at) =>
          ctx.step("transfer", () =>
            isFrozen && at < 27 ? Promise.reject(new FatalError("frozen")) : paid.push(name),
          ),
        ),
      );
      await assert.rejects(payrolls.result((await payrolls.start(0, { id: "may" })).id));
      isFrozen = false;
      await ui.visit("workflows/payroll/may");
      await ui.seesRows("Items with errors", people.slice(0, 5));
      await ui.link("and 22 more failed items").click();
      await ui.link("Next").click();
      await ui.seesRows("Items", ["p24", "p25"]);
      await ui.page.getByLabel("Key of an item").fill(markup);
      await ui.button("Find").click();
      await ui.sees(`pay/${markup}/transfer`);
      assert.equal(await ui.page.getByRole("button", { name: /Retry|Go back/ }).count(), 0);
      await ui.link("may").click();
      await ui.button("Go back to map pay").click();
      await ui.sees("30 calls may take effect twice");
      await ui.submit("Close");
      await ui.button("Retry").click();
      await ui.page.getByText("and 22 more in the map pay").waitFor();
      await ui.submit("Retry");
      await ui.sees("30 done");
      assert.deepEqual(paid.toSorted(), people.toSorted());
    });

    test("lists runs newest first, finds them by the start of their id, and cancels and removes one", async () => {
      const { db, ui } = shared;
      const naps = db.workflows(workflow("nap"));
      await using _worker = naps.work(quiet, (ctx) => ctx.sleep("1d"));
      const ids = Array.from({ length: 27 }, (_, at) => `nap-${at}`);
      for (const id of ids) {
        await naps.start(undefined, { id });
        // Runs of different partitions have no order within a millisecond.
        await sleep(2);
      }
      await ui.visit("workflows/nap?state=waiting");
      await ui.seesRows("Runs", ids.slice(2).toReversed());
      await ui.link("Older").click();
      await ui.seesRows("Runs", ["nap-1", "nap-0"]);
      const find = async (prefix: string) => {
        await ui.page.getByLabel("Run id").fill(prefix);
        await ui.button("Find").click();
      };
      await find("nap-2");
      await ui.seesRows("Runs", [...ids.slice(20).toReversed(), "nap-2"]);
      await ui.link("Failed").click();
      await ui.sees("No failed run has an id that begins with nap-2.");
      await ui.sees("With exactly this id:");
      await ui.link("All").click();
      await ui.link("nap-26").waitFor();
      await find("nap-9");
      await ui.seesRows("Runs", ["nap-9"]);
      await ui.link("nap-9").click();
      await ui.sees("a sleep that ends in 24 h");
      await ui.button("Cancel").click();
      await ui.submit("Cancel 1 run");
      await eventually(async () => (await naps.get("nap-9")).state === "cancelled");
      await ui.button("Remove").click();
      await ui.submit("Remove 1 run");
      await ui.reports("Removed the run nap-9.");
      await assert.rejects(naps.get("nap-9"), { code: "NORUN" });
    });

    test("retries a dead session, signals it and removes it", async () => {
      const { db, ui } = shared;
      const carts = db.sessions(kind("cart", { repeats: 1, record: asBytes() }));
      await carts.create();
      const session = await carts.start(markup, { after: 0 });
      {
        await using _worker = carts.handle(quiet, () => Promise.reject(new Error("mail is down")));
        await eventually(async () => (await carts.get(session)).state === "dead");
      }
      await ui.visit("sessions");
      await checkPage(ui.page, "sessions");
      await ui.link("Overview").click();
      await ui.link("1 dead session of cart").click();
      await ui.link(session).click();
      await ui.sees(/Last error: .*mail is down/);
      await ui.sees(markup);
      await checkPage(ui.page, "session");
      await ui.button("Retry").click();
      await ui.button("Signal").click();
      await ui.submit("Send", { "Step to add": "paid" });
      await ui.reports("Woke the session.");
      const { state, records } = await carts.get(session);
      assert.deepEqual([state, records.map(text)], ["stored", [markup, "paid"]]);

      await ui.visit("sessions");
      await ui.page.getByLabel("Session id").fill(session);
      await ui.button("Find").click();
      await ui.button("Remove").click();
      await ui.submit("Remove 1 session");
      await ui.sees("There are no sessions");
    });

    test("runs, pauses, resumes and deletes a schedule, and reports one that cannot fire", async () => {
      const { db, ui } = shared;
      const reports = db.queue(queue("reports", { maxSize: 1 }));
      await reports.create();
      await reports.schedules.create("nightly", "sales", {
        cron: "0 3 * * *",
        timeZone: "Europe/Berlin",
      });
      await ui.visit("schedules");
      await ui.button("Run now: nightly").click();
      await ui.reports(/Pushed task \d+ to reports/);
      assert.equal((await reports.peek())[0]?.text(), "sales");
      await ui.button("Run now: nightly").click();
      await ui.reports("QUEUEFULL");
      await ui.button("Pause: nightly").click();
      await ui.reports("Paused the schedule nightly.");
      assert.equal((await reports.schedules.get("nightly")).state, "paused");
      await ui.button("Resume: nightly").click();
      await ui.reports("Resumed the schedule nightly.");
      assert.equal((await reports.schedules.get("nightly")).state, "active");

      await reports.schedules.create("often", "x", { cron: "* * * * * *" });
      await ui.sees("QUEUEFULL");
      await ui.seesRows("Schedules", ["nightly", "often"]);
      await checkPage(ui.page, "schedules");
      await ui.link("Overview").click();
      await ui.link("The schedule often cannot fire: QUEUEFULL").click();
      await ui.sees("It keeps retrying");
      await checkPage(ui.page, "schedule");
      await ui.button("Delete: often").click();
      await ui.submit("Delete 1 schedule");
      await ui.seesRows("Schedules", ["nightly"]);
    });

    test("edits or deletes a record only if its version is unchanged, and keeps its expiry", async () => {
      const { db, ui } = shared;
      const records = db.records();
      for (let at = 0; at < 120; at++) await records.set(`stock:${at}`, "1");
      await ui.visit("records");
      await checkPage(ui.page, "records");
      await ui.button("Create a record").click();
      await ui.submit("Create", { Key: "stock:7" });
      await ui.sees("The record stock:7 exists.");
      await ui.submit("Create", {
        Key: "..",
        Value: '{"count":9007199254740993}',
        "Expires in": "1h",
      });
      await ui.sees('"count": 9007199254740993');
      await checkPage(ui.page, "record");
      await ui.button("Edit").click();
      await ui.submit("Save", { Value: "mine" });
      await ui.sees("mine");
      await ui.sees(/in (1 h|60 min)/);

      for (const [button, submit] of [
        ["Edit", "Save"],
        ["Delete", "Delete 1 record"],
      ] as const) {
        await ui.button(button).click();
        const { version } = await records.set("..", `theirs before ${button}`);
        // The view must show the new version, while the dialog keeps the old one.
        await ui.sees(`theirs before ${button}`);
        await ui.submit(submit);
        await ui.sees(`another client has written version ${version}`);
        await ui.submit("Close");
      }
      await ui.button("Delete").click();
      await ui.submit("Delete 1 record");
      await ui.reports("Deleted the record");
      assert.equal(await records.get(".."), undefined);

      await records.set("lines", "a\r\nb");
      await ui.page.getByLabel("Part of a key").fill("ine");
      await ui.link("lines").click();
      await ui.button("Edit").click();
      await ui.submit("Save");
      await ui.reports("Saved the record lines.");
      assert.equal((await records.get("lines"))?.text(), "a\r\nb");
    });
  },
);
