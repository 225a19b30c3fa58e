/** How the REPL and the shell print the map of a real run. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { connectSender } from "../../../src/cli/repl/connect-sender.ts";
import { LineRunner } from "../../../src/cli/repl/line-runner.ts";
import { TestNode } from "../../client/test-node.ts";
import { clientOf } from "../../client/ways.ts";
import { failing } from "../../client/workflows/workshop.ts";

test("a map prints its progress and first failures, with the command that lists the others", async (t) => {
  await using node = await TestNode.start();
  await using db = await clientOf(node, "in process");
  const runs = db.workflows("w");
  runs.work({ onError() {} }, (run) =>
    run.map("pay all", Array(30).keys(), (ctx, at) =>
      ctx.step("transfer", at < 10 ? () => "paid" : failing("frozen"), { attempts: 1 }),
    ),
  );
  await assert.rejects(runs.result((await runs.start("x".repeat(1_000), { id: "r" })).id));
  const sender = await connectSender({ address: node.address, tls: false }, "test");
  t.after(() => sender.close());
  const repl = new LineRunner(sender, { isTerminal: false, hasColors: false });
  const printed = async (line = "") => {
    const result = await repl.run(Buffer.from(line));
    return "answer" in result ? String(result.answer.text) : "";
  };
  const failures = /^\d+ +failed .* frozen$/gm;
  const text = await printed("workflow get w r");
  assert.match(text, /^map pay all: 30 items, 10 done, 20 failed$/m);
  assert.equal(text.match(failures)?.length, 5);
  assert.match(text, /^input +"x{399}…/m);
  const advised = /^and 15 more failed: (.*)$/m.exec(text)?.[1];
  assert.equal((await printed(advised)).match(failures)?.length, 20);
  assert.match(
    await printed('workflow item w r "pay all" 3'),
    /^pay all\/3\/transfer +step +done .*"paid"$/m,
  );
  assert.match(
    await printed("workflow dryrun w r"),
    /^Failed.*\(20 calls\):\n(.*transfer\n){5} {2}and 15 more in map pay all;.*$/,
  );
});
