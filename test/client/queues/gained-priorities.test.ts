/** Releases of a program that define one queue with different priorities. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { queue } from "../../../src/client/definitions.ts";
import { suiteWorld, ways } from "../ways.ts";

const urgent = queue("mails", { priorities: { min: 0, max: 9 }, order: "highest", maxSize: 5 });

for (const way of ways)
  suite(`gaining priorities ${way}`, () => {
    const here = suiteWorld(way);

    test("a release adds priorities, and the previous one still starts", async () => {
      const [previous, next] = [here.db.queue("mails"), here.db.queue(urgent)];
      await previous.create();
      await previous.push("news");
      assert.equal(await next.create({ alter: true }), false);
      assert.equal((await next.stats()).maxSize, 5);
      for (const alter of [false, true]) assert.equal(await previous.create({ alter }), false);
      await next.push("reset", { priority: 9 });
      assert.equal(await next.alter({ priorities: "any" }), true);
      await next.create({ alter: true });
      await next.push("alarm", { priority: 2n ** 60n });
      const texts = (await next.popMany(3)).map((task) => task.text());
      assert.deepEqual(texts, ["alarm", "reset", "news"]);
      const reversed = here.db.queue(queue("mails", { priorities: "any" })).create({ alter: true });
      await assert.rejects(reversed, { code: "QUEUEEXISTS", message: /keep the order "highest"/ });
    });
  });
