/** An operator repairs runs by following the console, and their effects are counted. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { FatalError, type WorkflowContext } from "../../../src/index.ts";
import { Gate, eventually } from "../../support/checks.ts";
import { checkPage, noChromium, shoot } from "../../support/processes/chromium.ts";
import { sharedConsole } from "../../support/processes/console.ts";
import { Bank, payAll, payroll, payrollStyles } from "../../support/processes/payroll.ts";
import { notBuilt } from "../../support/processes/program.ts";
import { Shop, withKeys } from "../../support/processes/shop.ts";

const quiet = { onError: () => {} };
const people = Array.from({ length: 100 }, (_, at) => `p${String(at).padStart(2, "0")}`);

suite("retries and cancels in the console", { skip: notBuilt || noChromium }, () => {
  const shared = sharedConsole();

  const dryRun = () => shared.ui.page.getByRole("region", { name: "Dry run" });

  /** Dismisses the outcome, so that no later test can take it for its own. */
  async function confirm(submit: string, outcome: string): Promise<void> {
    await shared.ui.submit(submit);
    await shared.ui.reports(outcome);
    await shared.ui.button("Dismiss").click();
  }

  async function retry(id: string, shown: RegExp, submit = "Retry"): Promise<void> {
    const { ui } = shared;
    await ui.button("Retry").click();
    await dryRun().filter({ hasText: shown }).waitFor();
    await confirm(submit, `Retrying the run ${id}.`);
  }

  /** Waits for the refusal in the open dialog, which then cannot be confirmed. */
  async function refuses(submit: string, text: RegExp): Promise<void> {
    await dryRun().getByText(text).waitFor();
    const dialog = shared.ui.page.getByRole("dialog");
    assert.ok(await dialog.getByRole("button", { name: submit, exact: true }).isDisabled());
  }

  test("a failed run is retried, and pays once", async () => {
    const { db, ui } = shared;
    const shop = new Shop();
    shop.isAnswerLost = true;
    const runs = db.workflows("order");
    await using _worker = runs.work(quiet, shop.order);
    await runs.start(null, { id: "order-7" });
    await assert.rejects(runs.result("order-7"));
    shop.isAnswerLost = false;
    await ui.switchTo("workflows/order/order-7");
    await shoot(ui.page, "retry-failed");
    await ui.button("Retry").click();
    await ui.sees("with the same idempotency key");
    assert.match(
      await dryRun().innerText(),
      /^1 call: Failed, and will run again.*\s+charge step$/,
    );
    await checkPage(ui.page, "retry-dialog");
    await confirm("Retry", "Retrying the run order-7.");
    assert.equal(await runs.result("order-7"), 120);
    assert.deepEqual(withKeys(shop.charges), ["120 A", "120 A"]);
    assert.deepEqual(withKeys(shop.mails), ["120 A"]);
    await ui.page.getByRole("group", { name: "Result", exact: true }).waitFor();
    assert.equal(await ui.page.getByRole("button", { name: /Retry|Go back/ }).count(), 0);
    await shoot(ui.page, "retry-done");
  });

  test("going back corrects a wrong recorded price, with new keys for the later calls", async () => {
    const { db, ui } = shared;
    const shop = new Shop();
    shop.price = 1;
    const runs = db.workflows("order");
    await using _worker = runs.work(quiet, shop.order);
    await runs.start(null, { id: "order-8" });
    await assert.rejects(runs.result("order-8"));
    shop.price = 120;
    await ui.switchTo("workflows/order/order-8");
    await checkPage(ui.page, "go-back-failed");
    await ui.button("Go back to step quote").click();
    await ui.sees("3 calls may take effect twice.");
    assert.match(
      await dryRun().innerText(),
      /Succeeded.* new idempotency key\s+quote step\s+mail step\s.*Failed.* new idempotency key\s+charge step$/s,
    );
    await checkPage(ui.page, "go-back-dialog");
    await confirm("Go back anyway", "The run order-8 goes back to quote.");
    assert.equal(await runs.result("order-8"), 120);
    assert.deepEqual(withKeys(shop.mails), ["1 A", "120 B"]);
    assert.deepEqual(withKeys(shop.charges), ["1 A", "120 B"]);
    assert.deepEqual(shop.paid, [120]);
    await ui.page.getByRole("group", { name: "Result", exact: true }).waitFor();
    await shoot(ui.page, "go-back-done");
  });

  test("a stale plan changes nothing, and the dialog then shows the new dry run", async () => {
    const { db, ui } = shared;
    const shop = new Shop();
    const runs = db.workflows("sale");
    await using _worker = runs.work(quiet, shop.order);
    await runs.start("slow", { id: "7" });
    await ui.switchTo("workflows/sale/7");
    await ui.button("Go back to step quote").click();
    await ui.sees("2 calls may take effect twice");
    await runs.signal("7", "accepted");
    await eventually(async () => {
      const { state, steps } = await runs.get("7");
      return state === "waiting" && steps?.length === 5;
    });
    const before = await runs.get("7");
    await ui.submit("Go back anyway");
    await ui.sees("The run has changed, so it was not retried.");
    await dryRun().getByText("charge").waitFor();
    await shoot(ui.page, "go-back-stale");
    assert.deepEqual(await runs.get("7"), before);
    await confirm("Go back anyway", "The run 7 goes back to quote.");
    await runs.signal("7", "delivered");
    await runs.result("7");
    assert.deepEqual(withKeys(shop.charges), ["120 A", "120 B"]);
  });

  test("a scope is a target but its calls are not, and the loss of an undo is refused", async () => {
    const { db, ui } = shared;
    const runs = db.workflows("trip");
    let rooms = 0;
    let isFull = true;
    await using _worker = runs.work(quiet, async (run) => {
      await run.step("quote", () => 7);
      await run.step("visa", () => {}, { undo: () => {} });
      await run.scope("booking", async (ctx) => {
        await ctx.step("hotel", () => ++rooms, { undo: () => --rooms });
        await ctx.step("flight", () => (isFull ? Promise.reject(new FatalError("full")) : "12A"));
      });
    });
    await runs.start(undefined, { id: "7" });
    await assert.rejects(runs.result("7"));
    isFull = false;
    await ui.switchTo("workflows/trip/7");
    assert.equal(await ui.page.getByRole("button", { name: "Go back" }).count(), 3);
    await ui.button("Go back to step quote").click();
    await refuses("Go back", /cannot go back to "quote": "visa" would lose its undo; deploy code/);
    await checkPage(ui.page, "go-back-refused");
    await ui.submit("Close");
    await ui.button("Go back to scope booking").click();
    await confirm("Go back anyway", "goes back to booking");
    await runs.result("7");
    assert.equal(rooms, 1);
  });

  for (const style of ["all", "allSettled"] as const)
    test(`a payroll with ${style} pays everyone once, after declines and a lost answer`, async () => {
      const { db, ui } = shared;
      const bank = new Bank();
      bank.declined.add("p03").add("p71");
      bank.unanswered.add("p04");
      const runs = db.workflows("wages");
      await using _worker = runs.work(quiet, (ctx) =>
        payrollStyles[style](
          people.map(
            (person) => () =>
              ctx.step(`pay ${person}`, ({ key }) => bank.pay(person, key), { attempts: 1 }),
          ),
        ),
      );
      await runs.start(undefined, { id: style });
      await assert.rejects(runs.result(style));
      bank.recover();
      await ui.switchTo(`workflows/wages/${style}`);
      await retry(style, /same idempotency key.*pay p03.*pay p04.*pay p71/);
      assert.deepEqual(await runs.result(style), people);
      assert.deepEqual(bank.paid, people);
    });

  test("a retry warns that it leaves a failure alone after an alert, and pays nobody again", async () => {
    const { db, ui } = shared;
    const bank = new Bank();
    bank.unanswered.add("p01");
    const runs = db.workflows(payroll);
    await using _worker = runs.work(quiet, payAll(bank));
    await runs.start({ style: "p-limit", people }, { id: "may" });
    await assert.rejects(runs.result("may"));
    const { paid } = bank;
    bank.recover();
    await ui.switchTo("workflows/payroll/may");
    await retry("may", /does not repeat the failed call "pay p01"/, "Retry anyway");
    await assert.rejects(runs.result("may"), /did not answer/);
    assert.deepEqual(bank.paid, paid);
  });

  test("the page of a retried child leads to its parent, which is still failed", async () => {
    const { db, ui } = shared;
    const shop = new Shop();
    shop.isAnswerLost = true;
    const carts = db.workflows("cart");
    await using _seller = db.workflows("order").work(quiet, shop.order);
    await using _worker = carts.work(quiet, (ctx) => ctx.child("buy", "order", null));
    await carts.start(undefined, { id: "7" });
    await assert.rejects(carts.result("7"));
    shop.isAnswerLost = false;
    await ui.switchTo("workflows/cart/7");
    const link = ui.page.locator(".timeline").getByRole("link");
    const child = await link.innerText();
    await link.click();
    await ui.page.getByRole("heading", { name: child }).waitFor();
    await retry(child, /same idempotency key.*charge/);
    await ui.page.getByText("Open it and retry it too").getByRole("link").click();
    await ui.button("Go back to child buy").waitFor();
    await retry("7", /will resume.*buy/);
    assert.equal(await carts.result("7"), 120);
    assert.deepEqual(withKeys(shop.charges), ["120 A", "120 A"]);
  });

  test("the refusal of a child links to the parent that has reacted to its failure", async () => {
    const { db, ui } = shared;
    const shop = new Shop();
    shop.price = 1;
    const gifts = db.workflows("gift");
    await using _seller = db.workflows("order").work(quiet, shop.order);
    await using _worker = gifts.work(quiet, async (ctx) => {
      await ctx.child("buy", "order", null).catch(() => ctx.step("voucher", () => {}));
      throw new TypeError("a bug");
    });
    await gifts.start(undefined, { id: "gift-7" });
    await assert.rejects(gifts.result("gift-7"));
    const child = (await gifts.get("gift-7")).steps?.[0]?.child?.id ?? assert.fail("no child");
    await ui.switchTo(`workflows/order/${encodeURIComponent(child)}`);
    await ui.button("Retry").click();
    await refuses("Retry", /"gift-7" of workflow "gift" has reacted to the failure/);
    await dryRun().getByRole("link", { name: "gift-7" }).click();
    await ui.sees("a bug");
  });

  test("a retry after a deploy leaves a handled failure alone", async () => {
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
    await ui.switchTo("workflows/checkout/7");
    await retry("7", /does not repeat the failed call "card".*No recorded call/, "Retry anyway");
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
