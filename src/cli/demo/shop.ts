/** The shop of `truba dev --demo`. It uses the library as any application does. */
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type Truba } from "../../index.ts";
import { pick, visit, visitPauseMs } from "./customers.ts";
import { cart, emails, order, reminders, reports, returns } from "./definitions.ts";
import { Services } from "./services.ts";
import { workers } from "./workers.ts";

/** All but the last dozen. */
const surplus = <T>(list: readonly T[]) => list.slice(0, -12);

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
  /** Runs the job again and again, whatever becomes of it. */
  const repeat = async (
    job: (count: number) => Promise<unknown>,
    pauseMs: (count: number) => number,
  ) => {
    for (let count = 0; !signal.aborted; count++) {
      await job(count).catch((error: unknown) => signal.aborted || onError(error));
      await sleep(pauseMs(count), undefined, { ref: false });
    }
  };
  const services = new Services();
  // A worker ends when its queue is deleted. The queue comes back, and then the worker does.
  for (const start of workers(db, services))
    void repeat(
      () => start().finished(),
      () => 2_000,
    );
  void repeat(
    () => createQueues(db),
    () => 10_000,
  );
  void repeat((count) => visit(db, services, count), visitPauseMs);
  void repeat(
    () => dropOldFailures(db),
    () => 30_000,
  );
  // A document keeps its whole history, so its changes become rarer.
  void repeat(
    () => changeOffer(db),
    (count) => 5_000 + count * 1_000,
  );
  return () => {
    closing.abort();
    return db.close();
  };
}

async function setUp(db: Truba): Promise<void> {
  await createQueues(db);
  await db.sessions(cart).create({ alter: true });
  const { schedules } = db.queue(reports);
  await schedules.create("sales", { title: "Sales" }, { cron: "*/20 * * * * *" });
  await schedules.create("nightly", { title: "Accounts" }, { cron: "0 3 * * *" });
  await schedules.run("sales");
  const standing = { customer: "cafe@example.com", item: "lemon", quantity: 5 };
  await db.workflows(order).schedules.create("standing-order", standing, { cron: "* * * * *" });
}

async function createQueues(db: Truba): Promise<void> {
  for (const each of [emails, reminders, reports, returns])
    await db.queue<unknown, unknown>(each).create({ ifAbsent: true });
}

/** Failed work stays until somebody decides about it, and nobody may be watching. */
async function dropOldFailures(db: Truba): Promise<void> {
  for (const { id } of surplus(await db.workflows(order).list({ state: "failed" })))
    await db.workflows(order).remove(id);
  for (const { session } of surplus(await db.sessions(cart).list({ state: "dead" })))
    await db.sessions(cart).remove(session);
  for (const { task } of surplus(await db.queue(emails).peek({ state: "dead", count: 100 })))
    await db.queue(emails).cancel(task);
}

function changeOffer(db: Truba): Promise<unknown> {
  const value = { item: pick(["fig", "pear", "plum"]), percentOff: Math.ceil(Math.random() * 30) };
  return db.document("storefront").patch([{ op: "add", path: "/offer", value }]);
}
