/** The archive with real processes: scripts, takeovers, the shell and `truba serve`. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { ArchivePlace } from "../../support/archive-place.ts";
import { builtLibrary } from "../../support/build.ts";
import { eventually, refusal } from "../../support/checks.ts";
import { textOf } from "../../support/processes/client.ts";
import { Program } from "../../support/processes/library-program.ts";
import { begin, notBuilt, run, runServe, ServerProcess } from "../../support/processes/program.ts";
import { S3Server, noRclone, s3Keys } from "../../support/processes/s3-server.ts";
import { freePort } from "../../support/resources.ts";
import { byRound } from "../../support/round.ts";

class Place extends ArchivePlace {
  script(options: object, text: string): Program {
    const opening = `import { open } from ${JSON.stringify(builtLibrary)};
      const db = await open("data", ${JSON.stringify({ partitions: 1, archive: "archive", ...options })});`;
    return new Program(["--input-type=module", "--eval", opening + text], this.path);
  }

  async shell(words: string): Promise<{ stdout: string; stderr: string }> {
    const { code, stdout, stderr } = await run(words.split(" "), { directory: this.path });
    assert.equal(code, 0, stderr);
    return { stdout, stderr };
  }

  serve(...flags: string[]): Promise<ServerProcess> {
    const settings = "archive: archive\narchive-every: 1m\npartitions: 1\n";
    return ServerProcess.start({ directory: this.path, settings, flags });
  }
}

const push = `await db.queue("default").push("one");`;
const pushWords = ["QUEUE.PUSH", "default", "one"];

/** Follows the advice of a refused start, and returns the recovered database. */
async function recovered(place: Place) {
  const { message } = await refusal(place.open());
  const plan = await place.shell(must(/truba (recover .*)$/.exec(message)?.[1], message));
  assert.doesNotMatch(plan.stdout, /lost a value/);
  const done = await place.shell(must(/truba (recover .*-loss)$/m.exec(plan.stdout)?.[1]));
  assert.match(done.stdout, /start it once with --archive-claim/);
  return place.open({ archive: { url: place.url, claim: true } }, "data-recovered");
}

suite("programs with an archive", { skip: notBuilt }, () => {
  for (const shared of byRound({ short: [true], long: [false, true] }))
    test(`a script with shared: ${shared} exits without close, whether the store is up or down`, async () => {
      using place = new Place();
      const outputOf = async (text: string): Promise<string> => {
        const script = place.script({ shared }, text);
        assert.equal((await script.killAfter(60_000)).code, 0, script.text);
        return script.text;
      };
      assert.equal(await outputOf(push), "");
      assert.equal(await place.archivedTasks(), 1);
      place.setStore("down");
      const wait = `await db.archived({ timeout: 500 }).catch(({ code }) => console.log(code));`;
      assert.match(await outputOf(push + wait), /NOTARCHIVED/);
      place.setStore("up");
      assert.equal(await outputOf(push), "");
      assert.equal(await place.archivedTasks(), 3);
    });

  test("a script that ends without close waits through a brief outage", async () => {
    using place = new Place();
    await (await place.open()).close();
    place.setStore("down");
    await using script = place.script({}, push);
    assert.ok(await script.says(/wait in the log/), script.text);
    place.setStore("up");
    assert.equal((await script.ended).code, 0);
    assert.equal(await place.archivedTasks(), 1);
  });

  test("a script that calls process.exit says so if its writes are not archived", async () => {
    using place = new Place();
    for (const [wait, expected] of [
      ["await db.archived();", /^$/],
      ["", /the writes since \S+ are not archived.*db\.close\(\)/s],
    ] as const) {
      await using script = place.script({}, `${push}${wait}process.exit(0);`);
      assert.equal((await script.ended).code, 0);
      assert.match(script.text, expected);
    }
  });

  for (const store of ["a directory", "rclone"])
    test(
      `writes reach ${store} while Node's thread pool is blocked`,
      { skip: store === "rclone" && noRclone },
      async () => {
        using place = new Place();
        await using s3 = store === "rclone" ? await S3Server.start(store) : undefined;
        const credentialsFile = join(place.path, "keys");
        const { accessKeyId, secretAccessKey } = s3Keys.writer;
        fs.writeFileSync(
          credentialsFile,
          `[default]\naws_access_key_id=${accessKeyId}\naws_secret_access_key=${secretAccessKey}`,
        );
        const archive = s3 && {
          url: await s3.bucket(),
          endpoint: s3.endpoint,
          credentialsFile,
          singleWriter: true,
        };
        execFileSync("mkfifo", [join(place.path, "pipe")]);
        // A minute later, the node reads its keys again, and checks that its base still exists.
        const text = `await db.archived();
          const { open: openFile } = await import("node:fs");
          for (let count = 0; count < 64; count++) openFile("pipe", () => {});
          const now = Date.now;
          Date.now = () => now() + 70_000;
          ${push} await db.archived({ timeout: "20s" }); console.log("archived");`;
        await using script = place.script(archive ? { archive } : {}, text);
        assert.ok(await script.says(/^archived/m), script.text);
        await script.end("SIGKILL");
      },
    );

  test("a copy of the files needs a claim, and a renamed directory does not", async () => {
    using place = new Place();
    await (await place.open()).close();
    fs.renameSync(place.data, join(place.path, "renamed"));
    execFileSync("cp", ["-a", "renamed", "data"], { cwd: place.path });
    const wait = `await db.archived().catch(({ message }) => console.log(message));`;
    await using copy = place.script({}, push + wait);
    assert.equal((await copy.ended).code, 0);
    assert.equal(copy.said(/(data is a copy of the directory)/g).length, 2, copy.text);
    await using original = await place.open({}, "renamed");
    await original.archived();
    await original.close();
    assert.equal(await place.archivedTasks(), 0);
    await (await place.open({ archive: { url: place.url, claim: true } })).close();
    assert.equal(await place.archivedTasks(), 1);
  });

  test("a script that closes during archived() sees its rejection before it exits", async () => {
    using place = new Place();
    await using _ = await place.open({ shared: true });
    place.setStore("down");
    const text = `${push} setTimeout(() => db.close(), 300);
      await db.archived().catch(({ code }) => console.log(code));`;
    await using script = place.script({ shared: "client", archive: false }, text);
    assert.deepEqual([(await script.ended).code, script.text], [0, "CLOSED\n"]);
  });

  test("the next owner resumes after kill -9, in the archive that its relative path meant", async () => {
    using place = new Place();
    const options = { shared: true, archive: { url: "archive", every: "1m" } };
    const staying = `${push} process.chdir("data"); console.log("ready"); setInterval(() => {}, 1e6);`;
    await using owner = place.script(options, staying);
    assert.ok(await owner.says(/ready/), owner.text);
    await using next = place.script(options, staying);
    assert.ok(await next.says(/ready/), next.text);
    await using client = await place.open({ shared: "client" });
    await owner.end("SIGKILL");
    await client.archived();
    assert.equal(await place.archivedTasks(), 2);
    assert.equal(next.text, "ready\n");
  });

  test("the shell keeps its writes for the archive, and hands over to a process that has it", async () => {
    using place = new Place();
    await (await place.open()).close();
    assert.equal((await place.shell("queue push default one --data data")).stderr, "");
    await using repl = begin(["repl", "--data", place.data]);
    await eventually(() => fs.existsSync(join(place.data, "truba.sock")));
    await using db = await place.open({ shared: true });
    await db.archived();
    assert.equal(await place.archivedTasks(), 1);
    assert.deepEqual([place.warnings, repl.stderr], [[], ""]);
  });

  test("the tools accept the directory", async () => {
    using place = new Place();
    await (await place.open()).close();
    for (const command of ["verify", "backup saved.backup", "recover --to recovered"]) {
      const { stdout, stderr } = await place.shell(`${command} --data data`);
      assert.doesNotMatch(stdout + stderr, /archive\.state/);
    }
  });

  test("the advice for a lost log brings the archived writes back", async () => {
    using place = new Place();
    await using db = await place.open();
    await db.queue("default").push("one");
    await db.close();
    fs.rmSync(join(place.data, "wal"), { recursive: true });
    await using again = await recovered(place);
    await again.queue("default").push("two");
    await again.archived();
    assert.equal(await place.archivedTasks(), 2);
  });

  test("the advice for a lost value file also keeps the writes that the archive lacks", async () => {
    using place = new Place();
    const [wal, large] = [join(place.data, "wal"), "v".repeat(1_000_000)];
    const valueFile = () => fs.readdirSync(wal).find((name) => /\.(val|pack)$/.test(name));
    await using db = await place.open();
    const count = 20;
    for (let pushed = 0; pushed < count; pushed++) await db.queue("default").push(large);
    await db.archived();
    // A backup writes the checkpoint that turns the first segment into a value file.
    for await (const _ of db.backup());
    await eventually(() => valueFile() !== undefined);
    await db.close();
    await using unarchived = await place.open({ archive: false });
    await unarchived.queue("default").push("late");
    await unarchived.close();
    fs.rmSync(join(wal, must(valueFile())));
    await using again = await recovered(place);
    const texts = [];
    for (let task; (task = await again.queue("default").pop());) texts.push(task.text());
    assert.deepEqual(texts, [...Array(count).fill(large), "late"]);
  });

  test("recover offers to go on without an archive that cannot be read", async () => {
    using place = new Place();
    await (await place.open()).close();
    for (const name of fs.readdirSync(join(place.url, "parts")))
      fs.writeFileSync(join(place.url, "parts", name), "damaged");
    const advised = "recover --data data --to new --without-archive";
    for (const more of ["", " --with archive"]) {
      const words = `recover --data data --to new${more}`.split(" ");
      const { code, stderr } = await run(words, { directory: place.path });
      assert.equal(code, 1);
      assert.match(
        stderr,
        new RegExp(`cannot use the archive .*without it:\n  truba ${advised}\n`),
      );
    }
    assert.match((await place.shell(advised)).stdout, /--without-archive --accept-data-loss/);
  });

  test("recover does not add the original's archive to a copy that has served", async () => {
    using place = new Place();
    await (await place.open()).close();
    fs.cpSync(place.data, join(place.path, "trial"), { recursive: true });
    await (await place.open({ archive: false }, "trial")).close();
    place.setStore("down");
    assert.match((await place.shell("recover --data trial --to new")).stdout, /dry run/);
  });
});

suite("truba serve with an archive", { skip: notBuilt }, () => {
  test("TRUBA.ARCHIVED covers pipelined writes, and a stop sends the rest or reports it", async () => {
    using place = new Place();
    await using server = await place.serve();
    using client = await server.connect();
    const [, archived] = client.pipeline([pushWords, ["TRUBA.ARCHIVED"]]);
    assert.equal(textOf(await must(archived)), "OK");
    assert.equal(await place.archivedTasks(), 1);
    assert.match(textOf(await client.call("TRUBA.ARCHIVED", "5")), /^-ERR syntax/);
    await client.call(...pushWords);
    assert.equal((await server.end("SIGTERM")).code, 0);
    assert.equal(await place.archivedTasks(), 2);
    place.setStore("down");
    await server.start();
    using second = await server.connect();
    await second.call(...pushWords);
    assert.match(textOf(await second.call("TRUBA.ARCHIVED", "WAIT", "0")), /^-NOTARCHIVED/);
    const { code, stderr } = await server.end("SIGTERM");
    assert.equal(code, 0);
    assert.match(stderr, /the writes since \S+ are not archived/);
  });

  test("with restore, a stop that leaves writes out of the archive exits with 1", async () => {
    using place = new Place();
    await using server = await place.serve("--archive-restore", "--shutdown-seconds", "3");
    place.setStore("down");
    using client = await server.connect();
    await client.call(...pushWords);
    const { code, stderr } = await server.end("SIGTERM");
    assert.equal(code, 1);
    assert.match(stderr, /^truba: NOTARCHIVED: the writes since \S+ are not archived/m);
  });

  test("a store that never answers does not make the stop time out", async () => {
    using place = new Place();
    await (await place.open({ archive: false })).close();
    await using silent = createServer((socket) => socket.on("error", () => {}).resume());
    const port = await freePort();
    await once(silent.listen(port, "127.0.0.1"), "listening");
    await using server = await ServerProcess.start({
      directory: place.path,
      environment: { AWS_ACCESS_KEY_ID: "made-up", AWS_SECRET_ACCESS_KEY: "made-up" },
      settings: `archive: s3://bucket\narchive-endpoint: http://127.0.0.1:${port}\nshutdown-seconds: 4`,
    });
    using client = await server.connect();
    await client.call(...pushWords);
    const { code, stderr } = await server.end("SIGTERM");
    assert.equal(code, 0, stderr);
    assert.match(stderr, /the writes since \S+ are not archived/);
  });

  test("a node that waits for the archive is live but not ready, and stops or goes on", async () => {
    using place = new Place();
    await using old = await place.open({}, "old");
    await old.queue("default").push("one");
    const http = `127.0.0.1:${await freePort()}`;
    const statusOf = async (path: string) => (await fetch(`http://${http}/health/${path}`)).status;
    const words = `serve --archive archive --archive-restore --wait-for-data 10m --listen 127.0.0.1:0 --http ${http}`;
    for (const goesOn of [false, true]) {
      await using node = begin(words.split(" "), { directory: place.path });
      await eventually(
        () => node.stderr.includes("serves no requests until"),
        () => node.stderr,
      );
      assert.deepEqual(
        [await statusOf("live"), await statusOf("ready"), node.stdout],
        [200, 503, ""],
      );
      if (goesOn) {
        await old.close();
        await eventually(
          () => node.stdout.includes("ready on"),
          () => node.stderr,
        );
        assert.equal(await statusOf("ready"), 200);
      }
      assert.equal((await node.end("SIGTERM")).code, 0);
    }
    assert.equal(await place.archivedTasks(), 1);
  });

  test("a node whose archive is claimed exits, and does not start again", async () => {
    using place = new Place();
    await using server = await place.serve("--archive-every", "10ms");
    const archive = { url: place.url, restore: true, claim: true };
    await (await place.open({ archive }, "new")).close();
    using client = await server.connect();
    await client.call(...pushWords);
    const { code, stderr } = await server.ended;
    assert.equal(code, 70);
    assert.match(stderr, /^truba: emergency stop: another node has claimed .* The writes since/m);
    place.setStore("down");
    assert.equal((await runServe({ data: place.data, directory: place.path })).code, 2);
  });
});
