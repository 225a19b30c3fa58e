/** Simulates the demo shop's customers, and injects failures into their orders. */
import { FatalError, type Truba } from "../../index.ts";
import { cart, emails, order, reminders, returns } from "./definitions.ts";
import type { Shop } from "./services.ts";

const names = ["ann", "bob", "cleo", "dev", "eve", "finn", "gus"];
const items = ["apple", "fig", "lemon", "melon", "pear", "plum"];
const mailErrors = [
  "452 the recipient's mailbox is full",
  "421 mail.example.com is too busy; try again later",
  "mail.example.com did not answer within 30 s",
];

const pick = (list: readonly string[]) => list[Math.floor(Math.random() * list.length)] ?? "";

/** Simulates visit number `count`, from 0. Each kind of failure occurs in the first few visits. */
export async function visit({ db, services }: Shop, count: number): Promise<void> {
  const every = (period: number, first: number): boolean => count % period === first;
  // Visits are more than 100 ms apart, so these numbers stay unique across restarts.
  const number = Math.floor(Date.now() / 100) % 10_000_000;
  const id = `order-${number}`;
  const customer = `${pick(names)}${number % 100}@example.com`;
  const purchase = { customer, item: pick(items), quantity: every(29, 2) ? 25 : 1 + (count % 3) };
  const receipt = { to: customer, subject: `Your receipt for ${id}` };

  if (every(151, 0)) services.fail(`pack ${id}`, 1, new FatalError("the label printer is jammed"));
  if (every(7, 1)) services.fail(`charge ${id}`, 2, new Error("pay.example.com answered 503"));
  if (every(23, 3)) services.fail(`charge ${id}`, 1, new FatalError("the card was declined"));
  if (count < 3 || every(61, 0)) services.fail(receipt.subject, 3, new Error(pick(mailErrors)));
  await db.workflows(order).start(purchase, { id });
  await db.queue(emails).push(receipt, { name: "receipt", expiry: "10m" });

  if (every(200, 0)) {
    services.fail(`remind ${customer}`, 3, new Error("push.example.com answered 502"));
    await db.sessions(cart).start(purchase, { after: 0 });
  }
  if (every(10, 1)) await db.sessions(cart).start(purchase, { after: "30s" });
  if (every(5, 0)) {
    const letter = { to: customer, subject: `How was your ${purchase.item}?` };
    await db.queue(reminders).push(letter, { name: "review-request", delay: "2m", expiry: "10m" });
  }
  if (every(40, 1)) await db.queue(returns).push(purchase, { name: "refund", expiry: "10m" });
}

export function changeOffer(db: Truba): Promise<unknown> {
  const value = { item: pick(items), percentOff: Math.ceil(Math.random() * 30) };
  return db.document("storefront").patch([{ op: "add", path: "/offer", value }]);
}
