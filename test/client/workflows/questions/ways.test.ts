/** Questions over every transport, on a full node, and in a backup. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { silentLogger } from "../../../../src/base/logger.ts";
import { FatalError, open, VirtualClock, type WorkflowFunction } from "../../../../src/index.ts";
import { bytesOf, restored } from "../../../node/backup/backup-world.ts";
import { until } from "../../../support/checks.ts";
import { TestNode } from "../../test-node.ts";
import { clientOf, ways } from "../../ways.ts";
import { sampleWorld } from "../stored-workflow.ts";

const serve: WorkflowFunction = async (ctx) => {
  for (let count = 0; ;)
    await ctx.answer({
      count: () => ++count,
      pad: (text: string) => text.repeat(200_000),
      hold: () => ctx.waitFor("go"),
      fail: () => Promise.reject(Object.assign(new FatalError("no"), { status: 402, code: 7 })),
    });
};

suite("questions", () => {
  for (const way of ways) {
    test(`concurrent callers get their own answers, which the node then frees, ${way}`, async () => {
      await using node = await TestNode.start({ gateway: false });
      await using db = await clientOf(node, way);
      const runs = db.workflows("w".repeat(40));
      const id = "{é 7}".padEnd(199, "x");
      await runs.start(null, { id });
      const letters = "aé\n z".split("");
      const padded = Promise.all(letters.map((letter) => runs.ask(id, "pad", letter)));
      await using _worker = runs.work(serve);
      assert.ok((await padded).every((text, at) => text === letters[at]?.repeat(200_000)));
      await assert.rejects(runs.ask(id, "fail"), { constructor: FatalError, status: 402, code: 7 });
      await until(() =>
        node.node.partitions.every(({ stack }) => stack.workflows.questions.count === 0),
      );
      const requestId = "q".repeat(64);
      for (const _ of [1, 2]) assert.equal(await runs.ask(id, "count", 0, { requestId }), 1);
      await assert.rejects(runs.ask(id, "other", 0, { timeout: 20 }), { code: "RUNSTATE" });
    });
  }

  test("P8: a node that questions have filled repeats its answers, and recovers", async () => {
    const clock = new VirtualClock();
    await using db = await open({ memory: true, clock, maxMemory: "16MiB", logger: silentLogger });
    const runs = db.workflows("w");
    const ids = "abcdefgh".split("");
    for (const id of ids) await runs.start(null, { id });
    runs.work(serve);
    const first = () => runs.ask("a", "count", 0, { requestId: "q" });
    await first();
    const codes: unknown[] = [];
    for (const id of [...ids, ...ids, ...ids, ...ids]) {
      runs.ask(id, "other", "x".repeat(900_000)).catch(({ code }) => codes.push(code));
      await clock.advance(100);
    }
    await assert.rejects(runs.ask("a", "count"), { code: "MEMORYFULL" });
    assert.equal(await first(), 1);
    await clock.advance("1m");
    assert.deepEqual([codes.length, ...new Set(codes)], [32, "MEMORYFULL", "RUNSTATE"]);
    assert.equal(await runs.ask("a", "count"), 2);
  });

  test("answered, taken and pending questions go on after a restore into more partitions", async () => {
    const ids = "abc".split("");
    const askAll = ({ db }: typeof before) =>
      ids.flatMap((id) =>
        ["count", "hold", "count"].map((name, at) =>
          db.workflows("w").ask(id, name, 0, { requestId: `q${at}` }),
        ),
      );
    await using before = await sampleWorld();
    for (const id of ids) await before.db.workflows("w").start(null, { id });
    before.db.workflows("w").work(serve);
    void Promise.allSettled(askAll(before));
    await before.world.clock.advance(0);
    const backup = await bytesOf(before.world.node.backups.stream());
    await using after = await sampleWorld(await restored(backup, { partitions: 12 }));
    after.db.workflows("w").work(serve);
    for (const id of ids) await after.db.workflows("w").signal(id, "go", id);
    assert.deepEqual(
      await Promise.all(askAll(after)),
      ids.flatMap((id) => [1, id, 2]),
    );
  });
});
