/**
 * Tests `truba member` and its HTTP routes on one real cluster, which shrinks from test to test.
 */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { eventually } from "../../support/checks.ts";
import { closePage, launch, noChromium, openPage } from "../../support/processes/chromium.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { begin, notBuilt, run } from "../../support/processes/program.ts";

suite("truba member", { skip: notBuilt }, () => {
  let cluster: ProcessCluster;
  before(async () => {
    // The removal of a stopped member waits for it, which gives these tests a stable state.
    cluster = await ProcessCluster.start({ nodes: 5, flags: ["--dead-after", "1h"] });
  });
  after(() => cluster[Symbol.asyncDispose]());
  const at = (node: number): string[] => ["--address", cluster.node(node).address];

  test("member remove can remove the contacted node itself, which then exits with 0", async () => {
    const { stdout, stderr, code } = await run(["member", "remove", "n1", ...at(0)]);
    assert.deepEqual([code, stderr], [0, ""]);
    assert.match(stdout, /^(n1: .*\n)*n1 was removed\n$/);
    assert.equal((await cluster.node(0).ended).code, 0);
  });

  test("Ctrl-C and --timeout stop the wait, but not the removal", async () => {
    await cluster.node(4).kill();
    const remove = ["member", "remove", "n5", ...at(1)];
    await using first = begin(remove);
    await eventually(() => first.stdout.includes("n5: waiting for it to return"));
    const interrupted = await first.end("SIGINT");
    assert.equal(interrupted.code, 130);
    assert.match(interrupted.stderr, /the removal of n5 continues in the background/);
    const [late, list, status] = await Promise.all([
      run([...remove, "--timeout", "1s"]),
      run(["member", "list", ...at(1)]),
      run(["status", ...at(1)]),
    ]);
    assert.deepEqual([late.code, /timed out/.test(late.stderr)], [1, true]);
    assert.match(
      list.stdout,
      /^name +id +address +role +votes +lag +version +state\nn2 +\d+ .* up\n/,
    );
    assert.match(list.stdout, /\nn5 .* no .* down, leaving: waiting for it to return/);
    assert.match(status.stdout, /\nLeaving +n5: waiting for it to return/);
  });

  test("the console shows the leaving member", { skip: noChromium }, async () => {
    await using browser = await launch();
    const page = await openPage(browser, `${cluster.node(1).url}/#/cluster`);
    await page.getByText("3 of 4 up").waitFor();
    assert.match(
      await page.getByRole("table", { name: "Nodes" }).innerText(),
      /n5\s+leaving: waiting for.*\s+down/,
    );
    await closePage(page);
  });

  test("a repeated member remove resumes waiting for the removal", async () => {
    await using last = begin(["member", "remove", "n5", "--json", ...at(1)]);
    await eventually(() => last.stderr.includes("n5: "));
    // The node may learn of its removal, and exit, before it is ready.
    await cluster
      .node(4)
      .start()
      .catch(() => {});
    assert.equal((await cluster.node(4).ended).code, 0);
    assert.match(
      (await last.killAfter(30_000)).stdout,
      /^\{"name":"n5","id":\d+,"removed":true\}\n$/,
    );
  });

  test("an HTTP client starts a removal and waits for its completion", async () => {
    const { url } = cluster.node(1);
    const remove = (query: string) => fetch(`${url}/v1/members/n4${query}`, { method: "DELETE" });
    assert.equal((await remove("")).status, 409);
    const begun = await remove("?force=true");
    const { id, complete } = (await begun.json()) as { id: number; complete: boolean };
    assert.deepEqual([begun.status, complete], [202, false]);
    const waited = await fetch(`${url}${begun.headers.get("location")}?waitMs=30s`);
    assert.deepEqual(await waited.json(), { id, complete: true });
  });

  test("set warns of a replication factor of 1, and member list works without a majority", async () => {
    const { stdout, stderr } = await run(["set", "replication-factor", "1", ...at(1)]);
    assert.equal(stdout, "replication-factor is now 1\n");
    assert.match(stderr, /^truba: warning: .* only one of 2 members votes/);
    await eventually(() => cluster.node(1).stderr.includes("only one of 2 members votes"));
    const { nodes } = await cluster.status(cluster.node(1));
    const [voter, other] = nodes[0]?.votes === true ? [1, 2] : [2, 1];
    await cluster.node(voter).kill();
    const listed = await run(["member", "list", "--json", ...at(other)]);
    assert.match(listed.stdout, /"up":false,"votes":true/);
  });
});
