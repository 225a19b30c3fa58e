/**
 * A data directory has one owner at a time, and passes to the next process. Covers `node:cluster`
 * workers, PM2-style reloads, containers that share a volume, and kill -9.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import {
  Container,
  Handover,
  noContainers,
  replaceContainers,
  replaceWorkers,
  tasksIn,
} from "../../long/handover/handover.ts";
import { builtLibrary } from "../../support/build.ts";
import { Program } from "../../support/processes/library-program.ts";
import { notBuilt, run, runServe, ServerProcess } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const library = JSON.stringify(builtLibrary);

/** Returns a command prefix that runs a program with the volume `name` mounted at `data`. */
function withVolume(name: string): string[] {
  return ["unshare", "-m", "sh", "-c", `mount --bind ${name} data && cd . && exec "$0" "$@"`];
}

/** Opens `data`, pushes until SIGINT, and prints each acknowledged task. */
const pusher = `
  import { open } from ${library};
  const [name] = process.argv.slice(2);
  const db = await open("data").catch((error) => {
    console.log("refused " + error.code + " " + error.message);
    process.exit();
  });
  console.log("opened");
  let going = true;
  process.on("SIGINT", () => (going = false));
  let count = 0;
  while (going) {
    await db.queue("default").push(name + " " + count);
    console.log("done " + name + " " + count++);
  }
  await db.close();
  console.log("closed");
  process.exit();
`;

function pusherIn({ path }: TemporaryDirectory): string {
  const file = join(path, "pusher.mjs");
  writeFileSync(file, pusher);
  return file;
}

function mustHold(tasks: readonly string[], acknowledged: readonly string[]): void {
  assert.ok(acknowledged.length > 0);
  const found = new Set(tasks);
  assert.equal(found.size, tasks.length, "no task is there twice");
  assert.deepEqual(
    acknowledged.filter((task) => !found.has(task)),
    [],
  );
}

suite("ownership of a data directory", { skip: notBuilt }, () => {
  test("the second of two node:cluster workers is rejected with DATALOCKED", async () => {
    using directory = new TemporaryDirectory();
    const worker = pusherIn(directory);
    const app = join(directory.path, "app.mjs");
    writeFileSync(
      app,
      `import cluster from "node:cluster";
      cluster.setupPrimary({ exec: ${JSON.stringify(worker)}, args: ["w"] });
      const first = cluster.fork();
      setTimeout(() => cluster.fork().on("exit", () => first.kill("SIGINT")), 1500);`,
    );
    await using cluster = new Program([app], directory.path);
    await cluster.ended;
    assert.equal(cluster.said(/^(opened)$/gm).length, 1, cluster.text);
    assert.match(cluster.text, /refused DATALOCKED .* in use by process \d+ on /);
    mustHold(await tasksIn(directory.path), cluster.said(/^done (.*)$/gm));
  });

  test("node:cluster workers hand over the directory when they are replaced under load", async () => {
    using directory = new TemporaryDirectory();
    const handover = new Handover(directory.path);
    await replaceWorkers(handover, 1);
    const { owners } = await handover.judge();
    assert.ok(owners >= 2);
  });

  test(
    "containers hand over a shared volume under load, also after kill -9",
    { skip: noContainers },
    async () => {
      using directory = new TemporaryDirectory();
      const handover = new Handover(directory.path);
      const killed = await replaceContainers(handover, 2);
      assert.equal((await handover.judge(killed)).owners, 3);
    },
  );

  test(
    "the second of two containers on one volume is rejected with DATALOCKED",
    { skip: noContainers },
    async () => {
      using directory = new TemporaryDirectory();
      const file = pusherIn(directory);
      mkdirSync(join(directory.path, "elsewhere/data"), { recursive: true });
      await using first = new Container([file, "a"], directory.path);
      await first.program.says(/done .* 5$/m);
      // The same volume, but with a different path, network and TMPDIR.
      const mount = `mount --bind data elsewhere/data && cd elsewhere && exec "$0" "$@"`;
      const elsewhere = ["-m", "env", "TMPDIR=/var/tmp", "sh", "-c", mount];
      await using second = new Container([file, "b"], directory.path, elsewhere);
      await second.program.ended;
      assert.match(second.program.text, /refused DATALOCKED .* in use by process \d+ on /);
      await first.end("SIGINT");
      mustHold(await tasksIn(directory.path), first.program.said(/^done (.*)$/gm));
    },
  );

  test(
    "two volumes that are mounted at the same path are locked separately",
    { skip: noContainers },
    async () => {
      using directory = new TemporaryDirectory();
      const file = pusherIn(directory);
      for (const name of ["a", "b", "data"]) mkdirSync(join(directory.path, name));
      await using first = new Program([file, "a"], directory.path, withVolume("a"));
      assert.ok(await first.says(/opened/), first.text);
      await using second = new Program([file, "b"], directory.path, withVolume("b"));
      assert.ok(await second.says(/opened/), second.text);
    },
  );

  test("kill -9 frees the directory immediately, even if a child process survives", async () => {
    using directory = new TemporaryDirectory();
    const file = join(directory.path, "parent.mjs");
    writeFileSync(
      file,
      `import { spawn } from "node:child_process";
      import { open } from ${library};
      const db = await open("data");
      await db.queue("default").push("kept");
      const child = spawn("sleep", ["60"], { stdio: "ignore", detached: true });
      console.log("child " + child.pid);`,
    );
    await using parent = new Program([file], directory.path);
    await parent.says(/child \d+\n/);
    parent.child.kill("SIGKILL");
    await parent.ended;
    const child = Number(parent.said(/^child (\d+)$/gm)[0]);
    try {
      assert.deepEqual(await tasksIn(directory.path), ["kept"]);
    } finally {
      process.kill(child);
    }
  });

  test("an open data directory can be copied, and each copy opens", async () => {
    using directory = new TemporaryDirectory();
    const file = join(directory.path, "idle.mjs");
    writeFileSync(
      file,
      `import { existsSync } from "node:fs";
      import { setTimeout as wait } from "node:timers/promises";
      import { open } from ${library};
      const db = await open("data");
      for (let i = 0; i < 50; i++) await db.queue("default").push("task " + i);
      // It is idle once its spare segment is filled.
      while (!existsSync("data/wal/spare-2")) await wait(5);
      console.log("ready");`,
    );
    await using owner = new Program([file], directory.path);
    await owner.says(/ready/);
    const inFolder = { cwd: directory.path };
    execFileSync("cp", ["-a", "data", "by-cp"], inFolder);
    mkdirSync(join(directory.path, "by-tar"));
    execFileSync("sh", ["-c", "tar c -C data . | tar x -C by-tar"], inFolder);
    cpSync(join(directory.path, "data"), join(directory.path, "by-node"), { recursive: true });
    for (const copy of ["by-cp", "by-tar", "by-node"])
      assert.equal((await tasksIn(directory.path, copy)).length, 50, copy);
  });
});

suite("truba serve on a directory that is in use", { skip: notBuilt }, () => {
  test("serve waits for --wait-for-data, and then fails with DATALOCKED", async () => {
    using directory = new TemporaryDirectory();
    const data = join(directory.path, "data");
    await using first = await ServerProcess.start({ data });
    const flags = ["--wait-for-data", "1"];
    const refused = await runServe({ data, flags });
    assert.equal(refused.code, 1);
    assert.match(refused.stderr, /waiting for the lock to be released/);
    assert.match(refused.stderr, /truba: DATALOCKED: .* in use by process \d+ on /);
    const verified = await run(["log", "verify", "--data", data]);
    assert.match(verified.stderr, /warning: .* in use by process \d+ on /);

    const waiting = ServerProcess.start({ data, environment: { TRUBA_WAIT_FOR_DATA: "60" } });
    assert.equal((await first.end("SIGTERM")).code, 0);
    await using second = await waiting;
    assert.equal((await second.end("SIGTERM")).code, 0);
  });

  test("serve uses a directory that contains foreign files, and logs their names", async () => {
    using directory = new TemporaryDirectory();
    writeFileSync(join(directory.path, "letter.txt"), "Dear Ada");
    await using server = await ServerProcess.start({ data: directory.path });
    await server.logs(/"others":\["letter.txt"\].*files that do not belong to Truba/);
  });
});
