/** Retention: when history is trimmed, how later reads respond, and how a new peer starts. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { MemoryFileSystem } from "../../src/base/files/memory-file-system.ts";
import { directoryOf } from "../../src/documents/document-name.ts";
import type { Node } from "../../src/node/node.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { pluck } from "../support/checks.ts";
import { openWorld, add } from "./documents-world.ts";

const dayMs = 86_400_000;

class RetentionWorld {
  readonly clock = new SimulatedClock();
  readonly files = new MemoryFileSystem();

  open(name: string): Promise<Node> {
    const world = openWorld(this.files, name, this.clock);
    return this.clock.drive(world.open({ dataDirectory: name, documents: { historyDays: 8 } }));
  }

  /** Simulates `days` days, each with five patches and a checkpoint. */
  async live(node: Node, days: number): Promise<void> {
    const { clock } = this;
    for (let day = 0; day < days; day++) {
      for (let n = 0; n < 5; n++)
        await clock.drive(node.documents.patch("notes", add(`/k${n}`, `${day}-${n}`)));
      await clock.drive(node.checkpoint());
      clock.elapse(dayMs);
      await clock.settle();
    }
  }

  historyFiles(name: string): number {
    const directory = `${name}/documents/${directoryOf("notes")}`;
    return this.files.listSync(directory).filter((file) => file.startsWith("history-")).length;
  }
}

suite("history retention", () => {
  test("trims old history, keeps the document, and rejects older reads with HISTORYTRIMMED (P7)", async () => {
    const world = new RetentionWorld();
    const { clock } = world;
    const first = await world.open("a");
    await world.live(first, 20);
    assert(world.historyFiles("a") < 14, `${world.historyFiles("a")} files of history`);
    const view = await clock.drive(first.documents.read("notes"));
    assert.equal(view.transactions, 100);
    for (const ask of [
      () => first.documents.read("notes", { position: 3 }),
      () => first.documents.history("notes", { from: 1 }),
      () => first.documents.after("notes", "a", 0, 1_000),
      () => first.documents.sequence("notes", 0, 1_000),
    ])
      await assert.rejects(clock.drive<unknown>(ask()), { code: "HISTORYTRIMMED" });
    const page = await clock.drive(first.documents.history("notes", { count: 1_000 }));
    const [oldest] = page.transactions;
    assert(oldest !== undefined && oldest.position > 1 && oldest.position <= 65);
    assert.equal(page.transactions.length, 100 - oldest.position + 1);
    assert.equal((await clock.drive(first.documents.after("notes", "a", 90, 1))).at(0)?.id, 91);
    await clock.drive(first.stop());
    const second = await world.open("a");
    assert.equal((await clock.drive(second.documents.read("notes"))).text, view.text);
    assert.equal((await clock.drive(second.documents.patch("notes", add("/z", 1)))).id, 101);
    await clock.drive(second.stop());
  });

  test("a missing checkpoint prevents the start; a missing order file affects only its history", async () => {
    const world = new RetentionWorld();
    const { clock, files } = world;
    let node = await world.open("a");
    await world.live(node, 21);
    const oldest = (await clock.drive(node.documents.history("notes"))).transactions[0]?.position;
    await clock.drive(node.stop());
    const directory = `a/documents/${directoryOf("notes")}`;
    const named = (kind: string): readonly string[] =>
      files
        .listSync(directory)
        .filter((name) => name.startsWith(kind))
        .toSorted((a, b) => Number(/\d+/.exec(a)) - Number(/\d+/.exec(b)));
    const newest = named("checkpoint-").at(-1);
    files.renameSync(`${directory}/${newest}`, "a/elsewhere");
    await assert.rejects(world.open("a"), {
      code: "DATADAMAGED",
      message: new RegExp(`/${newest} is missing`),
    });
    files.renameSync("a/elsewhere", `${directory}/${newest}`);
    files.unlinkSync(`${directory}/${named("order-")[0]}`);
    node = await world.open("a");
    const look = clock.drive(node.documents.history("notes", { from: oldest ?? 0 }));
    await assert.rejects(look, { code: "DOCUMENTDAMAGED", message: /order-\d+ .*is missing/ });
    assert.equal((await clock.drive(node.documents.patch("notes", add("/z", 1)))).id, 106);
    assert(await clock.drive(node.checkpoint()));
    const last = await clock.drive(node.documents.history("notes", { from: -2 }));
    assert.deepEqual(pluck(last.transactions, "id"), [105, 106]);
    await clock.drive(node.stop());
  });

  test("keeps all history if a member may need it or a plain peer has ever written", async () => {
    for (const kind of ["member", "plain"] as const) {
      const world = new RetentionWorld();
      const { clock } = world;
      const node = await world.open("a");
      if (kind === "member") node.documents.met("notes", "b");
      else {
        const plain = { source: "p", id: 1, payload: add("/p", 1) };
        await clock.drive(node.documents.receive("notes", [plain], { source: null, kind }));
      }
      await world.live(node, 20);
      const page = await clock.drive(node.documents.history("notes", { count: 1_000 }));
      assert.equal(page.transactions[0]?.position, 1, kind);
      assert.equal(page.transactions.length, page.total);
      await clock.drive(node.stop());
    }
  });

  test("an empty peer starts from the base of a trimmed document and then syncs normally (P6)", async () => {
    const world = new RetentionWorld();
    const { clock } = world;
    const a = await world.open("a");
    await world.live(a, 20);
    const base = await clock.drive(a.documents.base("notes"));
    assert(base !== undefined);
    const b = await world.open("b");
    const sender = { source: "a", kind: "truba" } as const;
    await assert.rejects(clock.drive(b.documents.installBase("notes", "{}")), {
      code: "BADVALUE",
    });
    assert(await clock.drive(b.documents.installBase("notes", base)));
    assert.equal(await clock.drive(b.documents.installBase("notes", base)), false, "once");
    await clock.drive(a.documents.patch("notes", add("/more", 1)));
    const count = b.documents.head("notes")?.vclock["a"] ?? 0;
    assert(count > 0);
    const rest = await clock.drive(a.documents.after("notes", "a", count, 1_000_000));
    await clock.drive(b.documents.receive("notes", rest, sender));
    await clock.drive(b.documents.patch("notes", add("/b", 1)));
    assert(await clock.drive(b.checkpoint()));
    await clock.drive(b.stop());
    const again = await world.open("b");
    const mine = await clock.drive(again.documents.read("notes"));
    const own = await clock.drive(again.documents.after("notes", "b", 0, 1_000_000));
    await clock.drive(a.documents.receive("notes", own, { source: "b", kind: "truba" }));
    assert.equal((await clock.drive(a.documents.read("notes"))).text, mine.text);
    assert.deepEqual({ ...again.documents.head("notes")?.vclock }, { a: 101, b: own.length });
    await clock.drive(a.stop());
    await clock.drive(again.stop());
  });
});
