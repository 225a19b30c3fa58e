/** The program and the library on SeaweedFS: competing starts, and mistakes in keys and URLs. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { inspect } from "node:util";
import { must } from "../../../src/base/assert.ts";
import { loadLibrary } from "../../support/build.ts";
import { eventually } from "../../support/checks.ts";
import { textOf } from "../../support/processes/client.ts";
import {
  ServerProcess,
  anyPort,
  notBuilt,
  run,
  runServe,
} from "../../support/processes/program.ts";
import { S3Server, noS3, s3Keys } from "../../support/processes/s3-server.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { Manual, followAfterLostDisk } from "./manual.ts";

const wrongSecret = { ...s3Keys.writer, secretAccessKey: "made-up/wrong+secret" };
/** Matches each of the secrets, also if it is escaped. */
const secret = /(writer|wrong)(\+|%2B)secret/i;

const mistakes = {
  "a wrong secret": { keys: wrongSecret, cause: /the secret access key from .* does not match/ },
  "a missing bucket": { keys: s3Keys.writer, cause: /the bucket "absent" does not exist/ },
};

suite("an archive on SeaweedFS", { skip: notBuilt || noS3, concurrency: 2 }, () => {
  let s3: S3Server;
  before(async () => {
    s3 = await S3Server.start();
    await s3.bucket("backups");
  });
  after(() => s3[Symbol.asyncDispose]());

  const variablesOf = (keys: typeof s3Keys.writer) => ({
    ...s3.variables,
    AWS_ACCESS_KEY_ID: keys.accessKeyId,
    AWS_SECRET_ACCESS_KEY: keys.secretAccessKey,
  });

  async function writeAndClose(data: string, url: string): Promise<void> {
    await using db = await (await loadLibrary()).open(data, { archive: s3.place(url) });
    await db.records().set("order", "paid");
    await db.archived();
  }

  test("of two empty servers that start at once, one serves the data", async () => {
    using folder = new TemporaryDirectory();
    const url = "s3://backups/servers";
    await writeAndClose(folder.path, url);
    const options = { flags: ["--archive", url, "--archive-restore"], environment: s3.variables };
    await using first = new ServerProcess(options);
    await using second = new ServerProcess(options);
    await Promise.allSettled([first.start(), second.start()]);
    const [winner, loser] = first.isRunning ? [first, second] : [second, first];
    assert.deepEqual([winner.isRunning, loser.isRunning], [true, false], winner.stderr);
    assert.match(loser.stderr, /is in use by another node/);
    using client = await winner.connect();
    assert.equal(textOf(await client.call("GET", "order")), "paid");
    await client.call("SET", "order", "sent");
    assert.equal(textOf(await client.call("TRUBA.ARCHIVED")), "OK");
  });

  test("of two calls of open on a new archive, one gets DATALOCKED", async () => {
    using folder = new TemporaryDirectory();
    const { open } = await loadLibrary();
    const archive = { ...s3.place("s3://backups/libraries"), restore: true };
    const starts = ["a", "b"].map((name) => open(join(folder.path, name), { archive }));
    await Promise.allSettled(starts);
    await using db = await Promise.any(starts);
    await assert.rejects(Promise.all(starts), { code: "DATALOCKED" });
    await db.records().set("order", "paid");
    await db.archived();
  });

  for (const [mistake, { keys, cause }] of Object.entries(mistakes))
    test(`serve, open, restore and verify name ${mistake}, and show no secret`, async () => {
      using folder = new TemporaryDirectory();
      const url = keys === s3Keys.writer ? "s3://absent/shop" : "s3://backups/mistakes";
      const [data, environment] = [join(folder.path, "data"), variablesOf(keys)];
      for (const { code, stdout, stderr } of [
        await runServe({ data, environment, flags: ["--archive", url, "--log-level", "debug"] }),
        await run(["restore", url, "--data", data], { environment }),
        await run(["backup", "verify", url], { environment }),
      ]) {
        assert.ok(must(code) > 0);
        assert.match(stderr, cause);
        assert.doesNotMatch(stdout + stderr, secret);
      }
      const { open } = await loadLibrary();
      const opening = open(data, { shared: true, archive: s3.place(url, keys) });
      await assert.rejects(opening, { code: "BADCONFIG", message: cause });
      assert.doesNotMatch(inspect(opening, { depth: null, showHidden: true }), secret);
      assert.ok(!existsSync(join(data, "node.json")), "a refused start has made a database");
    });

  test("a node whose keys have worked serves with wrong ones, and its status says so", async () => {
    using folder = new TemporaryDirectory();
    const url = "s3://backups/status";
    await writeAndClose(folder.path, url);
    await using server = await ServerProcess.start({
      data: folder.path,
      http: anyPort,
      flags: ["--archive", url, "--log-level", "debug"],
      environment: variablesOf(wrongSecret),
    });
    const { cause } = mistakes["a wrong secret"];
    const get = async (path: string) => (await fetch(server.url + path)).text();
    using client = await server.connect();
    assert.equal(textOf(await client.call("SET", "order", "sent")), "OK");
    await eventually(() => cause.test(server.stderr));
    const { stdout, stderr } = await run(["status", "--address", server.address]);
    const statuses = [stdout + stderr, await get("/v1/status")];
    for (const text of statuses) assert.match(text, cause);
    const state = readFileSync(join(folder.path, "archive.state"), "utf8");
    const shown = [...statuses, await get("/metrics"), state, server.stdout, server.stderr];
    assert.doesNotMatch(shown.join("\n"), secret);
  });

  test("the manual's commands replace a lost disk", async () => {
    using manual = new Manual(s3.variables);
    await followAfterLostDisk(manual);
  });
});
