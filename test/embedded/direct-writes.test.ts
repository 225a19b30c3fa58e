/** The owner of a shared directory passes its writes to its node without RESP. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { LogThread } from "../../src/base/files/log-thread.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { RequestBuffer } from "../../src/client/resp/request-buffer.ts";
import { RespLink } from "../../src/client/resp/resp-link.ts";
import { open, type OpenOptions, queue, type Truba } from "../../src/index.ts";
import { Gate, refusal } from "../support/checks.ts";
import { upTo } from "../support/numbered.ts";
import { TemporaryDirectory } from "../support/resources.ts";

const openShared = ({ path }: TemporaryDirectory, options?: OpenOptions) =>
  open(path, { shared: true, logger: silentLogger, ...options });

/** Until the gate opens, no write of the log begins. */
function stallDisk(t: TestContext): Gate {
  const gate = new Gate();
  const write = Reflect.get(LogThread.prototype, "write");
  t.mock.method(
    LogThread.prototype,
    "write",
    async function (this: LogThread, ...args: Parameters<LogThread["write"]>) {
      await gate.opened;
      return write.apply(this, args);
    },
  );
  return gate;
}

test("a lone push is not encoded", async (t) => {
  using folder = new TemporaryDirectory();
  await using db = await openShared(folder);
  const encoded = t.mock.method(RequestBuffer.prototype, "begin");
  const pushed = await db.queue("default").push("a");
  assert.deepEqual([pushed.duplicate, encoded.mock.callCount()], [false, 0]);
});

test("a read sees the writes before it and none after it, although no call is awaited", async () => {
  using folder = new TemporaryDirectory();
  await using db = await openShared(folder);
  const [jobs, records] = [db.queue("default"), db.records()];
  for (const round of upTo(20)) {
    const [, first, , , second, , value] = await Promise.all([
      jobs.push(`${round} a`, { key: `${round}` }),
      jobs.count(),
      db.atomic((group) => group.queue("default").push(`${round} b`)),
      jobs.push(`${round} c`, { requestId: `push-${round}` }),
      jobs.count(),
      records.set("key", `${round}`),
      records.get("key"),
      records.set("key", "later"),
    ]);
    assert.deepEqual([first.waiting, second.waiting], [3 * round + 1, 3 * round + 3]);
    assert.equal(value?.text(), `${round}`);
  }
  assert.deepEqual(
    (await jobs.peek({ count: 100 })).map((task) => task.text()),
    upTo(20).flatMap((round) => [`${round} a`, `${round} b`, `${round} c`]),
  );
});

async function outcomes(db: Truba) {
  const calls = [
    () => db.queue("missing").push("a"),
    () => db.queue("full").push("b"),
    () => db.queue("full").push("a", { key: "k" }),
    () => db.queue("full").push("a", { requestId: "with space" }),
    () => db.records().set("key", "value", { ifVersion: 999_999 }),
    () => db.records().set("other", "same", { requestId: "once" }),
    () => db.records().delete("missing"),
  ];
  const seen = [];
  for (const call of calls)
    seen.push(await call().catch((error: Error) => `${error.stack?.split("\n")[0]}`));
  return seen;
}

test("the owner gets the same responses and errors as another client", async () => {
  using folder = new TemporaryDirectory();
  await using owner = await openShared(folder);
  await using other = await openShared(folder);
  const full = owner.queue(queue("full", { maxSize: 1 }));
  await full.create();
  await full.push("a", { key: "k" });
  await owner.records().set("key", "value");
  assert.deepEqual(await outcomes(owner), await outcomes(other));
});

test("a write to a stalled disk times out, and takes effect once", async (t) => {
  using folder = new TemporaryDirectory();
  await using db = await openShared(folder, { timeout: 300 });
  const gate = stallDisk(t);
  const error = await refusal(db.queue("default").push("a"));
  gate.open();
  assert.equal(error.code, "UNKNOWNOUTCOME");
  assert.equal((await db.queue("default").count()).waiting, 1);
});

test("close lets an unawaited write finish", async () => {
  using folder = new TemporaryDirectory();
  const db = await openShared(folder);
  const pushed = db.queue("default").push("a", { key: "k" });
  await db.close();
  assert.equal((await pushed).duplicate, false);
  await using again = await openShared(folder);
  assert.equal((await again.queue("default").count()).waiting, 1);
});

test("a worker's acknowledgement stays a command, so that it leaves with its credit", async (t) => {
  using folder = new TemporaryDirectory();
  await using db = await openShared(folder);
  const passes = t.mock.method(RespLink.prototype, "maybePass");
  const done = new Gate();
  const worker = db.queue("default").work(() => done.open());
  await db.queue("default").push("a");
  await done.opened;
  await worker.stop();
  assert.deepEqual(
    passes.mock.calls.map(({ arguments: [asked] }) => asked?.verb),
    ["queue.push"],
  );
});
