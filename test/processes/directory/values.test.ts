/** Values on disk with real processes: kills, `truba verify`, status and backups. */
import assert from "node:assert/strict";
import { readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { main } from "../../support/build.ts";
import { until } from "../../support/checks.ts";
import { seedOfRound } from "../../support/round.ts";
import { textOf } from "../../support/processes/client.ts";
import { ServerProcess, anyPort, notBuilt, run } from "../../support/processes/program.ts";
import { runValueRounds } from "../../long/crash/value-rounds.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { valuesEnvironment } from "../../support/value-options.ts";

const environment = valuesEnvironment({ minBytes: 512, cacheBytes: 0 });

async function ends(code: number, words: string[], stderr: RegExp): Promise<void> {
  const end = await run(words);
  assert.match(end.stderr, stderr);
  assert.equal(end.code, code);
}

suite("values on disk", { skip: notBuilt }, () => {
  test("P1: kills during a pass lose no value", async (t) => {
    using directory = new TemporaryDirectory();
    const { valuesChecked } = await runValueRounds({
      rounds: 2,
      seed: seedOfRound(t),
      directory: directory.path,
      onRound() {},
    });
    assert.ok(valuesChecked > 1_000);
  });

  test("P7: verify names the damaged items, and status and metrics count them", async () => {
    await using server = await ServerProcess.start({ main, environment, http: anyPort });
    const wal = join(server.data, "wal");
    const file = join(wal, "0000000000000001.val");
    using client = await server.connect();
    await client.call("QUEUE.PUSH", "default", "the task".padEnd(1_000));
    for (let key = 0; key < 40; key++)
      await client.call("SET", `key-${key}`, `the record ${key}.`.padEnd(1_000_000));
    assert.match(await (await fetch(`${server.url}/metrics`)).text(), /values_cache_bytes 0\n/);
    await until(
      () => readdirSync(wal).includes("0000000000000001.val"),
      "a segment is kept",
      60_000,
    );
    await server.end("SIGTERM");
    const verify = () => run(["verify", "--data", server.data]);
    assert.match((await verify()).stdout, /Values +\d\d on disk[^]*No damage found/);

    const bytes = readFileSync(file);
    for (const text of ["the task", "the record 3."]) bytes.write("?", bytes.indexOf(text));
    writeFileSync(file, bytes);
    const { code, stdout } = await verify();
    assert.equal(code, 1);
    assert.match(stdout, /1\.val at offset \d+: checksum mismatch/);
    assert.deepEqual(stdout.match(/(?<=lost: a value of )(task|record \S+)/g)?.sort(), [
      'record "key-3"',
      "task",
    ]);

    await server.start();
    using again = await server.connect();
    assert.match(textOf(await again.call("GET", "key-3")), /^-DATADAMAGED/);
    const status = await run(["status", "--address", server.address]);
    assert.match(
      status.stdout,
      /Values +38\S* MiB live and .* dead[^]*misses: 1\n[^]*damaged values on disk: 1; with the node stopped/,
    );
    const metrics = await (await fetch(`${server.url}/metrics`)).text();
    for (const line of ["live_bytes 40001000", "cache_misses_total 1", "damaged 1"])
      assert.ok(metrics.includes(`\ntruba_values_${line}\n`), line);

    using directory = new TemporaryDirectory();
    const backup = join(directory.path, "backup");
    const incomplete = `${backup}.incomplete`;
    const saved = /lacks 2 values .* run: truba backup verify \S+backup\.incomplete\n$/;
    const items = /^(?=[^]*in records: 1 \(record "key-3"\))[^]*in queue "default": 1 \(task \d+\)/;
    writeFileSync(backup, "earlier");
    await ends(1, ["backup", backup, "--address", server.address], saved);
    await ends(1, ["backup", "-", "--address", server.address], /lacks 2 values/);
    await ends(1, ["backup", "verify", incomplete], items);
    await ends(0, ["restore", incomplete, "--data", join(directory.path, "data")], items);

    await server.end("SIGTERM");
    await ends(1, ["backup", backup, "--data", server.data], saved);
    assert.equal(readFileSync(backup, "utf8"), "earlier");
    assert.deepEqual(readdirSync(directory.path).sort(), ["backup", "backup.incomplete", "data"]);
    rmSync(file);
    assert.match(
      (await verify()).stdout,
      /DAMAGED: .*1\.val: the file is listed in the catalog but missing/,
    );
  });
});
