/** The shop of `truba dev --demo`. It uses the library as any application does. */
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type Truba } from "../../index.ts";
import { changeOffer, visit } from "./customers.ts";
import { cart, emails, order, payout, reminders, reports, returns } from "./definitions.ts";
import { payGrowers, startPayout } from "./payouts.ts";
import { Services } from "./services.ts";
import { startWorkers } from "./workers.ts";

/** Milliseconds to wait after a job has run `count` times. */
type Pause = (count: number) => number;
/** The rate swings from three visits a second to one and back, in about five minutes. */
const betweenVisits: Pause = (count) => 1_000 / (2 + Math.cos(count / 80));
/** A document keeps its whole history, so change it less and less often. */
const betweenOffers: Pause = (count) => 5_000 + count * 1_000;

interface ShopOptions {
  readonly token: string | undefined;
  readonly onError: (error: unknown) => void;
}

/** Starts the shop, and resolves with the function that stops it. */
export async function openShop(
  addresses: readonly string[],
  { token, onError }: ShopOptions,
): Promise<() => Promise<void>> {
  const db = await connect(addresses, { name: "shop", ...(token !== undefined && { token }) });
  await setUp(db).catch(async (error: unknown) => {
    await db.close();
    throw error;
  });
  const closing = new AbortController();
  const { signal } = closing;
  /** Runs the job repeatedly, even after an error. */
  const repeat = async (pause: number | Pause, job: (count: number) => Promise<unknown>) => {
    for (let count = 0; !signal.aborted; count++) {
      await job(count).catch((error: unknown) => signal.aborted || onError(error));
      await sleep(typeof pause === "number" ? pause : pause(count), undefined, { ref: false });
    }
  };
  const shop = { db, services: new Services() };
  for (const worker of [...startWorkers(shop), payGrowers(shop)])
    void worker.finished().catch((error: unknown) => signal.aborted || onError(error));
  // The workers of a deleted queue wait until it is back.
  void repeat(10_000, () => createQueues(db));
  void repeat(betweenVisits, (count) => visit(shop, count));
  void repeat(betweenOffers, () => changeOffer(db));
  void repeat(60_000, (count) => startPayout(shop, count));
  void repeat(30_000, () => dropOldFailures(db));
  return () => {
    closing.abort();
    return db.close();
  };
}

async function setUp(db: Truba): Promise<void> {
  await createQueues(db);
  await db.sessions(cart).create();
  const { schedules } = db.queue(reports);
  await schedules.create("sales", { title: "Sales" }, { cron: "*/20 * * * * *" });
  await schedules.create("nightly", { title: "Accounts" }, { cron: "0 3 * * *" });
  await schedules.run("sales");
  const standing = { customer: "cafe@example.com", item: "lemon", quantity: 5 };
  await db.workflows(order).schedules.create("standing-order", standing, { cron: "* * * * *" });
  await schedules.create(
    "stock",
    { title: "Stock" },
    { name: "stock-report", every: "90s", overlap: "skip" },
  );
}

async function createQueues(db: Truba): Promise<void> {
  for (const each of [emails, reminders, reports, returns])
    await db.queue<unknown, unknown>(each).create({ ifAbsent: true });
}

/** Removes old failed work, which would otherwise pile up in an unattended demo. */
async function dropOldFailures(db: Truba): Promise<void> {
  for (const runs of [db.workflows(order), db.workflows(payout)])
    for (const { id } of surplus(await runs.list({ state: "failed" }), (run) => run.createdAtMs))
      await runs.remove(id);
  const carts = await db.sessions(cart).list({ state: "dead" });
  for (const { session } of surplus(carts, (each) => each.createdAtMs))
    await db.sessions(cart).remove(session);
  const letters = await db.queue(emails).peek({ state: "dead", count: 100 });
  for (const { task } of surplus(letters, (each) => each.task)) await db.queue(emails).cancel(task);
}

/** Returns all items except the newest twelve. */
function surplus<T>(list: readonly T[], timeOf: (each: T) => number): T[] {
  return list.toSorted((a, b) => timeOf(a) - timeOf(b)).slice(0, -12);
}
