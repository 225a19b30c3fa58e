/** A shared directory with real processes: takeovers, `node:cluster`, a failing disk, the shell. */
import assert from "node:assert/strict";
import { chownSync, existsSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/assert.ts";
import { recordedOwner } from "../../../src/base/ownership/owner-files.ts";
import { open } from "../../../src/index.ts";
import { refusal, until } from "../../support/checks.ts";
import { noPostgres, PostgresServer } from "../../support/postgres/postgres-server.ts";
import { freePort, TemporaryDirectory } from "../../support/resources.ts";
import { byRound } from "../../support/round.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { FaultShim, noShim } from "../../support/processes/fault-shim.ts";
import { Program } from "../../support/processes/library-program.ts";
import { notBuilt, run, RunningProcess } from "../../support/processes/program.ts";
import { takeoverRounds } from "../../long/takeovers/takeover-rounds.ts";
import { main, builtLibrary } from "../../support/build.ts";

class Place extends TemporaryDirectory {
  readonly data = join(this.path, "data");

  start(text: string, prefix: readonly string[] = []): Program {
    const library = JSON.stringify(builtLibrary);
    writeFileSync(join(this.path, "app.mjs"), `import { open } from ${library};\n${text}`);
    return new Program(["app.mjs"], this.path, prefix);
  }

  async shell(words: string, expectedCode = 0): Promise<string> {
    const { code, stdout, stderr } = await run(words.split(" "), { directory: this.path });
    assert.equal(code, expectedCode, stderr);
    return stdout + stderr;
  }
}

const opening = `const db = await open("data", { shared: true });`;
const staying = `console.log("ready"); setInterval(() => {}, 1e6);`;

suite("processes that share a directory", { skip: notBuilt }, () => {
  test("no write, call or surviving handler suffers when the owner is killed or closed", async () => {
    assert.match(await takeoverRounds(2), /[1-9]\d* handlers/);
  });

  test("a killed owner's task returns at once, and that of another process stays held", async () => {
    using place = new Place();
    await using owner = place.start(`${opening} await db.queue("default").pushMany(["its", "ours"]);
      await db.queue("default").pop({ lease: "1h" }); ${staying}`);
    assert.ok(await owner.says(/ready/), owner.text);
    await using db = await open(place.data, { shared: true });
    const ours = await db.queue("default").pop({ lease: "1h" });
    await owner.end("SIGKILL");
    await db.document("plan").put({});
    const its = await db.queue("default").pop();
    assert.deepEqual([its?.text(), its?.deliveries], ["its", 2]);
    await ours?.ack();
    assert.equal((await db.queue("default").count()).leased, 1);
  });

  test("a held task and a document's put outlast an owner that stalls and then dies", async () => {
    using place = new Place();
    await using owner = place.start(opening + staying);
    assert.ok(await owner.says(/ready/), owner.text);
    await using db = await open(place.data, { shared: true, timeout: "1h" });
    await db.queue("default").push("one");
    const task = must(await db.queue("default").pop({ lease: "1h" }));
    owner.child.kill("SIGSTOP");
    // The long stall exceeds a remote client's silence timeout plus the grace period.
    const killed = sleep(byRound({ short: 100, long: 22_000 })).then(() => owner.end("SIGKILL"));
    await Promise.all([db.document("plan").put({}), killed]);
    await task.ack();
    assert.equal((await db.document("plan").get()).transactions, 1);
  });

  test("calls, a new open and the shell name an owner that is paused", async () => {
    using place = new Place();
    await using owner = place.start(opening + staying);
    assert.ok(await owner.says(/ready/), owner.text);
    const options = { shared: true, timeout: "2s" } as const;
    await using db = await open(place.data, options);
    owner.child.kill("SIGSTOP");
    const calls = [db.queue("default").push("one"), db.queues(), open(place.data, options)];
    const texts = await Promise.all([
      ...calls.map(async (call) => (await refusal(call)).message),
      place.shell("queue list -d data", 3),
    ]).finally(() => owner.child.kill("SIGCONT"));
    for (const text of texts) {
      assert.match(text, new RegExp(`is process ${owner.child.pid} on `));
      assert.doesNotMatch(text, /truba serve/);
    }
  });

  test("workers of node:cluster share it, and exit when idle without closing", async () => {
    using place = new Place();
    await using program = place.start(`import cluster from "node:cluster";
      if (cluster.isPrimary) for (let i = 0; i < 3; i++) cluster.fork();
      else {
        ${opening}
        process.chdir("/");
        cluster.worker.disconnect();
        for (let i = 0; i < 50 * cluster.worker.id; i++) await db.queue("default").push("one");
      }`);
    assert.deepEqual([(await program.ended).code, program.text], [0, ""]);
    assert.equal(
      JSON.parse(await place.shell("queue count default --json --data data")).waiting,
      300,
    );
  });

  test(
    "an owner whose syncs fail releases the directory, and no call fails",
    { skip: noShim },
    async () => {
      using place = new Place();
      const shim = new FaultShim(place.path);
      const variables = Object.entries(shim.environment).map((pair) => pair.join("="));
      await using owner = place.start(opening + staying, ["env", ...variables]);
      assert.ok(await owner.says(/ready/), owner.text);
      await using db = await open(place.data, { shared: true });
      shim.set([{ call: "fdatasync", fault: "EIO", part: "/wal/" }]);
      for (let i = 0; i < 3; i++) await db.queue("default").push("one");
      assert.equal((await db.queue("default").count()).waiting, 3);
      assert.ok(await owner.says(/has failed, and releases the directory/), owner.text);
      assert.equal(recordedOwner(place.data)?.pid, process.pid);
      assert.equal(owner.child.exitCode, null);
    },
  );

  test(
    "they share the cache of a PostgreSQL log, which the shell refuses",
    { skip: noPostgres },
    async () => {
      using place = new Place();
      await using server = await PostgresServer.create();
      const options = { shared: true, log: server.url };
      await using owner = place.start(`await open("data", ${JSON.stringify(options)}); ${staying}`);
      assert.ok(await owner.says(/ready/), owner.text);
      await using db = await open(place.data, options);
      await db.queue("default").push("before");
      await owner.end("SIGKILL");
      assert.equal((await db.queue("default").pop())?.text(), "before");
      assert.match(await place.shell("queue list -d data", 1), /cache of a PostgreSQL log/);
      await db.records().set("key", "kept");
      renameSync(place.data, `${place.data}-old`);
      await until(() => existsSync(place.data), "the lost cache is rebuilt", 30_000);
      assert.equal((await db.records().get("key"))?.text(), "kept");
    },
  );
});

suite("the shell with a data directory", { skip: notBuilt }, () => {
  test("commands work on a directory that is shared, and on one that is not in use", async () => {
    using place = new Place();
    await using db = await open(place.data, { shared: true });
    await db.sessions("errand").create();
    for (const count of [1, 2]) {
      await place.shell("queue push default hello --data data");
      assert.match(await place.shell("backup file --data data"), new RegExp(`${count} task`));
      assert.match(await place.shell("status -d data"), /Condition +serving/);
      assert.match(await place.shell("doc list -d data"), /default/);
      assert.match(await place.shell("repl -c QUEUE.LIST -d data"), /default/);
      await place.shell("session new errand --data step --data-dir data");
      assert.match(await place.shell("queue push missing hello -d data", 1), /NOQUEUE/);
      await db.close();
    }
    assert.equal(existsSync(join(place.data, "truba.sock")), false);
  });

  test("the REPL hands the directory to an application that listens, and goes on", async () => {
    using place = new Place();
    await (await open(place.data)).close();
    await using repl = new RunningProcess([process.execPath, main, "repl", "-d", place.data]);
    repl.child.stdin.write("QUEUE.PUSH default hello\n");
    await until(() => repl.stdout !== "", "the REPL serves");
    const db = await open(place.data, { shared: true });
    const { url } = await db.listen({ port: await freePort() });
    assert.equal((await fetch(`${url}/health/ready`).finally(() => db.close())).status, 200);
    repl.child.stdin.end("QUEUE.PEEK default\n");
    assert.match((await repl.ended).stdout, /hello/, repl.stderr);
  });

  for (const words of ["backup result", "recover --to result --accept-data-loss"])
    test(`${words} leaves no result if another container opens its source meanwhile`, async () => {
      using place = new Place();
      await (await open(place.data)).close();
      const preload = join(place.path, "rival.cjs");
      writeFileSync(
        preload,
        `const fs = require("fs"), { openSync } = fs;
        fs.openSync = (path, ...rest) => {
          if (String(path).endsWith(".wal")) fs.writeFileSync("data/owner.9", "");
          return openSync(path, ...rest);
        };`,
      );
      const environment = { NODE_OPTIONS: `--require "${preload}"` };
      const { code, stderr } = await run([...words.split(" "), "--data", "data"], {
        directory: place.path,
        environment,
      });
      assert.match(`${code} ${stderr}`, /^1 .*opened by another process/s);
      assert.equal(existsSync(join(place.path, "result")), false);
    });

  test("it refuses a missing or locked directory, an address beside it, and another user's data", async () => {
    using place = new Place();
    assert.match(await place.shell("queue list -d data", 1), /does not exist/);
    await using _ = await open(place.data);
    assert.match(await place.shell("queue list -d data -a localhost", 2), /cannot be used with/);
    assert.match(await place.shell("queue list -d data", 3), /DATALOCKED .* does not share it/);
    if (process.getuid?.() !== 0) return;
    chownSync(join(place.data, "node.json"), 1234, 1234);
    assert.match(await place.shell("queue list -d data", 1), /belongs to user 1234/);
  });

  test("it refuses the directory of a cluster member", async () => {
    await using cluster = new ProcessCluster({});
    await cluster.add();
    const { data } = await cluster.add();
    const { code, stderr } = await run(["queue", "list", "--data", data]);
    assert.match(`${code} ${stderr}`, /^1 .*belongs to a cluster member/);
  });
});
