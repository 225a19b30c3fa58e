/** The commands status, set, log dump, log verify and bench, against real nodes. */
import assert from "node:assert/strict";
import { once } from "node:events";
import * as fs from "node:fs";
import { createConnection, createServer } from "node:net";
import type { Socket } from "node:net";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { version } from "../../../src/base/version.ts";
import { connect } from "../../../src/embedded/connect.ts";
import { main } from "../../support/build.ts";
import { eventually } from "../../support/checks.ts";
import { keyOf } from "../../support/numbered.ts";
import { textOf } from "../../support/processes/client.ts";
import { fingerprint, StoppedNode } from "../../support/processes/log-damage.ts";
import { notBuilt, run, runTool, ServerProcess } from "../../support/processes/program.ts";
import { freePort, TemporaryDirectory } from "../../support/resources.ts";
import { unpackSample } from "../../support/stored/sample-folder.ts";

const flags = ["--partitions", "2", "--name", "the-node"];

/** Runs `truba set`, and returns its exit code and combined output. */
async function set(
  node: ServerProcess,
  ...words: string[]
): Promise<{ code: number | null; said: string }> {
  const { code, stdout, stderr } = await run(["set", ...words, "--address", node.address]);
  return { code, said: stdout + stderr };
}

suite("truba status", { skip: notBuilt }, () => {
  const server = new ServerProcess({ flags });
  before(async () => {
    await server.start();
    using client = await server.connect();
    for (let number = 0; number < 7; number++)
      assert.equal(textOf(await client.call("SET", keyOf(number), "value")), "OK");
  });
  after(() => server[Symbol.asyncDispose]());

  test("status prints a short table without warnings for a healthy node", async () => {
    const { code, stdout, stderr } = await run(["status", "--address", server.address]);
    assert.equal(code, 0, stderr);
    const lines = stdout.trimEnd().split("\n");
    const shown = new Map(lines.map((line) => [line.split(" ", 1)[0], line]));
    assert.match(shown.get("Node") ?? "", /the-node of cluster Truba/);
    assert.match(shown.get("Condition") ?? "", /serving/);
    assert.match(shown.get("Role") ?? "", /leader of 2 partitions/);
    assert.match(shown.get("Records") ?? "", /\b7$/);
    assert.match(shown.get("Connections") ?? "", /1 of at most/);
    assert.match(shown.get("Log") ?? "", /MiB on disk, segments: 1 in use/);
    assert.match(shown.get("Memory") ?? "", /MiB resident/);
    assert.equal(
      shown.get("Warning"),
      undefined,
      "one node satisfies the default replication factor",
    );
    assert.ok(lines.length <= 15);
  });

  test("status --json prints one line of JSON", async () => {
    const { code, stdout } = await run(["status", "--json", "--address", server.address]);
    assert.equal(code, 0);
    assert.equal(stdout.trimEnd().split("\n").length, 1);
    const status = JSON.parse(stdout);
    assert.equal(status.info.truba_node, "the-node");
    assert.equal(status.info.truba_records, 7);
    assert.equal(status.heartbeat.replicationFactor, 1);
    assert.equal(status.heartbeat.nodes[0].role, "leader");
    assert.equal(status.partitions.length, 2);
    const numbers = status.partitions.map(({ number }: { number: number }) => number);
    assert.equal(numbers[0] + numbers[1], 7);
    for (const { digest } of status.partitions) assert.match(digest, /^[0-9a-f]{8}$/);
  });

  test("status and queue stats name a failing queue, and queue retry ends its back-off", async () => {
    await using node = await ServerProcess.start({ flags });
    await using db = await connect(node.address);
    const jobs = db.queue("default");
    await jobs.pushMany(["1", "2", "3", "4", "5"]);
    for (let i = 0; i < 5; i++)
      await must(await jobs.pop()).nack({ delay: "1h", reason: "502 \u001b[31m" });
    const printed = async (...words: string[]) =>
      (await run([...words, "--address", node.address])).stdout;
    const status = await printed("status");
    const stats = await printed("queue", "stats", "default", "--health");
    assert.match(status, /^Warning +queue default is failing: 502 .*retry the tasks\.$/m);
    assert.match(status, /^default +0 +- +5 +0 \/ 5 \/ 0 /m);
    assert.match(stats, /^retrying +5$/m);
    assert.ok(!(status + stats).includes("\u001b"));
    assert.equal(
      await printed("queue", "retry", "default"),
      'Retrying 5 tasks in queue "default" now.\n',
    );
    assert.equal((await jobs.count()).waiting, 5);
  });

  test("status counts dead tasks, however long ago they died", async () => {
    await using node = await ServerProcess.start();
    await using db = await connect(node.address);
    await db.queue("default").push("hello");
    await (await db.queue("default").pop())?.nack({ dead: true });
    assert.match((await run(["status", "--address", node.address])).stdout, /^Dead +1 task$/m);
  });

  test("a replication factor from truba set survives a restart and overrides the flag", async () => {
    await using node = await ServerProcess.start({ flags: ["--replication-factor", "1"] });
    assert.deepEqual(await set(node, "replication-factor", "8"), {
      code: 1,
      said: 'truba: replication-factor is "8"; it must be a whole number from 1 to 7\n',
    });
    assert.equal((await set(node, "partitions", "8")).code, 2);
    assert.deepEqual(await set(node, "replication-factor", "2"), {
      code: 0,
      said: "replication-factor is now 2\n",
    });
    await node.end("SIGKILL");
    await node.start();
    const { stdout } = await run(["status", "--address", node.address]);
    assert.match(stdout, /Warning.*cluster size \(1\) is smaller than a replication factor \(2\)!/);
  });

  test("status reports an unreachable address and exits with 3", async () => {
    const port = await freePort();
    const { code, stdout, stderr } = await run(["status", "--address", `127.0.0.1:${port}`]);
    assert.equal(code, 3);
    assert.equal(stdout, "");
    assert.match(
      stderr,
      new RegExp(`^truba: cannot reach a node at 127\\.0\\.0\\.1:${port}: .*ECONNREFUSED`),
    );
  });

  const strangers: readonly { title: string; serve: (socket: Socket) => void; says: RegExp }[] = [
    {
      title: "a web server",
      serve: (socket) => socket.on("data", () => socket.end("HTTP/1.1 400 Bad Request\r\n\r\n")),
      says: /is not valid RESP/,
    },
    {
      title: "a server that hangs up",
      serve: (socket) => socket.on("data", () => socket.end()),
      says: /the connection was closed during the handshake/,
    },
    {
      title: "a server that rejects every command",
      serve: (socket) =>
        socket.on("data", (requests) => {
          const count = requests.toString().split("*").length - 1;
          socket.write("-ERR unknown command\r\n".repeat(count));
        }),
      says: /is not a Truba node/,
    },
    {
      title: "a server that never answers",
      serve: (socket) => socket.resume(),
      says: /no response within 5000 ms/,
    },
  ];
  for (const { title, serve, says } of strangers) {
    test(`status explains why it cannot use ${title}, and exits with 3`, async () => {
      const stranger = createServer((socket) => serve(socket.on("error", () => {})));
      stranger.listen(0, "127.0.0.1");
      await once(stranger, "listening");
      try {
        const address = `127.0.0.1:${portOf(stranger.address())}`;
        const { code, stderr } = await run(["status", "--address", address]);
        assert.equal(code, 3, stderr);
        assert.match(stderr, says);
      } finally {
        stranger.close();
      }
    });
  }

  test("status names the version of a node that is too old, and the remedy", async () => {
    // Version 0.7.0 has every command but TRUBA.WORK.
    const old = createServer((socket) => {
      const node = createConnection(server.port, "127.0.0.1");
      for (const [from, to, word, replacement] of [
        [socket, node, "TRUBA.WORK", "TRUBA.NONE"],
        [node, socket, `truba_version:${version}`, "truba_version:0.7.0"],
      ] as const) {
        from
          .setEncoding("latin1")
          .on("error", () => {})
          .on("close", () => to.destroy());
        from.on("data", (text: string) => to.write(text.replace(word, replacement), "latin1"));
      }
    });
    await once(old.listen(0, "127.0.0.1"), "listening");
    try {
      const { code, stderr } = await run(["status", "-a", `127.0.0.1:${portOf(old.address())}`]);
      assert.equal(code, 1, stderr);
      assert.match(stderr, /runs Truba 0\.7\.0, but this command needs 0\.8\.0 or newer; upgrade/);
    } finally {
      old.close();
    }
  });

  test("status rejects a malformed address with exit code 2", async () => {
    const { code, stderr } = await run(["status", "--address", "nowhere"]);
    assert.equal(code, 2);
    assert.match(stderr, /--address is "nowhere"; it must be HOST:PORT/);
  });

  test("status reports a workflow whose due runs have no worker", async () => {
    using client = await server.connect();
    await client.call("WORKFLOW.START", "order", "CREATE");
    const { stdout } = await run(["status", "--address", server.address]);
    assert.match(stdout, /^Runs +workflow order: 1 not taken, the oldest for \d+ s$/m);
  });
});

suite("truba bench", { skip: notBuilt }, () => {
  test("bench measures SET, GET and a mix, and prints a table or JSON", async () => {
    await using server = await ServerProcess.start({ flags });
    const small = ["-n", "2000", "-c", "8", "-P", "4", "-k", "100", "--address", server.address];
    const table = await run(["bench", ...small, "-t", "set,get,mixed"]);
    assert.equal(table.code, 0, table.stderr);
    const lines = table.stdout.trimEnd().split("\n");
    assert.match(lines[0] ?? "", /p50 ms +p99 ms +p99\.9 ms +max ms/);
    assert.deepEqual(
      lines.slice(1).map((line) => line.split(" ", 1)[0]),
      ["set", "get", "mixed"],
    );

    const { code, stdout } = await run(["bench", ...small, "--json"]);
    assert.equal(code, 0);
    const { results } = JSON.parse(stdout);
    assert.equal(results.length, 2);
    for (const result of results) {
      assert.equal(result.requests, 2_000);
      assert.deepEqual(result.errors, {});
      assert.ok(result.p50Ms > 0);
      assert.ok(result.p50Ms <= result.p99Ms);
      assert.ok(result.p999Ms <= result.maxMs);
    }
    using client = await server.connect();
    assert.equal(await client.call("DBSIZE"), 100);
  });

  test("bench reports all invalid options together, and exits with 2", async () => {
    const wrong = ["-c", "0", "-P", "many", "-n", "-5", "-s", "99999999", "-t", "set,fly"];
    const { code, stderr } = await run(["bench", ...wrong]);
    assert.equal(code, 2, stderr);
    assert.match(stderr, /--connections is "0"; it must be a whole number from 1 to /);
    assert.match(stderr, /--pipeline is "many"/);
    assert.match(stderr, /--value-bytes is "99999999"/);
    assert.match(stderr, /unknown test "fly" in --test; use one or more of set, get, mixed/);
  });

  test("bench exits with 1 when the node dies, and with 3 when it is unreachable", async () => {
    await using server = await ServerProcess.start({ flags });
    const load = run(["bench", "-n", "100000000", "--address", server.address]);
    using client = await server.connect();
    await eventually(async () => (await client.call("DBSIZE")) !== 0);
    await server.end("SIGKILL");
    const gone = await load;
    assert.equal(gone.code, 1);
    assert.match(gone.stderr, new RegExp(`truba: ${server.address}: .*closed`));
    const none = await run(["bench", "--address", server.address]);
    assert.equal(none.code, 3);
    assert.match(none.stderr, /ECONNREFUSED/);
  });
});

suite("truba log", { skip: notBuilt }, () => {
  const directory = new TemporaryDirectory();
  const data = join(directory.path, "data");
  before(async () => {
    await using server = await ServerProcess.start({ data, flags });
    using client = await server.connect();
    for (let number = 0; number < 20; number++)
      await client.call("SET", keyOf(number), "value", "REQUEST", `request-${number}`);
    await client.call("DEL", keyOf(3));
    for (const words of [
      ["MULTI"],
      ["SET", `{t}${keyOf(1)}`, "a"],
      ["GET", `{t}${keyOf(2)}`],
      ["EXEC"],
    ])
      await client.call(...words);
    const running = await run(["log", "verify", "--data", data]);
    assert.match(running.stderr, /warning: data directory ".*data" is in use by process \d+/);
    await server.end("SIGTERM");
  });
  after(() => directory[Symbol.dispose]());

  test("log dump prints segments, batches, records and operations, and changes no file", async () => {
    const unchanged = fingerprint(data);
    const { code, stdout, stderr } = await run(["log", "dump", "--data", data]);
    assert.equal(code, 0, stderr);
    assert.equal(stderr, "");
    assert.match(stdout, /^0000000000000001\.wal {2}segment 1, 16777216 bytes/);
    // Batch 2 holds the terms and votes of all groups, and batch 3 the first entry of each term.
    // The partitions' first proposals may share a flush, but an awaited operation gets its own.
    assert.match(stdout, /\n {2}batch 2 at \d+: \d+ bytes, 2 records\n {4}hard state/);
    assert.match(stdout, /\n {2}batch 3 at \d+: \d+ bytes, 2 records\n {4}entry: .* 0 bytes at/);
    assert.match(
      stdout,
      /\n {2}batch \d+ at \d+: \d+ bytes, 1 record\n {4}entry: .*\n {6}writer .* 1 operation\n {8}recordSet /,
    );
    assert.match(stdout, /\n {4}hard state: group 1, index \d+, term 1, 8 bytes at \d+\n/);
    assert.match(stdout, /writer \d+, sequence 2, 20\d\d-\S+Z, seed \d+, 1 operation\n/);
    for (let number = 0; number < 20; number++)
      assert.ok(stdout.includes(`recordSet ${keyOf(number)} (request request-${number})\n`));
    assert.ok(stdout.includes(`recordDelete ${keyOf(3)}\n`));
    assert.ok(stdout.includes(`group [recordSet {t}${keyOf(1)}, recordGet {t}${keyOf(2)}]\n`));
    assert.match(
      stdout,
      /\nend {2}.*end of the log: after batch \d+ \(docs\/inside\/wal-format\.md, row 2\)\n$/,
    );
    assert.equal(fingerprint(data), unchanged);
  });

  test("log dump --json prints one object per line", async () => {
    const { stdout } = await run(["log", "dump", "--json", "--data", data]);
    const lines: { type: string; operations?: { key?: string; requestId?: string }[] }[] = stdout
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line));
    assert.equal(lines[0]?.type, "segment");
    assert.equal(lines.at(-1)?.type, "finding");
    const operations = lines.flatMap((line) => line.operations ?? []);
    assert.ok(
      operations.some(({ key, requestId }) => key === keyOf(5) && requestId === "request-5"),
    );
  });

  test(
    "log dump exits quietly when the reader closes the pipe",
    { skip: process.platform === "win32" },
    async () => {
      const command = `"${process.execPath}" "${main}" log dump --data "${data}" | head -n 1`;
      const { stdout, stderr } = await runTool("sh", ["-c", command]);
      assert.equal(stdout.split("\n").length, 2);
      assert.equal(stderr, "");
    },
  );

  test("log verify finds no damage in an intact directory, and reports how much it checked", async () => {
    const unchanged = fingerprint(data);
    const { code, stdout } = await run(["log", "verify", "--data", data]);
    assert.equal(code, 0, stdout);
    assert.match(stdout, /Log +1 segment, \d+ batches, \d+ records/);
    assert.match(stdout, /No damage found\.\n$/);
    assert.equal(fingerprint(data), unchanged);
  });

  test("log verify reports all damage in the log and the partitions, and what is lost", async () => {
    using place = new TemporaryDirectory();
    const copy = join(place.path, "data");
    fs.cpSync(data, copy, { recursive: true });
    await using server = await ServerProcess.start({ data: copy, flags });
    using client = await server.connect();
    assert.equal(textOf(await client.call("SAVE")), "OK");
    await server.end("SIGTERM");
    const node = new StoppedNode(copy);
    node.flipLog(node.middle, must(node.middle.records[0]).offset + 70);
    const [first = "", second = ""] = node.checkpoints(/\.run$/);
    node.flip(first, 40);
    fs.unlinkSync(second);
    const { code, stdout } = await run(["log", "verify", "--json", "--data", copy]);
    assert.equal(code, 1);
    const { damage } = JSON.parse(stdout);
    const texts = damage.map(({ text }: { text: string }) => text).sort();
    assert.equal(texts.length, 3, stdout);
    assert.match(texts.join("\n"), /row 7\)/);
    assert.ok(texts.some((text: string) => text.startsWith(`${first}: block 0 at offset 32`)));
    assert.ok(
      texts.some((text: string) =>
        text.startsWith(`${second}: the run file is listed in the manifest but missing`),
      ),
    );
    for (const { lost } of damage) assert.match(lost, /rows: records|the rest of the log/);
    const people = await run(["log", "verify", "--data", copy]);
    assert.equal(people.stdout.match(/^DAMAGED: /gm)?.length, 3);
  });

  test("log verify exits with 1 for a missing or empty data directory", async () => {
    using place = new TemporaryDirectory();
    for (const [path, says] of [
      [join(place.path, "none"), /data directory .* does not exist/],
      [place.path, /is not a Truba data directory/],
    ] as const) {
      const { code, stderr } = await run(["log", "verify", "--data", path]);
      assert.equal(code, 1);
      assert.match(stderr, says);
    }
  });
});

function portOf(address: ReturnType<ReturnType<typeof createServer>["address"]>): number {
  assert.ok(typeof address === "object" && address !== null);
  return address.port;
}

suite("the shell on a directory of the previous release", { skip: notBuilt }, () => {
  test("only upgrade finish raises its level, and no other command begins the day", async () => {
    using directory = new TemporaryDirectory();
    unpackSample("0.8.0", directory.path);
    const truba = async (...words: string[]) =>
      (await run([...words, "-d", directory.path])).stdout;
    await truba("queue", "list");
    assert.match(await truba("status"), /level 6 begins by itself a day after an application/);
    assert.match(await truba("upgrade", "finish"), /at feature level 6/);
    assert.match(await truba("status"), /Feature level +6/);
  });
});
