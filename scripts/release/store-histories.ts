/**
 * Stores histories of workflows as this version writes them, with every kind of event. Every later
 * version must replay and show them. A stored file is never regenerated.
 *
 *     node scripts/release/store-histories.ts test/stored/histories-VERSION.json [RUN…]
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { delay } from "../../src/base/time/clock.ts";
import { FatalError } from "../../src/index.ts";
import { bookingCode, correctedIds } from "../../test/client/workflows/stored-corrections.ts";
import { laterIds } from "../../test/client/workflows/stored-maps-and-questions.ts";
import {
  downFor,
  exhaustedCount,
  outageIds,
} from "../../test/client/workflows/stored-outages-and-batches.ts";
import {
  type StoredRun,
  questions,
  rareSample,
  sample,
  sampleCode,
  sampleWorld,
} from "../../test/client/workflows/stored-workflow.ts";
import { keepAlive } from "../../test/support/node-builder.ts";

const [target, ...chosen] = process.argv.slice(2);
if (target === undefined) {
  console.error("usage: node scripts/release/store-histories.ts FILE [RUN…]");
  process.exit(2);
}
// Stack frames would store the paths of this checkout.
Error.stackTraceLimit = 0;
using _ = keepAlive();
await using opened = await sampleWorld();
const { world, db } = opened;
const runs = db.workflows(sample);
const worker = runs.work(sampleCode([]));
db.workflows("part").work((_ctx, fails) =>
  fails ? Promise.reject(new FatalError("out of stock")) : Promise.resolve({ parts: 2 }),
);
await Promise.all([db.queue(questions).create(), db.queue("bytes").create()]);
db.queue(questions).work({ onError() {} }, ({ value }) =>
  value === "bad" ? Promise.reject(new FatalError("no answer")) : Number(value),
);
db.queue("bytes").work((task) => task.text());

const ids = ["retried", "cancelled", "scoped", "rewound"];
for (const id of ids) await runs.start({ sku: "pear" }, { id });
await world.clock.advance("2m");
await runs.cancel("cancelled");
await runs.signal("rewound", "approved", "ann");
await runs.signal("scoped", "dated", { at: 7 });
// The first one does not fit its schema.
for (const value of [7, "ann"]) await db.workflows("sample").signal("retried", "approved", value);
await world.clock.advance("1m");
await runs.retry("retried");
await runs.retry("rewound", { from: "quote" });
await runs.signal("rewound", "dated", { at: 7 });
await world.clock.advance("1m");

db.workflows("booking").work({ onError() {} }, bookingCode);
await db.queue("slow").create();
db.queue("slow").work({ onError() {} }, () => delay(world.clock, 2_000));
for (const id of correctedIds) await runs.start({ sku: "pear" }, { id });
await world.clock.advance("1m");
await runs.cancel("failed-child");
await runs.retry("gone-back", { from: "pay#2" });
await world.clock.advance("1m");
ids.push(...correctedIds);

for (const id of laterIds) await runs.start({ sku: "pear" }, { id });
const asking = db.workflows("sample");
await asking.ask("asked", "add", { price: 3 });
await assert.rejects(asking.ask("asked", "refuse"), /refused/);
await world.clock.advance("10m");
await runs.retry("retried-map");
await runs.retry("kept-calls", { only: ["quote"] });
await runs.retry("repeated-item", { only: ["pay/bob/transfer"] });
await runs.retry("rewound-map", { from: "rate" });
for (const id of ["repeated-item", "rewound-map"]) await runs.signal(id, "approved", "ann");
await world.clock.advance("1m");
for (const id of laterIds) assert.equal((await runs.get(id)).state, "done", id);
ids.push(...laterIds);

const [pay, mail] = [downFor(1, [], "paid"), downFor(1, [], "mailed")];
db.workflows("payment", { onExhausted: "fail" }).work({ onError() {} }, (ctx) =>
  ctx.step("pay", pay, { attempts: 1 }),
);
await db.queue("outage").create();
db.queue("outage").work({ onError() {} }, () => void mail());
for (const id of outageIds) await runs.start({ sku: "pear" }, { id });
await asking.signal("signalled-item", "sign/bob/approved", "bob");
await runs.signal("signalled-item", "approved", "ann");
for (let count = 0; count < exhaustedCount; count++) {
  await world.clock.advance("10m");
  assert.equal((await runs.retryExhausted()).retried.length, 1);
}
await world.clock.advance("1m");
for (const id of outageIds) assert.equal((await runs.get(id)).state, "done", id);
ids.push(...outageIds);

// The signal arrives while there is no worker, so the code receives it late.
await worker.stop();
await world.call("workflow.define", { workflow: "sample", maxBytes: 8_000, alter: true });
const rare = db.workflows(rareSample);
const early = rare.work({ onError() {} }, sampleCode([]));
await runs.start({ sku: "pear" }, { id: "rare" });
await world.clock.advance("1s");
await early.stop();
await db.workflows("sample").signal("rare", "list", [1, "2"]);
await world.clock.advance("1m");
rare.work({ onError() {} }, sampleCode([]));
await world.clock.advance("1h");
ids.push("rare");

const stored: StoredRun[] = [];
for (const id of chosen.length > 0 ? chosen : ids) {
  const { state, result, steps } = await runs.get(id);
  const { records } = await world.call("workflow.history", { workflow: "sample", id });
  const events = records.map((record): unknown => JSON.parse(Buffer.from(record).toString()));
  stored.push({ id, state, result, records: events, steps });
}
writeFileSync(target, `${JSON.stringify(stored).replaceAll("},{", "},\n{")}\n`, { flag: "wx" });
