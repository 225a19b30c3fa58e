/** The inbox in the status, INFO, the page and the metrics. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { databaseLines } from "../../../src/server/resp/commands/info.ts";
import { databaseStatus, inboxWarnings } from "../../../src/server/status/database-status.ts";
import { postgresMetrics } from "../../../src/server/metrics/postgres-metrics.ts";
import { eventually } from "../../support/checks.ts";
import { type Instance, freshLog, instance } from "../../support/postgres/instances.ts";
import { PostgresServer, noPostgres, urlOf } from "../../support/postgres/postgres-server.ts";
import {
  checkPage,
  closePage,
  launch,
  noChromium,
  openPage,
} from "../../support/processes/chromium.ts";
import { ServerProcess, anyPort, notBuilt, run } from "../../support/processes/program.ts";

async function untilWarning({ node }: Instance, expected: RegExp): Promise<void> {
  const text = (): string => inboxWarnings(node).join("\n");
  await eventually(() => expected.test(text()), text);
}

describe("the status of an inbox", { skip: noPostgres || notBuilt, concurrency: 4 }, () => {
  let server: PostgresServer;
  before(async () => (server = await PostgresServer.create()));
  after(() => server[Symbol.asyncDispose]());

  test("status, metrics and the console show refused rows, limited in number and escaped", async (context) => {
    const { url, schema } = freshLog(server);
    const flags = ["--log", url, "--log-schema", schema];
    await using node = await ServerProcess.start({ flags, http: anyPort });
    const got = async (path: string): Promise<string> => (await fetch(node.url + path)).text();
    const status = async (): Promise<string> => (await run(["status", "-a", node.address])).stdout;
    assert.match(await status(), /^Inbox +0 waiting, 0 refused$/m);
    await server.sql(`SELECT ${schema}.push('<img/src=x>', 'x') FROM generate_series(1, 3);
      SELECT ${schema}.push('q' || n, 'x') FROM generate_series(1, 25) n;
      INSERT INTO ${schema}.inbox (id, verb, target, options, payload, created)
      SELECT gen_random_uuid(), 'queue.push', E'a",error=\\r\\nx:\\x1b', '{}', '', now() - interval '2h'
      FROM generate_series(1, 2)`);
    await eventually(async () => /^truba_database_inbox_refused 30$/m.test(await got("/metrics")));
    const metrics = await got("/metrics");
    assert.match(metrics, /^truba_database_inbox_waiting 0$/m);
    assert.match(metrics, /^truba_database_inbox_oldest_seconds 72\d\d/m);

    const { warning, database } = JSON.parse(await got("/v1/status"));
    assert.equal(warning, undefined);
    assert.equal(database.inbox.refused, 30);
    assert.equal(database.inbox.refusedTargets.length, limits.inboxShownTargetsMaxCount);
    assert.match(database.inbox.refusedTargets[0].error, /^NOQUEUE /);
    assert.equal(database.inboxWarnings.length, 1);

    const text = await status();
    assert.match(text, /^Inbox +0 waiting, 30 refused, the oldest for 2 h 0 min$/m);
    assert.match(text, /^Refused +3 to "<img\/src=x>": NOQUEUE /m);
    assert.match(text, /^Refused +2 to "a\\",error=\\r\\nx:\\u001b": BADQUEUENAME /m);
    assert.match(text, /^Warning +the inbox is retrying 30 refused pushes, for example to "<img/m);
    const { info } = JSON.parse((await run(["status", "--json", "-a", node.address])).stdout);
    assert.deepEqual([info.truba_inbox_waiting, info.truba_inbox_refused], [0, 30]);
    assert.match(info.truba_inbox_target0, /^refused=3,target="<img\/src=x>",error=NOQUEUE /);
    assert.match(
      info.truba_inbox_target1,
      /^refused=2,target="a\\",error=\\r\\nx:\\u001b",error=BADQ/,
    );
    assert.equal(info.truba_inbox_warning0, database.inboxWarnings[0]);

    await context.test(
      "the console shows refused rows and escapes their targets",
      { skip: noChromium },
      async () => {
        await using browser = await launch();
        const page = await openPage(browser, node.url);
        await page.getByRole("link", { name: "30 refused pushes" }).click();
        await page.getByText("<img/src=x>: 3 refused with NOQUEUE").waitFor();
        assert.equal(await page.locator("main img").count(), 0);
        await checkPage(page, "cluster-postgres");
        await closePage(page);
      },
    );
  });

  test("warns of a row that waits for memory only once it is old", async () => {
    const log = freshLog(server);
    await using it = await instance(log, {
      memory: { maxBytes: 4_000_000, machineBytes: 2 ** 30 },
    });
    const jobs = it.db.queue("jobs");
    await jobs.create();
    const fill = async (): Promise<void> => {
      for (;;) await jobs.pushMany(Array(500).fill("x".repeat(500)));
    };
    await assert.rejects(fill(), { code: "MEMORYFULL" });
    await server.sql(`SELECT ${log.schema}.push('jobs', 'x');
      UPDATE ${log.schema}.inbox SET created = now() + interval '1h'`);
    await eventually(() => it.node.cluster.database?.inbox?.waiting === 1);
    assert.deepEqual(inboxWarnings(it.node), []);
    await server.sql(`UPDATE ${log.schema}.inbox SET created = now() - interval '1 min'`);
    await untilWarning(it, /the oldest for \d\d s, because memory is full/);
  });

  test("without the inbox migration, INFO asks for it and the inbox metrics are empty", async () => {
    const { schema, url } = freshLog(server);
    await (await instance({ schema, url })).db.close();
    await server.sql(`CREATE ROLE limited LOGIN; GRANT USAGE ON SCHEMA ${schema} TO limited;
      DROP PROCEDURE ${schema}.exchange_2; DROP TABLE ${schema}.inbox;
      GRANT ALL ON ALL TABLES IN SCHEMA ${schema} TO limited;
      GRANT ALL ON ALL SEQUENCES IN SCHEMA ${schema} TO limited`);
    await using it = await instance({ schema, url: urlOf([server.port], "limited") });
    const status = databaseStatus(it.node);
    const lines = databaseLines(status).filter(([name]) => name.includes("inbox"));
    const metrics = postgresMetrics(() => status).filter(({ name }) => name.includes("inbox"));
    assert.match(lines.join("\n"), /^truba_inbox_warning0,.*truba log init.*$/);
    assert.deepEqual(
      metrics.map(({ read }) => read()),
      [[], [], []],
    );
  });
});
