/** A database with every kind of item that an export has. */
import { must } from "../../../src/base/assert.ts";
import { FatalError, type Truba } from "../../../src/index.ts";
import { eventually } from "../../support/checks.ts";

/** Values that each form must give back byte for byte. */
export const values = [
  '{"to":"ann","n":1}',
  '{ "spaced": true }',
  '{"id":12345678901234567890}',
  '{"2":0,"1":0}',
  '{"__proto__":1}',
  "1.0",
  "null",
  '"quoted"',
  "",
  "\ufefftwo\r\nlines\u2028 ünï 😀",
  `${"[".repeat(2_000)}${"]".repeat(2_000)}`,
].map((text) => Buffer.from(text));
values.push(Buffer.from([0, 255, 10, 200]));

/** Far enough ahead for a stored export. */
const later = new Date("2036-01-01T00:00:00Z");

export async function fillShop(db: Truba): Promise<void> {
  await fillMails(db);
  await fillHooks(db);
  const records = db.records();
  for (const [at, value] of values.entries()) await records.set(`value:${at}`, value);
  await records.set("0d5d3807-5fbf-4228-a657-5a091c4e497f", "a UUID", { expiry: "3000d" });
  await db.document("plan").put({ title: "Plan", steps: [1, 2] });
  const carts = db.sessions("cart", { delay: "1h", repeats: 7 });
  await carts.create();
  const stored = await carts.new("first", { tag: "ann" });
  await stored.append(must(values.at(-1)));
  await stored.store("3000d");
  await carts.start("lost", { tag: "bob" });
  const handling = carts.handle({ onError() {} }, () => {
    // The real frames would put the paths of this checkout into a stored export.
    const stack = "FatalError: gave up\n    at handleCart (shop.js:1:1)";
    throw Object.assign(new FatalError("gave up"), { stack });
  });
  await eventually(async () => (await carts.list({ state: "dead" })).length === 1);
  await handling.stop();
  await carts.schedules.create("sweep", "sweep", { cron: "0 0 1 1 *" });
  const orders = db.workflows("order");
  const worker = orders.work(async (ctx, input) => ctx.step("echo", () => input));
  await orders.start({ item: "pear" }, { id: "order-1" });
  await orders.result("order-1");
  await worker.stop();
  await orders.schedules.create(
    "yearly",
    { a: 1 },
    { cron: "0 0 1 1 *", timeZone: "Europe/Berlin" },
  );
}

async function fillMails(db: Truba): Promise<void> {
  const mails = db.queue("mails", {
    priorities: "any",
    order: "highest",
    keepValues: true,
    keep: "1d",
  });
  await mails.create();
  for (const [value, key] of [
    ["dead 1", "k"],
    ["dead 2", "k"],
    ["dead 3", undefined],
  ] as const) {
    await mails.push(value, { group: "ann", ...(key && { key }) });
    await must(await mails.pop()).nack({ dead: true, reason: `no ${value}` });
  }
  await mails.push("done", { key: "sent", keepDone: true });
  await must(await mails.pop()).ack({ result: "receipt" });
  await mails.push("live", {
    key: "k",
    group: "ann",
    name: "welcome",
    metadata: "m",
    maxDeliveries: 3,
  });
  await mails.push("later", { at: later, group: "ann" });
  await mails.push("urgent", { priority: 2n ** 63n - 1n, expiry: "3000d" });
  for (const [at, value] of values.entries()) await mails.push(value, { priority: (at % 3) - 1 });
  await mails.schedules.create("digest", "digest", { cron: "0 0 1 1 *", priority: 2 });
  await mails.schedules.create("once", "once", { at: later });
  await mails.schedules.pause("once");
  // The tasks exceed these limits, and must still be imported.
  await mails.alter({ maxSize: 2, maxPayload: 7, concurrency: 1, rate: { max: 1, per: "1m" } });
  await mails.pause();
}

async function fillHooks(db: Truba): Promise<void> {
  const [hooks, letters] = [
    db.queue("{hooks}", { deadLetter: "{hooks}.dead" }),
    db.queue("{hooks}.dead"),
  ];
  await letters.create();
  await hooks.create();
  await letters.push("dead in the dead-letter queue");
  await must(await letters.pop()).nack({ dead: true });
  for (const value of ["letter 1", "letter 2"]) {
    await hooks.push(value);
    await must(await hooks.pop()).nack({ dead: true });
  }
  await hooks.push("waiting");
  const alerts = db.queue("alerts");
  await alerts.create();
  let hooksCount = 0;
  const worker = alerts.work(
    {
      onDead: () => {
        hooksCount++;
      },
      onError() {},
    },
    (task) => task.nack({ dead: true }),
  );
  await alerts.push("reported");
  await eventually(() => hooksCount === 1);
  await worker.stop();
  await alerts.push("not reported");
  await must(await alerts.pop()).nack({ dead: true });
}
