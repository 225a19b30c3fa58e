/** An operator repairs runs by following the console, and a bank's ledger shows the effects. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { FatalError, type WorkflowContext } from "../../../src/index.ts";
import { Gate, eventually } from "../../support/checks.ts";
import { checkPage, noChromium } from "../../support/processes/chromium.ts";
import { sharedConsole } from "../../support/processes/console.ts";
import { Bank, payAll, payroll } from "../../support/processes/payroll.ts";
import { notBuilt } from "../../support/processes/program.ts";

const quiet = { onError: () => {} };
const people = Array.from({ length: 100 }, (_, at) => `p${String(at).padStart(2, "0")}`);

suite("retries and cancels in the console", { skip: notBuilt || noChromium }, () => {
  const shared = sharedConsole();

  async function retryAsOffered(id: string): Promise<void> {
    const { ui } = shared;
    await ui.button("Retry").click();
    await ui.sees("Nothing that has succeeded will run again.");
    await ui.submit("Retry");
    await ui.reports(`Retrying the run ${id}.`);
  }

  /** The payroll sends an alert after a failure, so the operator must choose. */
  async function retryFailedCalls(id: string): Promise<void> {
    const { ui } = shared;
    await ui.button("Retry").click();
    await ui.sees(
      /Repeat only the calls that you tick[^]*Go back to pay[^]*Cancel the run[^]*Will be undone/,
    );
    assert.equal(await ui.page.getByRole("checkbox", { checked: true }).count(), 0);
    await checkPage(ui.page, "run-choices");
    await ui.submit("Tick all failed calls");
    await ui.submit("Retry anyway");
    await ui.reports(`Retrying the run ${id}.`);
  }

  for (const style of ["all", "allSettled", "p-limit"] as const)
    test(`a payroll with ${style} pays everyone once, after declines and a lost answer`, async () => {
      const { db, ui } = shared;
      const bank = new Bank();
      bank.declined.add("p03").add("p71");
      bank.unanswered.add("p04");
      const runs = db.workflows(payroll);
      await using _worker = runs.work(quiet, payAll(bank));
      await runs.start({ style, people }, { id: style });
      await assert.rejects(runs.result(style));
      bank.recover();
      await ui.switchTo(`workflows/payroll/${style}`);
      await ui.sees(/calls failed: pay p03, pay p04.*press Retry/);
      assert.equal(await ui.button("Go back to step pay p03").count(), 0);
      await retryFailedCalls(style);
      assert.deepEqual(await runs.result(style), people);
      assert.deepEqual(bank.paid, people);
    });

  test("the refusal of a child leads to the child, and its page leads back", async () => {
    const { db, ui } = shared;
    const bank = new Bank();
    bank.unanswered.add("p03");
    const months = db.workflows("month");
    await using _payer = db.workflows(payroll).work(quiet, payAll(bank));
    await using _worker = months.work(quiet, (ctx) =>
      ctx.child("staff", payroll, { style: "all", people }),
    );
    await months.start(undefined, { id: "may" });
    await assert.rejects(months.result("may"));
    bank.recover();
    await ui.switchTo("workflows/month/may");
    await ui.button("Retry").click();
    const link = ui.page.getByText("needs a retry of its own").getByRole("link");
    const child = await link.innerText();
    await link.click();
    await ui.sees("1 call failed: pay p03");
    await retryFailedCalls(child);
    await ui.page.getByText("Open it and retry it too").getByRole("link").click();
    await ui.sees("1 call failed: staff");
    await retryAsOffered("may");
    assert.deepEqual(await months.result("may"), people);
    assert.deepEqual(bank.paid, people);
  });

  test("a finished call that is ticked comes first, and the page then lists its lost undo", async () => {
    const { db, ui } = shared;
    const bank = new Bank();
    bank.declined.add("p03");
    const runs = db.workflows(payroll);
    await using _worker = runs.work(quiet, payAll(bank));
    await runs.start({ style: "all", people: people.slice(0, 8) }, { id: "ticked" });
    await assert.rejects(runs.result("ticked"));
    await ui.switchTo("workflows/payroll/ticked");
    await ui.button("Retry").click();
    await ui.submit("Tick all failed calls");
    await ui.page.getByLabel("Filter by name").fill("P07");
    await ui.page.keyboard.press("Enter");
    await ui.page.getByRole("checkbox", { name: "pay p07" }).check();
    await ui.sees("1 call may take effect twice.");
    assert.match(
      await ui.page.locator(".effects details").first().innerText(),
      /Succeeded, and will run again, with a new .* never be undone\s+pay p07/,
    );
    await checkPage(ui.page, "run-retry");
    await ui.submit("Retry anyway");
    await ui.sees("dropped the undo of 1 finished call: pay p07");
  });

  test("after an undo, the refusal leads back to the undone call", async () => {
    const { db, ui } = shared;
    const bank = new Bank();
    bank.declined.add("airline");
    const runs = db.workflows("trip");
    let rooms = 0;
    await using _worker = runs.work(quiet, (run) =>
      run.scope("booking", async (ctx) => {
        await ctx.step("hotel", () => ++rooms, { undo: () => --rooms });
        await ctx.step("flight", ({ key }) => {
          // After any other error the payment may have been made, and going back is not advised.
          if (bank.declined.has("airline")) throw new FatalError("declined");
          return bank.pay("airline", key);
        });
      }),
    );
    await runs.start(undefined, { id: "7" });
    await assert.rejects(runs.result("7"));
    bank.recover();
    await ui.switchTo("workflows/trip/7");
    await ui.button("Retry").click();
    await ui.submit("Preview going back to hotel");
    await ui.submit("Go back anyway");
    await ui.reports("goes back to hotel");
    await runs.result("7");
    assert.deepEqual([rooms, bank.paid], [1, ["airline"]]);
  });

  test("going back is not sent if the run has made more calls since its dry run", async () => {
    const { db, ui } = shared;
    const runs = db.workflows("sale");
    await using _worker = runs.work(quiet, async (ctx) => {
      await ctx.step("quote", () => 7);
      await ctx.waitFor("accepted");
      await ctx.step("charge", () => 7);
      await ctx.waitFor("delivered");
    });
    await runs.start(undefined, { id: "7" });
    await ui.switchTo("workflows/sale/7");
    await ui.button("Go back to step quote").click();
    await ui.sees("may take effect twice");
    await runs.signal("7", "accepted");
    await eventually(async () => {
      const { state, steps } = await runs.get("7");
      return state === "waiting" && steps?.length === 4;
    });
    await ui.submit("Go back anyway");
    await ui.sees("The run has changed, so it was not retried.");
    await ui.page.getByRole("dialog").getByText("charge").waitFor();
    assert.equal((await runs.get("7")).steps?.[0]?.state, "done");
  });

  test("a plain retry comes first after a deploy, and leaves a handled failure alone", async () => {
    const { db, ui } = shared;
    const runs = db.workflows("checkout");
    const paid: string[] = [];
    let isBroken = true;
    const code = async (ctx: WorkflowContext) => {
      const card = () => (isBroken ? Promise.reject(new Error("503")) : paid.push("card"));
      await ctx
        .step("card", card, { attempts: 1 })
        .catch(() => ctx.step("wallet", () => paid.push("wallet")));
      if (isBroken) throw new TypeError("a bug");
    };
    const first = runs.work(quiet, code);
    await runs.start(undefined, { id: "7" });
    await assert.rejects(runs.result("7"));
    await first.stop();
    isBroken = false;
    await using _worker = runs.work(quiet, code);
    await eventually(() => runs.retry("7", { dryRun: true }).then(Boolean, () => false));
    await ui.switchTo("workflows/checkout/7");
    await ui.button("Retry").click();
    await ui.sees("No recorded call will run again.");
    await ui.submit("Retry");
    await ui.reports("Retrying the run 7.");
    await runs.result("7");
    assert.deepEqual(paid, ["wallet"]);
  });

  test("a cancel names the step that it waits for, and a grace ends the wait", async () => {
    const { db, ui } = shared;
    const runs = db.workflows("export");
    const stuck = new Gate();
    await using _worker = runs.work(quiet, (ctx) => ctx.step("upload", () => stuck.opened));
    using _ = { [Symbol.dispose]: () => stuck.open() };
    await runs.start(undefined, { id: "7" });
    await ui.switchTo("workflows/export/7");
    await ui.sees("the running step upload");
    await ui.button("Cancel").click();
    await ui.submit("Cancel 1 run");
    await ui.sees(/The cancel waits for\s*the step upload.*cancel again with a grace/);
    await ui.button("Cancel").click();
    await ui.submit("Cancel 1 run", { Grace: "10ms" });
    await eventually(async () => (await runs.get("7")).state === "cancelled");
    await ui.sees((await runs.get("7")).error?.message ?? assert.fail("the run has no error"));
  });
});
