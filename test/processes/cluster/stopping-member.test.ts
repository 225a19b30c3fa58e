/** A document change is not resent after a lost response, so a graceful stop must lose none. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { suite, test } from "node:test";
import { connect as connectHttp } from "../../../src/client/http/connect-http.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { notBuilt } from "../../support/processes/program.ts";

/** Blocks this process until the child has exited. It stays a zombie until the event loop runs. */
function stallUntilExit(pid: number): void {
  const script = `until grep -q '^State:.Z' /proc/${pid}/status; do sleep 0.01; done`;
  assert.equal(spawnSync("sh", ["-c", script], { timeout: 60_000 }).status, 0);
}

const skip = notBuilt || (process.platform !== "linux" && "the test reads /proc");

suite("a member that stops gracefully", { skip }, () => {
  test("an HTTP client that stalls throughout the stop sends its next change to another node", async () => {
    await using cluster = await ProcessCluster.start();
    const node = cluster.node(2);
    await using db = await connectHttp(node.url);
    const document = db.document("changes");
    await document.put({ list: [] }, { until: "final" });
    // The connection returns to the pool of `fetch` one turn after its response.
    await new Promise(setImmediate);
    const ended = node.end("SIGTERM");
    stallUntilExit(node.pid);
    await document.patch([{ op: "add", path: "/list/-", value: 1 }]);
    assert.deepEqual((await document.get()).value, { list: [1] });
    assert.equal((await ended).code, 0);
  });
});
