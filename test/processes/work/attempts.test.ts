/** Checks docs/reference/attempts.md with real processes. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { attemptRounds } from "../../long/attempts/attempt-rounds.ts";
import { builtLibrary } from "../../support/build.ts";
import { notBuilt, runTool } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

/** Works until no task or session is left. The payload "poison" kills the process. */
const program = `
  const { open, queue, session, text } = await import(process.argv[1]);
  const db = await open(process.argv[2]);
  const mails = db.queue(queue("mails", { maxDeliveries: 2 }));
  const orders = db.sessions(session("order", { repeats: 1, record: text() }));
  if (await mails.create()) await mails.pushMany(["poison", "ann", "bob"]);
  const handle = (text) => text === "poison" && process.kill(process.pid, "SIGKILL");
  const pause = () => new Promise((resolve) => setTimeout(resolve, 20));
  if (process.argv[3] === "worker") mails.work((task) => handle(task.text()));
  else (async () => { for await (const task of mails.consume()) await task.ack(handle(task.text()) || {}); })();
  for (let left; (left = await mails.count()).waiting + left.leased > 0; ) await pause();
  if (await orders.create()) await orders.start("poison");
  orders.handle(({ records }) => handle(records[0]));
  while ((await orders.list())[0].state !== "dead") await pause();
  for (const task of await mails.peek({ state: "dead" })) console.log(task.text(), task.failures[0].reason);
  console.log((await orders.list())[0].lastError);
  await db.close();`;

suite("counting attempts with real processes", { skip: notBuilt }, () => {
  for (const taker of ["worker", "consumer"]) {
    test(`a crash of a ${taker} counts against the running task, not against prefetched ones`, async () => {
      using folder = new TemporaryDirectory();
      const args = ["--input-type=module", "-e", program, builtLibrary, folder.path, taker];
      // The task's two deliveries and the session's one. A worker's first repeat is forgiven.
      for (let crashes = 0; crashes < (taker === "worker" ? 4 : 3); crashes++)
        assert.equal((await runTool(process.execPath, args)).stdout, "");
      const { stdout, stderr } = await runTool(process.execPath, args);
      const reasons =
        "poison its worker crashed or lost its connection\nits worker crashed or lost its connection\n";
      assert.equal(stdout, reasons, stderr);
    });
  }

  test("only poison tasks die during throttling and a rolling restart", async () => {
    const summary = await attemptRounds({ tasks: 400, perSecond: 60, rollingRestarts: 1 });
    assert.match(summary, /396 tasks done/);
  });
});
