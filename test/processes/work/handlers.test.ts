/** HTTP handlers with real processes. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { connect } from "../../../src/embedded/connect.ts";
import { handlerSecret } from "../../support/processes/delivering-nodes.ts";
import { handlerRounds } from "../../long/handlers/handler-rounds.ts";
import { eventually } from "../../support/checks.ts";
import {
  notBuilt,
  run,
  anyPort,
  RunningProcess,
  ServerProcess,
} from "../../support/processes/program.ts";
import { repository } from "../../support/repository.ts";
import { freePort, TemporaryDirectory } from "../../support/resources.ts";

// @inputs docs/guides/handlers.md examples/handler.mjs

suite("handlers over HTTP", { skip: notBuilt }, () => {
  test("the handler guide's example finishes a session, and status shows a kind without a taker", async () => {
    const page = readFileSync(join(repository, "docs", "guides", "handlers.md"), "utf8");
    const example = join(repository, "examples", "handler.mjs");
    assert.ok(page.includes(readFileSync(example, "utf8")), "the page has the example as it is");
    using place = new TemporaryDirectory();
    const directory = place.path;
    const port = String(await freePort());
    const settings = must(/```yaml\n(.*?)```/s.exec(page)?.[1]).replace("3000", port);
    writeFileSync(join(directory, "truba.yaml"), `${settings}  report:\n    number: 2\n`);
    writeFileSync(join(directory, "checkout.secret"), `${handlerSecret}\n`);
    const { stdout: checked } = await run(["config", "check"], { directory });
    assert.match(checked, /kind checkout +http:\S+\/checkout +signature +30 +16/);
    assert.match(checked, /kind report +client workers/);

    await using handler = new RunningProcess([process.execPath, example, "checkout.secret", port], {
      directory,
    });
    await once(handler.child.stdout, "data");
    handler.stdout = "";
    await using node = await ServerProcess.start({ directory, http: anyPort });
    await using db = await connect(node.address);
    await db.sessions("report").start();
    const id = await db.sessions("checkout").start("pear");
    await eventually(
      async () =>
        handler.stdout.includes("done") && (await db.sessions("checkout").list()).length === 0,
      () => handler.stdout + node.stderr,
    );
    assert.equal(handler.stdout, `${id} charged\n${id} shipped\n${id} done\n`);

    const { stdout: status } = await run(["status", "--address", node.address]);
    assert.match(status, /Due sessions:? +kind report: 1 not taken, the oldest for \d+ s/);
    assert.match(status, /Handler:? +kind checkout: up, 3 requests, 0 failed/);
    const { info } = JSON.parse((await run(["status", "--json", "-a", node.address])).stdout);
    assert.equal(info.truba_handler0, "state=up,requests=3,failures=0,kind=checkout");
    const { url } = node;
    const metrics = await (await fetch(`${url}/metrics`)).text();
    assert.match(metrics, /^truba_sessions_due\{kind="report"\} 1$/m);
    assert.match(metrics, /^truba_handler_requests_total\{source="kind",name="checkout"\} 3$/m);
    assert.match(await (await fetch(`${url}/v1/status`)).text(), /"name":"checkout","up":true/);
    assert.equal((await node.end("SIGTERM")).code, 0);
  });

  test("each session takes effect once, and never early, when the only node is killed", async (t) => {
    t.diagnostic(await handlerRounds({ nodes: 1, rounds: 1, sessions: 200 }));
  });

  test("the other nodes finish each session once when the leader is killed mid-session", async (t) => {
    t.diagnostic(await handlerRounds({ nodes: 3, rounds: 1, sessions: 200 }));
  });
});
