import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { detached } from "../../../src/machines/owner.ts";
import { sampleWorld } from "../../client/workflows/stored-workflow.ts";

suite("the deletion of a workflow", () => {
  test("P3: a repeat gets the first response, and spares a new workflow of that name", () =>
    withLimits({ sweepMaxRows: 4 }, async () => {
      await using opened = await sampleWorld();
      const { world, db } = opened;
      const runs = db.workflows("w");
      const finish = async (ids: readonly string[]): Promise<void> => {
        await Promise.all(ids.map((id) => runs.start(0, { id })));
        await Promise.all(ids.map((id) => runs.cancel(id)));
        await world.clock.advance(0);
      };
      const context = { owner: detached, requestId: "once" };
      const send = () => world.node.requests.call("workflow.delete", { workflow: "w" }, context);
      runs.work((ctx) => ctx.waitFor("never"));
      // These take several operations to delete.
      await finish(Array.from({ length: 10 }, (_, n) => `{a}${n}`));
      assert.deepEqual([await send(), await runs.list()], [{ deleted: true }, []]);
      assert.deepEqual(await send(), { deleted: true });
      await finish(["{a}new"]);
      assert.deepEqual(await send(), { deleted: true });
      assert.equal((await runs.get("{a}new")).state, "cancelled");
    }));
});
