/**
 * Values on disk through the library and the ports. `npm run test:release` also runs all their
 * ordinary suites that way: see test/support/values-on-disk.ts.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import type { FileSystem } from "../../src/base/files/file-system.ts";
import { MemoryFileSystem } from "../../src/base/files/memory-file-system.ts";
import { type WorkflowFunction, session, workflow } from "../../src/index.ts";
import { Gate, pluck, until } from "../support/checks.ts";
import { TestNode } from "../client/test-node.ts";
import { type Way, clientOf, ways } from "../client/ways.ts";
import { TestServer, request } from "../server/test-server.ts";
import { keyOf } from "../support/numbered.ts";

const values = { minBytes: 512, cacheBytes: 0 };
const damaged = { code: "DATADAMAGED" };
const large = (text: string): string => text.padEnd(600, ".");
const bulk = (text: string): string => `$600\r\n${large(text)}\r\n`;

/** Changes the first occurrence of a text in the first segment. */
function damage(files: FileSystem, directory: string, text: string): void {
  const file = files.openSync(`${directory}/wal/0000000000000001.wal`, "write");
  const bytes = Buffer.alloc(1_000_000);
  file.readSync(bytes, 0);
  file.writeSync(Buffer.from("?"), bytes.indexOf(large(text)));
  file.closeSync();
}

async function open(way: Way) {
  const files = new MemoryFileSystem();
  const node = await TestNode.start({ files, values, sessions: [session("job")] });
  const db = await clientOf(node, way);
  return {
    node,
    db,
    files,
    damage: (text: string) => damage(files, "memory", text),
    [Symbol.asyncDispose]: () => db.close().then(() => node.stop()),
  };
}

for (const way of ways)
  suite(`P7: damaged values ${way}`, () => {
    test("a worker gets the sound tasks, and the damaged one is listed as dead", async () => {
      await using world = await open(way);
      const tasks = world.db.queue("q");
      await tasks.create();
      for (const text of ["one", "two", "three"]) await tasks.push(large(text));
      world.damage("two");
      const handled: string[] = [];
      tasks.work({ concurrency: 1 }, (task) => void handled.push(task.text()));
      await until(async () => handled.length === 2 && (await tasks.count()).dead === 1);
      assert.deepEqual(handled, [large("one"), large("three")]);
      const dead = must((await tasks.peek({ state: "dead" }))[0]);
      assert.match(must(dead.damaged), /a value of task \d+ is damaged/);
      assert.throws(() => dead.value, damaged);
      assert.throws(() => dead.text(), damaged);
    });

    test("a caller that waits for a task gets the damage, and not an empty result", async () => {
      await using world = await open(way);
      const { requests } = world.node.node;
      const context = { owner: requests.openOwner() };
      await requests.call(
        "queue.create",
        { queue: "q", keepMs: 3_600_000, keepValues: true },
        context,
      );
      const tasks = world.db.queue("q");
      await tasks.push(large("one"));
      const { task, lease } = must(
        (await requests.call("queue.pop", { queue: "q" }, context)).tasks[0],
      );
      await requests.call("queue.progress", { queue: "q", task, lease, progress: "1" }, context);
      const waiting = new Gate();
      const refused = assert.rejects(
        tasks.result(task, { onProgress: () => waiting.open() }),
        damaged,
      );
      await waiting.opened;
      world.damage("one");
      await requests.call(
        "queue.ack",
        { queue: "q", leases: [{ task, lease }], result: Buffer.from("done") },
        context,
      );
      await refused;
    });

    test("a take gets the sound session, and the damaged one is listed as dead", async () => {
      await using world = await open(way);
      const { requests } = world.node.node;
      const context = { owner: requests.openOwner() };
      for (const text of ["one", "two"])
        await requests.call(
          "session.new",
          { kind: "job", tag: "t", data: Buffer.from(large(text)), afterMs: 0 },
          context,
        );
      world.damage("one");
      const { sessions } = await requests.call(
        "session.take",
        { kinds: ["job"], waitMs: 60_000 },
        context,
      );
      assert.equal(sessions[0]?.records.join(), large("two"));
      const jobs = world.db.sessions(session("job"));
      const [first, second] = await jobs.list({ steps: true });
      assert.deepEqual([first?.state, second?.records.length], ["dead", 1]);
      assert.match(must(first?.lastError), /is damaged/);
      assert.throws(() => first?.records, damaged);
      await assert.rejects(jobs.get(must(first).session), damaged);
      // The library of 0.5.0 would show absent records as an empty list.
      const listed = await requests.call("session.list", { steps: true }, context);
      assert.equal(listed.sessions[0]?.records, null);
    });

    test("a run with a damaged step fails, and another goes back over its values on disk", async () => {
      await using world = await open(way);
      const runs = world.db.workflows(workflow("w"));
      const code: WorkflowFunction = async (ctx, input) => {
        const result = await ctx.step("first", () => large(`result of ${input as string}`));
        const signal = await ctx.waitFor("go");
        await ctx.waitFor("end");
        return [result, signal];
      };
      const work = () => runs.work({ onError() {} }, code);
      const worker = work();
      for (const id of ["bad", "good"]) {
        await runs.start(id, { id });
        await runs.signal(id, "go", large("signal"));
        await until(
          async () =>
            (await runs.get(id))?.steps?.length === 3 && (await runs.get(id))?.state === "waiting",
        );
      }
      await worker.stop();
      assert.equal((await runs.get("good"))?.steps?.[0]?.result, large("result of good"));
      world.damage("result of bad");
      assert.deepEqual(pluck(await runs.check(code), "id"), ["bad"]);
      await runs.retry("good", { from: "go" });
      work();
      for (const id of ["bad", "good"]) await runs.signal(id, "end");
      assert.deepEqual(await runs.result("good"), [large("result of good"), large("signal")]);
      await assert.rejects(runs.result("bad"), /is damaged/);
      await assert.rejects(runs.get("bad"), damaged);
    });
  });

test("P7: a run with an unreadable step waits, and continues without repeating it", async () => {
  await using world = await open(must(ways[0]));
  const runs = world.db.workflows(workflow("w"));
  let steps = 0;
  const code: WorkflowFunction = async (ctx) => [
    await ctx.step("first", () => large(`step ${++steps}`)),
    await ctx.waitFor("go"),
  ];
  const isWaiting = async () => (await runs.list())[0]?.state === "waiting";
  const worker = runs.work(code);
  await runs.start(null, { id: "run" });
  await until(isWaiting);
  await worker.stop();
  const path = "memory/wal/0000000000000001.wal";
  world.files.renameSync(path, `${path}.away`);
  await runs.signal("run", "go", 1);
  runs.work(code);
  await until(async () => world.node.node.values.status.unreadable === 1 && (await isWaiting()));
  world.files.renameSync(`${path}.away`, path);
  assert.deepEqual(await runs.result("run"), [large("step 1"), 1]);
});

suite("values on disk over the client port", () => {
  test("a pipeline keeps its order, and no read sees a later write", async () => {
    await using server = await TestServer.start({ values, partitions: 1 });
    const wire = server.connect();
    await wire.call("SET", "a", large("old"));
    const pipeline = [
      ["GETSET", "a", large("new")],
      ["GET", "b"],
      ["SET", "b", "1"],
      ["GET", "a"],
      ["PING"],
      ["SET", "a", large("last")],
      ["MGET", "a", "b"],
      ["DEL", "a"],
      ["GET", "a"],
    ];
    assert.equal(
      await wire.ask(pipeline.map((words) => request(...words)).join("")),
      `${bulk("old")}$-1\r\n+OK\r\n${bulk("new")}+PONG\r\n+OK\r\n*2\r\n${bulk("last")}$1\r\n1\r\n:1\r\n$-1\r\n`,
    );
  });

  test("pipelined reads that wait for their turn share the reads of the disk", async () => {
    await using server = await TestServer.start({ values, partitions: 1 });
    const keys = Array.from({ length: 32 }, (_, number) => keyOf(number));
    const wire = server.connect();
    for (const key of keys) await wire.call("SET", key, large(key));
    const { files } = server;
    const openFile = files.openSync.bind(files);
    let reads = 0;
    files.openSync = (path, mode) => {
      if (path.endsWith(".wal")) reads++;
      return openFile(path, mode);
    };
    // In a cluster every read waits for its turn. Here a write before them has that effect.
    const gets = keys.map((key) => request("GET", key)).join("");
    const replies = await wire.ask(request("SET", "first", "1") + gets);
    assert.equal(replies, `+OK\r\n${keys.map(bulk).join("")}`);
    const lines = keys.map((key) => `GET ${key}\n`).join("");
    const answers = await server.connect().ask(`SET ${keyOf(99)} 1\n${lines}`);
    assert.ok(answers.endsWith(keys.map((key) => `${large(key)}\n`).join("")));
    assert.equal(reads, 2);
  });

  test("P7: reads and the status name the cause of an unreadable record", async () => {
    await using server = await TestServer.start({ values, partitions: 1 });
    const wire = server.connect();
    await wire.call("SET", "a", large("value"));
    server.files.renameSync("/data/wal/0000000000000001.wal", "/data/away");
    assert.match(await wire.call("GET", "a"), /^-NOQUORUM .*"a".*ENOENT/);
    assert.match(await wire.call("TRUBA.STATUS"), /unreadable values on disk: 1 \(.*ENOENT/);
    assert.match(await wire.call("INFO"), /truba_values_unreadable:1/);
    const group = request("MULTI") + request("GET", "a") + request("EXEC");
    assert.match(await wire.ask(group), /-NOQUORUM .*"a".*ENOENT/);
  });

  test("P7: a damaged record fails only its own command in a pipeline, and still exists", async () => {
    await using server = await TestServer.start({ values, partitions: 1 });
    const wire = server.connect();
    for (const number of [1, 2, 3]) await wire.call("SET", keyOf(number), large(`value ${number}`));
    await wire.call("SET", "filler", "x".repeat(8_192));
    damage(server.files, "/data", "value 2");
    const replies = await wire.ask(
      [1, 3, 2, 1].map((number) => request("GET", keyOf(number))).join("") +
        request("EXISTS", keyOf(2)),
    );
    assert.equal(
      replies.replace(/-DATADAMAGED .*\r\n/, "!"),
      `${bulk("value 1")}${bulk("value 3")}!${bulk("value 1")}:1\r\n`,
    );
    assert.equal(await wire.call("TTL", keyOf(2)), ":-1\r\n");
    const lines = await server.connect().ask(`GET ${keyOf(2)}\nGET ${keyOf(3)}\n`);
    assert.match(lines, /^Error: a value of record .* is damaged.*\nvalue 3\.+\n$/);
  });
});
