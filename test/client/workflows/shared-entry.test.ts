/** A new run reaches a waiting worker after one commit, on every transport. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { workflow } from "../../../src/client/workflows/definition.ts";
import { until } from "../../support/checks.ts";
import { TestNode } from "../test-node.ts";
import { clientOf, ways } from "../ways.ts";

suite("the start of a workflow", () => {
  for (const way of ways)
    test(`shares one log entry with a waiting worker's take, ${way}`, async () => {
      await using server = await TestNode.start({ partitions: 1, gateway: false });
      await using db = await clientOf(server, way);
      const { partitions, requests } = server.node;
      const partition = must(partitions[0]);
      const runs = db.workflows(workflow("order", {}));
      runs.work(() => Promise.resolve(partition.position));
      await until(() => requests.takes.waiting > 0 && partition.idle, "the worker waits");
      const before = partition.position;
      await runs.start(undefined, { id: "first" });
      assert.equal(await runs.result("first"), before + 1);
    });
});
