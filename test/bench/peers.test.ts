/** Tests what bench/peers.ts and bench/host.ts rely on: their checks, ratios and count of syncs. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { suite, test } from "node:test";
import { JobLedger } from "../../bench/harness/job-ledger.ts";
import { peersTables } from "../../bench/harness/peers/report.ts";
import { inWarmTurns } from "../../bench/harness/rounds.ts";
import { Syncs, shimEnvironment } from "../../bench/harness/sync-shim.ts";
import { noShim } from "../support/processes/fault-shim.ts";
import { TemporaryDirectory } from "../support/resources.ts";

function samplesOf(rates: number[]) {
  return rates.map((perSecond) => ({ perSecond, cpuMicroseconds: 50, syncs: 0 }));
}

suite("the benchmarks of peers and of the host", () => {
  test("the ledger rejects a changed, a repeated and an unknown job", () => {
    const ledger = new JobLedger(200);
    const [first, second] = [ledger.make(), ledger.make()];
    assert.throws(() => ledger.handle({ ...first, text: second.text }), /has changed/);
    ledger.handle(first);
    assert.throws(() => ledger.handle(first), /repeated or unknown/);
    assert.throws(() => ledger.handle({ ...first, id: 2 }), /repeated or unknown/);
    assert.equal(ledger.pendingCount, 1);
  });

  test("sides alternate, and the warm-up is discarded", async () => {
    let turn = 0;
    const [first, second] = await inWarmTurns(["first", "second"], 2, async () => turn++);
    assert.deepEqual({ first, second }, { first: [3, 4], second: [2, 5] });
  });

  test("a peer is compared round by round, and only with the like mode of Truba", () => {
    const samples = [
      samplesOf([900, 900, 900]),
      samplesOf([100, 400, 300]),
      samplesOf([200, 100, 100]),
    ];
    const [rates, costs] = peersTables(
      "Jobs",
      [{ name: "embedded" }, { name: "server" }, { name: "nats" }],
      [{ title: "200 B", samples }],
    );
    assert.deepEqual(rates?.slice(1), [
      ["embedded, per second", "900"],
      ["a server, per second", "300 [100-400]"],
      ["a server ÷ NATS JetStream (no sync)", "3 [0.5-4]"],
    ]);
    assert.deepEqual(costs?.at(-1), ["NATS JetStream (no sync)", "50; unknown"]);
  });

  test("a loss is bold, and a peer that took no part in a cell has no ratio", () => {
    const [rates] = peersTables(
      "Jobs",
      [{ name: "postgres" }, { name: "pg-boss" }],
      [
        { title: "lost", samples: [samplesOf([100, 100]), samplesOf([200, 400])] },
        { title: "alone", samples: [samplesOf([100, 100]), []] },
      ],
    );
    assert.deepEqual(rates?.at(-1), ["on PostgreSQL ÷ pg-boss", "**0.375** [0.25-0.5]", ""]);
  });

  test(
    "the shim counts the syncs of the main thread, the pool and a worker",
    { skip: noShim },
    () => {
      using directory = new TemporaryDirectory();
      const env = shimEnvironment(directory.path);
      const program = `
      const file = fs.openSync("file", "w");
      fs.fsyncSync(file);
      fs.fdatasync(file, () => {});
      new worker_threads.Worker("require('fs').fdatasyncSync(" + file + ")", { eval: true });`;
      execFileSync(process.execPath, ["-e", program], { env, cwd: directory.path });
      assert.equal(new Syncs(env).count(), 3);
    },
  );
});
