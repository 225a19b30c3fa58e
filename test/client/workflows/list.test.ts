/** Lists by prefix, among more runs than one request examines. */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { connectSender } from "../../../src/cli/repl/connect-sender.ts";
import { LineRunner } from "../../../src/cli/repl/line-runner.ts";
import { VerbRequests } from "../../../src/cli/shell/requests.ts";
import { shellVerbs } from "../../../src/cli/shell/shell-verbs.ts";
import { responseIn } from "../../../src/client/resp/resp-responses.ts";
import type { RunInfo, RunListOptions, Truba } from "../../../src/index.ts";
import { queries } from "../../../src/node/routing/queries.ts";
import { pluck } from "../../support/checks.ts";
import { TestNode } from "../test-node.ts";
import { clientOf, ways } from "../ways.ts";

/** One partition has most of the runs, so a search gets further in the others. */
const ids = Array.from(
  { length: limits.runSearchMaxCount + 500 },
  (_, at) => `${at % 199 === 0 ? "ré" : "rè"}-${at}${at % 3 === 0 ? "" : "{busy}"}`,
);

async function allPages(db: Truba, options: RunListOptions & { count: number }) {
  const runs: RunInfo[] = [];
  for (let from = {}; ; from = { after: must(runs.at(-1)).cursor }) {
    const page = await db.workflows("w").list({ ...options, ...from });
    runs.push(...page);
    if (page.length !== options.count) return runs;
  }
}

suite("a list of runs with a prefix", () => {
  let node: TestNode;
  let local: Truba;
  const matches = new Map<boolean, RunInfo[]>();
  before(async () => {
    node = await TestNode.start();
    local = await clientOf(node, "in process");
    const runs = local.workflows("w");
    for (let at = 0; at < ids.length; at += 250)
      await Promise.all(ids.slice(at, at + 250).map((id) => runs.start(0, { id })));
    for (const at of [0, 1, 199, 3_980]) await runs.cancel(must(ids[at]));
    for (const newest of [false, true]) {
      const all = await allPages(local, { newest, count: 1_000 });
      matches.set(
        newest,
        all.filter(({ id }) => id.startsWith("ré")),
      );
      assert.equal(matches.get(newest)?.length, 24);
    }
  });
  after(async () => {
    await local.close();
    await node[Symbol.asyncDispose]();
  });

  for (const way of ways)
    test(`has full pages of all matches, in both orders and by state, ${way}`, async () => {
      await using db = await clientOf(node, way);
      for (const [newest, expected] of matches) {
        for (const count of [7, 23, 100])
          assert.deepEqual(await allPages(db, { prefix: "ré", newest, count }), expected);
        assert.deepEqual(
          await allPages(db, { prefix: "ré", state: "cancelled", newest, count: 2 }),
          expected.filter(({ state }) => state === "cancelled"),
        );
      }
    });

  test("examines only some runs in one request, and lets other work in between", async () => {
    for (const newest of [false, true]) {
      const url = `${await node.httpUrl()}/v1/workflows/w/runs?prefix=x&newest=${newest}`;
      assert.match(await (await fetch(url)).text(), /^\{"runs":\[\],"next":".+"\}$/);
      let hasTurned = false;
      setImmediate(() => (hasTurned = true));
      assert.deepEqual(await local.workflows("w").list({ prefix: "x", newest }), []);
      assert.ok(hasTurned);
    }
  });

  test("accepts a whole id and the empty text, and refuses what no id begins with", async () => {
    const runs = local.workflows("w");
    assert.deepEqual(pluck(await runs.list({ prefix: "ré-0" }), "id"), ["ré-0"]);
    assert.deepEqual(await runs.list({ prefix: "" }), await runs.list());
    for (const prefix of ["x".repeat(201), "\ud83d", "a\n"])
      await assert.rejects(runs.list({ prefix }), {
        code: "BADVALUE",
        message: /^prefix is .*200/,
      });
  });

  test("fills its page in the shell and in the REPL", async (t) => {
    const sender = await connectSender({ address: node.address, tls: false }, "test");
    t.after(() => sender.close());
    const verb = must(shellVerbs.find(({ name }) => name === "workflow.list"));
    const { reply } = await new VerbRequests(sender, verb, { workflow: "w", prefix: "ré" }).answer(
      false,
    );
    assert.deepEqual(responseIn(reply), { runs: matches.get(false) });
    const [first, ...others] = must(matches.get(true));
    const repl = new LineRunner(sender, { isTerminal: false, hasColors: false });
    const printed = async (options: string) =>
      JSON.stringify(await repl.run(Buffer.from(`workflow list w ${options}`)));
    const text = await printed(`count 20 newest after ${must(first).cursor} prefix ré`);
    assert.deepEqual(text.match(/(?<=\\n)ré\S+/g), pluck(others.slice(0, 20), "id"));
    assert.match(await printed("prefix ré after x"), /Error: after is/);
  });

  test("is refused by a host that does not know the search", async (t) => {
    const known = { ...queries };
    t.after(() => Object.assign(queries, known));
    Reflect.deleteProperty(queries, "runs.search");
    for (const newest of [false, true]) {
      await assert.rejects(local.workflows("w").list({ prefix: "ré", newest }), {
        code: "NOTSUPPORTED",
      });
      assert.equal((await local.workflows("w").list({ newest })).length, 100);
    }
  });
});
