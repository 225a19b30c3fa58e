/** Questions with real processes. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { connect } from "../../../src/embedded/connect.ts";
import { questionRound } from "../../long/workflows/question-rounds.ts";
import { ServerProcess, notBuilt, run } from "../../support/processes/program.ts";

suite("questions with real processes", { skip: notBuilt }, () => {
  test("P3: 20 callers get their own answers through the takeover of a directory", async () => {
    assert.match(await questionRound(), /^All held/);
  });

  test("the shell prints an answer, and its advice after a short wait asks nothing twice", async () => {
    await using node = await ServerProcess.start({ systemPorts: true });
    await using db = await connect(node.address);
    const truba = (line: string) => run(["workflow", ...line.split(" "), "-a", node.address]);
    await db.workflows("cart").start(null, { id: "c" });
    const ask = "ask cart c add --data 2 --timeout 1h";
    const { stderr } = await truba(`${ask} --wait 1ms`);
    const [, id] = /is pending; .* repeat the command with --question '(.+)'/.exec(stderr) ?? [];
    assert.match((await truba("get cart c")).stdout, /question +add, pending/);
    await using _worker = db.workflows("cart").work(async (ctx) => {
      await ctx.answer("add", (sum) => ({ sum }));
      await ctx.answer("add", () => Promise.reject(new Error("full")));
    });
    assert.equal((await truba(`${ask} --question ${id}`)).stdout, '{"sum":2}\n');
    assert.match((await truba(ask)).stderr, /has rejected the question: Error: full/);
  });
});
