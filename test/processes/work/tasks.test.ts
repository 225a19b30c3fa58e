/** Tasks on three real nodes: REPL commands, groups, results and events while a node is killed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { queue } from "../../../src/client/definitions.ts";
import { connect } from "../../../src/embedded/connect.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { notBuilt, run } from "../../support/processes/program.ts";

test(
  "results and events are complete when the observer's node is killed",
  { skip: notBuilt },
  async () => {
    await using cluster = await ProcessCluster.start();
    const leader = await cluster.leader();
    const [follower = leader] = cluster.running.filter((node) => node !== leader);
    const typed = async (line: string): Promise<string> =>
      (await run(["repl", "-H", "127.0.0.1", "-P", String(follower.port), "-c", line])).stdout;
    const doubles = queue("doubles", { schema: z.number(), result: z.number(), concurrency: 2 });
    await using observing = await connect(leader.address);
    await using working = await connect(follower.address);
    const jobs = observing.queue(doubles);
    await jobs.create();
    assert.match(await typed("queue pushmany doubles 4 1 2 3 4 group a"), /^task +\d+/);
    await jobs.pushMany([5, 6, 7, 8], { group: "b" });
    await (await jobs.pop())?.nack({ delay: 0, reason: "not yet" });
    assert.match(await typed("queue peek doubles"), /group +failures\n.* a +not yet\n/);

    const tasks = (await jobs.peek()).map(({ task }) => task);
    const results = Promise.all(tasks.map((task) => jobs.result(task)));
    await using _worker = working.queue(doubles).work({ concurrency: 4 }, async ({ value }) => {
      if (value === 3 && leader.isRunning) await leader.kill();
      return 2 * value;
    });
    const done: number[] = [];
    for await (const { type, result } of jobs.events({ after: 0 })) {
      if (type === "empty") break;
      if (result !== undefined) done.push(result);
    }
    assert.deepEqual(await results, [2, 4, 6, 8, 10, 12, 14, 16]);
    assert.deepEqual(
      [...done.filter((one) => one <= 8), ...done.filter((one) => one > 8)],
      await results,
    );
    assert.match(await typed(`queue task doubles ${tasks[2]} wait 5`), /done\n[^]*result +6\n/);
  },
);
