/** Runs `truba dev`, a local cluster, from startup to Ctrl-C. */
import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { connect } from "../../../src/embedded/connect.ts";
import { eventually } from "../../support/checks.ts";
import { Deadline } from "../../support/durations.ts";
import { notBuilt, run } from "../../support/processes/program.ts";
import { noTerminal, PseudoTerminal } from "../../support/processes/pseudo-terminal.ts";
import { freePort, TemporaryDirectory } from "../../support/resources.ts";

suite("truba dev", { skip: notBuilt || noTerminal }, () => {
  test("dev runs three nodes, keeps serving when one is killed, and stops all on Ctrl-C", async () => {
    using directory = new TemporaryDirectory();
    const port = await freePort(6);
    const line = `dev --wal-segment-bytes 16MiB --nodes 3 --data ${directory.path} --port ${port} --http-port ${port + 3}`;
    await using terminal = new PseudoTerminal(line.split(" "));
    const shows = (text: string): Promise<void> =>
      eventually(
        () => terminal.output.includes(text),
        () => terminal.output,
      );
    await shows("Stop it with Ctrl-C.");
    const pids = [...terminal.screen.text.matchAll(/^node-\d +127.* (\d+)$/gm)].map(([, pid]) =>
      Number(pid),
    );
    assert.equal(pids.length, 3);
    {
      await using db = await connect(`127.0.0.1:${port}`);
      await db.records().set("key", "v");
      process.kill(Number(pids[0]), "SIGKILL");
      await shows("npx truba serve --name node-1");
      assert.equal((await db.records().get("key"))?.text(), "v");
    }
    terminal.type("\u0003");
    assert.equal(await terminal.ended(), 0, terminal.output);
    for (const pid of pids) assert.throws(() => process.kill(pid, 0), { code: "ESRCH" });
  });

  test("dev --demo produces failures that a retry repairs, and stops quietly", async () => {
    using directory = new TemporaryDirectory();
    const port = await freePort(6);
    const line = `dev --demo --nodes 1 --data ${directory.path} --port ${port} --http-port ${port + 3}`;
    await using terminal = new PseudoTerminal(line.split(" "));
    await eventually(
      () => terminal.output.includes("Stop it with Ctrl-C."),
      () => terminal.output,
    );
    assert.ok(terminal.output.startsWith(`The console is at http://127.0.0.1:${port + 3}/`));
    {
      await using db = await connect(`127.0.0.1:${port}`);
      const [emails, orders] = [db.queue("emails"), db.workflows("order")];
      using deadline = new Deadline(120_000);
      const patience = { signal: deadline.signal };
      await eventually(async () => (await orders.list({ state: "failed" })).length > 0);
      const { id } = must((await orders.list({ state: "failed" }))[0]);
      await orders.retry(id);

      await eventually(async () => (await emails.count()).dead > 0);
      const { task, name, failures } = must((await emails.peek({ state: "dead" }))[0]);
      assert.equal(name, "receipt");
      assert.match(failures?.[0]?.reason ?? "", /mail/);
      await emails.revive({ task });
      await emails.result(task, patience);

      const payouts = db.workflows("payout");
      const payout = must((await payouts.list({ newest: true })).at(-1)).id;
      await assert.rejects(payouts.result(payout, patience), /3 of 40 items/);
      await payouts.retry(payout);
      assert.equal(await payouts.result(payout, patience), "paid 40 growers");

      const reminders = db.queue("reminders");
      await reminders.delete();
      assert.equal(await orders.result(id, patience), "shipped");
      // The shop creates the queue again, and its worker goes on.
      await eventually(() => reminders.count().then(Boolean, () => false));
      await reminders.push({ to: "ann@example.com", subject: "Hello" });
      await eventually(async () => (await reminders.count()).waiting === 0);
    }
    terminal.type("\u0003");
    assert.equal(await terminal.ended(), 0, terminal.output);
    // A customer may have pushed while the queue was gone.
    assert.match(terminal.output, /Ctrl-C\.\s+(shop \| .*"reminders".*\s+)*\^C$/);
    const pid = Number(/^node-1 .* (\d+)$/m.exec(terminal.screen.text)?.[1]);
    assert.throws(() => process.kill(pid, 0), { code: "ESRCH" });
  });

  test("dev --demo asks for TRUBA_TOKEN when tokens are configured", async () => {
    using directory = new TemporaryDirectory();
    const port = await freePort(6);
    const tokens = [{ name: "app", role: "admin", sha256: "ab".repeat(32) }];
    writeFileSync(join(directory.path, "truba.yaml"), JSON.stringify({ tokens }));
    const line = `dev --demo --nodes 1 --port ${port} --http-port ${port + 3}`;
    const { code, stderr } = await run(line.split(" "), { directory: directory.path });
    assert.match(stderr, /the demo did not start: .*NOAUTH.*set TRUBA_TOKEN/);
    assert.equal(code, 1);
    assert.deepEqual(readdirSync(directory.path).toSorted(), ["data-demo", "truba.yaml"]);
  });

  test("dev rejects an invalid flag by name, with exit code 2", async () => {
    for (const [flag, text] of [
      ["--nodes=0", /--nodes is "0"; it must be a whole number from 1 to 7/],
      ["--name=a", /"--name=a" is not allowed here; truba dev sets it separately for each node/],
      ["--partitions=0", /^node-1 \|.*--partitions/m],
    ] as const) {
      const { code, stderr } = await run(["dev", flag]);
      assert.match(stderr, text);
      assert.equal(code, 2);
    }
  });
});
