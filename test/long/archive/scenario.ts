/** What happens to an archived application with default settings. Each story returns a summary. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { limits } from "../../../src/base/limits.ts";
import { randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import type { Truba, WorkflowWorker } from "../../../src/index.ts";
import { pluck } from "../../support/checks.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import type { Shop } from "./shop.ts";

export interface Sizes {
  readonly seed: number;
  /** Kills under churn while the store answers. One more comes in the outage. */
  readonly kills: number;
  readonly mebibytesPerKill: number;
  /** Lost disks that the option `restore` replaces. Each takes over 30 s. */
  readonly selfRestores: number;
  readonly idleMs: number;
}

const backlogCount = 200;
const heldBytes = "truba_archive_held_bytes";

/** An outage, kills, a purge and lost disks. */
export async function lostDisk(shop: Shop, sizes: Sizes): Promise<string> {
  const random = new SeededRandom(sizes.seed);
  const settings = sizes.selfRestores > 0 ? { restore: true } : {};
  const naps = new Naps(shop);
  const restart = async (): Promise<void> => {
    await shop.kill();
    await shop.start(settings);
    await shop.write();
  };
  const loseDisk = async (): Promise<void> => {
    await naps.begin();
    await shop.write();
    await shop.archived();
    await sleep(randomBelow(random, 2 * limits.archiveEveryMs));
    await shop.loseDisk();
  };

  await shop.start(settings);
  await naps.begin();
  await shop.db.queue("emails").create();
  await shop.db.queue("emails").pushMany(Array.from({ length: backlogCount }, () => "mail"));
  const early = await shop.moment();

  shop.place.setDown(true);
  await shop.until(() => shop.churn(4).then(async () => (await shop.metric(heldBytes)) > 0));
  const inOutage = await shop.moment();
  await restart();
  shop.place.setDown(false);
  await shop.archived();
  await shop.until(async () => (await shop.metric(heldBytes)) === 0);

  for (let n = 0; n < sizes.kills; n++) {
    const killing = sleep(randomBelow(random, limits.archiveEveryMs)).then(restart);
    await Promise.all([shop.churn(sizes.mebibytesPerKill, 300_000), killing]);
  }
  for (let n = 0; n < sizes.selfRestores; n++) {
    await loseDisk();
    await shop.start(settings);
    assert.match(shop.log, /the last writer has not closed the archive/);
  }
  const beforePurge = await shop.moment();
  assert.equal(await shop.db.queue("emails").purge(), backlogCount);
  await loseDisk();

  await shop.restore();
  await shop.start({ claim: true });
  await expectEmails(shop.db, 0);
  await naps.finish();
  await expectIdle(shop, sizes.idleMs);

  for (const moment of [early, inOutage, beforePurge])
    await shop.expectMoment(moment, (db) => expectEmails(db, backlogCount));
  const { ranges, bases, pieces } = await shop.verify();
  assert.equal(ranges.length, shop.lostMs.length + 1, "only a lost disk interrupts the times");
  return `${summaryOf(shop)}, ${sizes.kills + 1} kills, ${bases} bases, ${pieces} pieces`;
}

/** An outage in which more is written than the disk holds. Any refused write fails it. */
export async function smallDisk(shop: Shop): Promise<string> {
  await shop.start();
  const before = await shop.moment();
  await shop.archived();
  shop.place.setDown(true);
  await shop.churn((2 * (await shop.metric("truba_disk_free_bytes"))) / 2 ** 20);
  const { at } = await shop.moment();
  assert.match(shop.log, /the archive gets a gap, because the disk was running short/);
  shop.place.setDown(false);
  await shop.archived();
  const after = await shop.moment();
  await shop.archived();
  await shop.loseDisk();

  assert.match(pluck((await shop.verify()).gaps, "reason").join(), /the disk was running short/);
  using folder = new TemporaryDirectory();
  const refused = await shop.truba("restore", shop.place.url, "--data", folder.path, "--at", at);
  assert.notEqual(refused.code, 0);
  assert.match(refused.stderr, /the disk was running short/);
  for (const moment of [before, after]) await shop.expectMoment(moment);
  await shop.restore();
  await shop.start({ claim: true });
  return summaryOf(shop);
}

function summaryOf({ writesCount, churnedMebibytes, lostMs }: Shop): string {
  return `${writesCount} writes, ${churnedMebibytes} MiB of churn, ${lostMs.join(" and ")} ms lost`;
}

/** A few entries of the node's own may follow the last request, such as the clock of its documents. */
async function expectIdle(shop: Shop, idleMs: number): Promise<void> {
  for (let tries = 0; tries < 4; tries++) {
    await shop.archived();
    const activity = shop.place.activity();
    await sleep(idleMs);
    if (shop.place.activity() === activity) return;
  }
  assert.fail("an idle database keeps using the store");
}

async function expectEmails(db: Truba, count: number): Promise<void> {
  assert.equal((await db.queue("emails").count()).waiting, count);
}

/** Runs that sleep between two steps. They have no worker meanwhile, so none ends early. */
class Naps {
  readonly #shop: Shop;
  /** The steps that each workflow has executed. */
  readonly #steps = new Map<string, string[]>();

  constructor(shop: Shop) {
    this.#shop = shop;
  }

  async begin(): Promise<void> {
    const name = `nap-${this.#steps.size}`;
    const runs = this.#shop.db.workflows(name);
    this.#steps.set(name, []);
    const worker = this.#work(name);
    await runs.start(null, { id: name });
    await this.#shop.until(async () => (await runs.get(name)).state === "waiting");
    await worker.stop();
  }

  /** The workers keep waiting afterwards. */
  async finish(): Promise<void> {
    for (const [name, steps] of this.#steps) {
      const runs = this.#shop.db.workflows(name);
      this.#work(name);
      await this.#shop.until(async () => (await runs.get(name)).state === "done");
      assert.deepEqual(steps, ["before", "after"]);
    }
  }

  #work(name: string): WorkflowWorker {
    return this.#shop.db.workflows(name).work(async (ctx) => {
      await ctx.step("before", () => this.#steps.get(name)?.push("before"));
      await ctx.sleep("6s");
      await ctx.step("after", () => this.#steps.get(name)?.push("after"));
    });
  }
}
