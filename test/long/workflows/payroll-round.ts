/**
 * A map pays everybody through five kills, in a shared directory with default settings. One payment
 * in a hundred fails, and one retry must repeat exactly those. The bank judges the outcome.
 */
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import type { Truba } from "../../../src/index.ts";
import { loadLibrary } from "../../support/build.ts";
import { pluck } from "../../support/checks.ts";
import { Deadline } from "../../support/durations.ts";
import { checkPage, launch, noChromium } from "../../support/processes/chromium.ts";
import { ConsolePage } from "../../support/processes/console.ts";
import { TemporaryDirectory, listenLocally } from "../../support/resources.ts";
import { Bank } from "./payroll-bank.ts";
import { WorkerPrograms } from "./worker-programs.ts";

const killsCount = 5;
const patienceMs = 600_000;

/** Resolves with a line for the summary. */
export async function payrollRound(total: number): Promise<string> {
  const truba = await loadLibrary();
  const people = Array.from({ length: total }, (_, at) => `person-${at}`);
  const failing = people.filter((_, at) => at % 100 === 7);
  const delayed = people.filter((_, at) => at % 250 === 9);
  using bank = new Bank();
  for (const [at, person] of failing.entries())
    bank.troubles.set(person, at % 2 === 0 ? "frozen" : "garbled");
  for (const person of delayed) bank.troubles.set(person, "busy");
  using directory = new TemporaryDirectory();
  {
    // This process leaves again, so that the kills also hit the directory's owner.
    await using starter = await truba.open(directory.path, { shared: true });
    await starter.workflows("payroll").start(people, { id: "may" });
  }
  await using workers = new WorkerPrograms("payroll-worker.ts");
  const words = [directory.path, `http://127.0.0.1:${await listenLocally(bank.server)}`];
  await payThroughKills(bank, workers, words, total);

  await using db = await truba.open(directory.path, { shared: true });
  const runs = db.workflows("payroll");
  const countsOfMap = async () => pluck(must((await runs.get("may")).steps), "items");
  await look(db, "running", /\d+ in progress/);
  bank.answerUntil(Infinity);
  using deadline = new Deadline(2 * patienceMs);
  const patience = { signal: deadline.signal };
  await assert.rejects(
    runs.result("may", patience),
    new RegExp(`${failing.length} of ${total} items`),
  );
  const failed = failing.length;
  assert.deepEqual(await countsOfMap(), [{ total, done: total - failed, failed, inProgress: 0 }]);
  assert.deepEqual(
    pluck(await runs.items("may", "pay", { state: "failed", count: 1_000 }), "key"),
    failing,
  );
  const { calls } = await runs.retry("may", { dryRun: true });
  assert.deepEqual(
    calls.map(({ name, effect, key }) => `${name} ${effect} ${key}`).sort(),
    failing.map((person) => `pay/${person}/transfer repeat same`).sort(),
  );
  const firstCount = bank.requests.length;
  const repeatedCount = firstCount - total - 2 * delayed.length;
  assert.ok(repeatedCount > 0, "no kill has interrupted a payment");
  assert.ok(
    repeatedCount <= killsCount * limits.mapConcurrencyDefault,
    `the kills have repeated ${repeatedCount} requests, more than were in flight`,
  );
  await look(db, "failed", `${failed} failed`);

  bank.troubles.clear();
  await runs.retry("may");
  const receipts = await runs.result("may", patience);
  assert.deepEqual(bank.requests.slice(firstCount).sort(), failing.toSorted());
  const payments = [...bank.payments.values()];
  assert.deepEqual(pluck(payments, "person").sort(), people.toSorted());
  const receiptOf = new Map(payments.map(({ person, receipt }) => [person, receipt]));
  assert.deepEqual(
    receipts,
    people.map((person) => receiptOf.get(person)),
  );
  assert.deepEqual(bank.refunds, []);
  assert.deepEqual(await countsOfMap(), [{ total, done: total, failed: 0, inProgress: 0 }]);
  for (const person of failing)
    assert.equal((await runs.item("may", "pay", person))?.steps[0]?.result, receiptOf.get(person));
  await look(db, "retried", `${total.toLocaleString("en-US")} done`);
  return `All held: ${total} people paid once; ${killsCount} kills repeated ${repeatedCount} requests with their keys; one retry repeated exactly the ${failed} failed payments`;
}

/**
 * Each kill comes when the bank has paid and not yet answered. It hits the paying process, and every
 * second time the other one too. The bank holds its answers again at the end.
 */
async function payThroughKills(
  bank: Bank,
  workers: WorkerPrograms,
  words: readonly string[],
  total: number,
): Promise<void> {
  const stretch = total / (killsCount + 2);
  bank.answerUntil(stretch);
  for (const place of [0, 1]) await workers.replace(place, words);
  for (let kill = 1; ; kill++) {
    using deadline = new Deadline(patienceMs);
    while (!bank.isHolding) {
      assert.ok(!deadline.isOver, `the map is stuck after ${bank.requests.length} requests`);
      await sleep(2);
    }
    if (kill > killsCount) return;
    const payer = workers.programs.findIndex(({ child }) => child.pid === bank.payerPid);
    const replaced = (kill % 2 === 0 ? [0, 1] : [payer]).map((place) =>
      workers.replace(place, words),
    );
    bank.answerUntil((kill + 1) * stretch);
    await Promise.all(replaced);
  }
}

/** Checks the run's page, and for a failed run also its retry dialog and the pages of its items. */
async function look(db: Truba, phase: string, text: string | RegExp): Promise<void> {
  if (noChromium !== false) return console.log(`skipped the console: ${noChromium}`);
  await using server = createServer(db.console({ role: "write" }));
  await using browser = await launch();
  const url = `http://127.0.0.1:${await listenLocally(server)}/#/workflows/payroll/may`;
  await using ui = await ConsolePage.open(browser, url);
  await ui.sees(text);
  assert.equal(await ui.page.locator(".timeline > li").count(), 1);
  await checkPage(ui.page, `payroll-${phase}`);
  if (phase !== "failed") return;
  await ui.button("Retry").click();
  await ui.page.getByText("more in the map").waitFor();
  await checkPage(ui.page, "payroll-dialog");
  await ui.page.keyboard.press("Escape");
  await ui.link(text).click();
  await ui.link("person-907").waitFor();
  await checkPage(ui.page, "payroll-items");
  await ui.link("person-7").click();
  await ui.sees("pay/person-7/transfer");
  await checkPage(ui.page, "payroll-item");
}
