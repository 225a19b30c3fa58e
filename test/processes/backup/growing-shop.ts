/** An application with every kind of work, which records what its handlers do. */
import assert from "node:assert/strict";
import { type Truba, queue, workflow } from "../../../src/index.ts";
import { eventually } from "../../support/checks.ts";
import { numerals } from "../../support/numbered.ts";

const [emails, prices, ticks] = [queue("emails"), queue("prices"), queue("ticks")];
const [orders, parcels, syncs] = [workflow("sale"), workflow("parcel"), workflow("sync")];
const yearly = { cron: "0 0 1 1 *" };
const padding = " ".repeat(100_000);

const ofGroup = (line: string): boolean => line.startsWith("sync");

export class GrowingShop {
  /** The program's second edition has the tags that several partitions need. */
  hasTags = false;
  readonly #done: string[] = [];
  readonly #expected: string[] = [];
  readonly #stages: string[] = [];
  readonly #orders: string[] = [];
  readonly #syncs: string[] = [];
  readonly #keys: string[] = [];

  /** Leaves tasks, dead letters, sessions and runs unfinished. */
  async begin(db: Truba, stage: string): Promise<void> {
    this.#stages.push(stage);
    await this.#beginTasks(db, stage);
    await db.sessions("basket").create();
    await db.sessions("basket").start([this.#expect(`session ${stage}`)]);
    await db.document("stages").patch([{ op: "add", path: `/${stage}`, value: true }]);
    await using _ = this.#workers(db);
    await db
      .workflows(syncs)
      .schedules.create(this.#grouped("nightly"), "", { ...yearly, group: "tenant" });
    for (const id of numerals(6).map((n) => `${stage}-${n}`)) {
      this.#orders.push(id);
      for (const what of ["reserve", "paid", "price", "pack", "send", "shipped"])
        this.#expect(`${what} ${id}`);
      await db.workflows(orders).start(null, { id });
      await db.workflows(orders).signal(id, "approved", null);
      this.#syncs.push(this.#grouped(id));
      await db.workflows(syncs).start(id, { id: this.#grouped(id), group: "tenant" });
      this.#expect(`sync begins ${id}`);
      this.#expect(`sync ends ${id}`);
    }
    await eventually(async () => {
      const waiting = await db.workflows(parcels).list({ state: "waiting" });
      const tasks = await db.queue(prices).count();
      return [waiting.length, tasks.waiting].every((count) => count === this.#orders.length);
    });
  }

  async #beginTasks(db: Truba, stage: string): Promise<void> {
    const drafts = db.queue(this.#withMails("drafts"));
    const calls = db.queue("calls", { deadLetter: this.hasTags ? "{calls}.dead" : "failed" });
    for (const each of [db.queue(emails), db.queue(prices), db.queue(ticks), drafts, calls])
      await each.create();
    await db.queue(ticks).schedules.create("tick", "tick", { every: "1s" });
    for (const name of numerals(10).map((n) => `user/${stage}-${n}`)) {
      this.#keys.push(this.#withMails(name));
      await db.atomic((group) => {
        group.records().set(this.#withMails(name), "new");
        group.queue(emails).push(this.#expect(`welcome ${name}`));
      });
    }
    const { task } = await drafts.push(this.#expect(`draft ${stage}`) + padding);
    await drafts.move(task, { to: "emails" });
    await db.queue(emails).push(this.#expect(`once ${stage}`), { dedup: stage });
    await calls.push(this.#expect(`hook ${stage}`));
    // Any revived tasks die with it.
    const held = [];
    for (let next; (next = await calls.pop());) held.push(next);
    for (const each of held) await each.nack({ dead: true });
  }

  /** Lets the runs of the group finish. The last gets its signal first, but must keep its turn. */
  async finishGroup(db: Truba): Promise<void> {
    await using _ = this.#workers(db);
    const ids = this.#syncs.splice(0);
    for (const id of ids.toReversed()) await db.workflows(syncs).signal(id, "go", null);
    for (const id of ids) await db.workflows(syncs).result(id);
  }

  /** Finishes all work, and asserts that each part of it was done once. */
  async finish(db: Truba): Promise<void> {
    await this.finishGroup(db);
    await db.queue(ticks).schedules.pause("tick");
    const { firings } = await db.queue(ticks).schedules.get("tick");
    assert.ok(firings > 0);
    for (let n = 0; n < firings; n++) this.#expect("tick");
    for (const dedup of this.#stages) await db.queue(emails).push("a duplicate", { dedup });
    await db.queue("calls").revive();
    const names = ["emails", "prices", "ticks", "calls"];
    await using workers = this.#workers(db);
    for (const name of names)
      workers.use(db.queue(name).work((task) => void this.#done.push(task.text().trim())));
    workers.use(
      db.sessions("basket").handle(({ records }) => {
        this.#done.push(...(records[0] as string[]));
        return { delete: true };
      }),
    );
    for (const { id } of await db.workflows(parcels).list())
      assert.equal(await db.workflows(parcels).ask(id, "go"), "sent");
    for (const id of this.#orders) await db.workflows(orders).result(id);
    await eventually(async () => {
      const counts = await Promise.all(names.map((name) => db.queue(name).count()));
      const sessions = await db.sessions("basket").list();
      return sessions.length === 0 && counts.every(({ waiting, leased }) => waiting + leased === 0);
    });
    assert.deepEqual(this.#done.toSorted(), this.#expected.toSorted());
    assert.deepEqual(this.#done.filter(ofGroup), this.#expected.filter(ofGroup));
    for (const key of this.#keys) assert.equal((await db.records().get(key))?.text(), "new");
    const { value } = await db.document("stages").get();
    assert.deepEqual(Object.keys(Object(value)).toSorted(), this.#stages.toSorted());
  }

  #workers(db: Truba): AsyncDisposableStack {
    const workers = new AsyncDisposableStack();
    const note = (line: string) => () => void this.#done.push(line);
    workers.use(
      db.workflows(orders).work(async (ctx) => {
        const show = (status: string) =>
          ctx.atomic(status, (group) => {
            group.records().set(this.#withMails(`order/${ctx.id}`), status);
            group.queue(emails).push(`${status} ${ctx.id}`);
          });
        await ctx.step("reserve", note(`reserve ${ctx.id}`));
        await show("paid");
        await Promise.all([
          ctx.task("price", prices, `price ${ctx.id}`),
          ctx.child("parcel", parcels, ctx.id),
        ]);
        await ctx.waitFor("approved");
        await show("shipped");
      }),
    );
    workers.use(
      db.workflows(parcels).work(async (ctx, id) => {
        await ctx.step("pack", note(`pack ${String(id)}`));
        await ctx.answer({ go: () => "sent" });
        await ctx.step("send", note(`send ${String(id)}`));
      }),
    );
    workers.use(
      db.workflows(syncs).work(async (ctx, id) => {
        await ctx.step("begin", note(`sync begins ${String(id)}`));
        await ctx.waitFor("go");
        await ctx.step("end", note(`sync ends ${String(id)}`));
      }),
    );
    return workers;
  }

  #expect(line: string): string {
    this.#expected.push(line);
    return line;
  }

  #withMails(name: string): string {
    return this.hasTags ? `{emails}${name}` : name;
  }

  #grouped(name: string): string {
    return this.hasTags ? `{tenant}${name}` : name;
  }
}
