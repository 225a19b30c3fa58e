/** `task.update`: in process, over RESP and HTTP. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { z } from "zod";
import { must } from "../../../src/base/assert.ts";
import { queue } from "../../../src/index.ts";
import { suiteWorld, ways } from "../ways.ts";

const definition = queue("jobs", { schema: z.string(), priorities: "any", maxPayload: 200_000 });

for (const way of ways)
  suite(`updating a task, ${way}`, () => {
    const here = suiteWorld(way);

    test("the next delivery has the new value or metadata, and all other options", async () => {
      const jobs = await here.queue(definition);
      const { task } = await jobs.push("first", {
        key: "k",
        name: "mail",
        group: "ann",
        priority: 3,
        metadata: "old",
        maxDeliveries: 9,
        backoff: { first: 1, max: 2 },
        keepDone: { count: 5 },
        keepDead: false,
      });
      await jobs.push("second", { group: "ann", priority: 3 });
      const large = "x".repeat(100_000);
      for (const changes of [{ value: large }, { metadata: "new" }, { value: "", metadata: "m" }]) {
        const held = must(await jobs.pop());
        const before = await jobs.task(task);
        await held.update(changes);
        const after = must(await jobs.task(task));
        assert.deepEqual(
          { ...after, value: after.value },
          { ...before, value: held.value, ...changes },
        );
        assert.equal(await jobs.pop(), undefined, "the group has two running tasks");
        await held.nack({ delay: 0 });
      }
      await must(await jobs.pop()).ack();
      assert.equal((await jobs.task({ key: "k" }))?.value, "");
    });

    test("a refused update changes nothing", async () => {
      const jobs = await here.queue(definition);
      const { task } = await jobs.push("first");
      const held = must(await jobs.pop());
      const metadata = "m";
      await assert.rejects(held.update({}), { message: /needs a payload or metadata/ });
      await assert.rejects(held.update({ value: 1, metadata }), { code: "BADVALUE" });
      await assert.rejects(held.update({ value: "x".repeat(200_000), metadata }), {
        code: "PAYLOADTOOLARGE",
      });
      await held.nack({ delay: 0 });
      await assert.rejects(held.update({ value: "late" }), { code: "LEASELOST" });
      const stored = must(await jobs.task(task));
      assert.deepEqual([stored.value, stored.metadata], ["first", undefined]);
    });
  });
