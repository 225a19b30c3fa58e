/**
 * Several handles on one directory. test/processes/directory/shared.test.ts has them in several
 * processes.
 */
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { createConnection } from "node:net";
import { join } from "node:path";
import { suite, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { maxLevel, minLevel } from "../../src/base/feature-level.ts";
import { limits } from "../../src/base/limits.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SharedListener } from "../../src/base/ownership/shared-listener.ts";
import { connect, type EmbeddedTruba, open, type OpenOptions, session } from "../../src/index.ts";
import { Node } from "../../src/node/node.ts";
import { Gate, eventually, pluck, refusal, until } from "../support/checks.ts";
import { noTasks } from "../client/ways.ts";
import { freePort, TemporaryDirectory } from "../support/resources.ts";
import { unpackSample } from "../support/stored/sample-folder.ts";

class Folder extends TemporaryDirectory {
  readonly warnings: string[] = [];

  open(options: OpenOptions = {}): Promise<EmbeddedTruba> {
    const warn = (_: object, text: string): void => void this.warnings.push(text);
    return open(this.path, { shared: true, logger: { ...silentLogger, warn }, ...options });
  }
}

async function levelOf(db: EmbeddedTruba): Promise<number> {
  return Number(/^truba_feature_level (\d+)/m.exec(await db.metrics())?.[1]);
}

function storedFolder(release: string): Folder {
  const folder = new Folder();
  unpackSample(release, folder.path);
  return folder;
}

/** Sends HELLO and then the commands, as the handshake of an earlier release does. */
function greet({ path }: Folder, ...commands: string[]) {
  const socket = createConnection(join(path, "truba.sock"));
  let replies = "";
  socket.on("data", (bytes) => (replies += String(bytes)));
  for (const words of ["HELLO 3", ...commands].map((command) => command.split(" ")))
    socket.write(
      `*${words.length}\r\n${words.map((each) => `$${each.length}\r\n${each}\r\n`).join("")}`,
    );
  return { socket, replies: () => replies };
}

suite("a shared directory", () => {
  for (const [kind, name] of [
    ["short", "new/data"],
    ["long", "long-name-".repeat(20)],
  ] as const)
    test(`handles that open a ${kind} path together share it, and take over in turn`, async () => {
      using place = new TemporaryDirectory();
      const data = join(place.path, name);
      const handles = await Promise.all([1, 2, 3].map(() => open(data, { shared: true })));
      for (const [count, db] of handles.entries()) {
        assert.equal((await db.queue("default").count()).waiting, count);
        assert.equal(fs.statSync(join(data, "truba.sock")).mode & 0o777, 0o600);
        assert.equal(await levelOf(db), maxLevel);
        await db.queue("default").push("one");
        await db.close();
        assert.equal((await refusal(db.metrics())).code, "CLOSED");
      }
      assert.doesNotMatch(fs.readdirSync(data).join(), /sock/);
    });

  test("a client waits for an owner, and never takes the lock", async () => {
    using folder = new Folder();
    const alone = await refusal(folder.open({ shared: "client", timeout: 20 }));
    assert.match(`${alone.code} ${alone.message}`, /^NOCONNECTION no process serves/);
    const opening = folder.open({ shared: "client" });
    const owner = await folder.open();
    await using client = await opening;
    assert.equal((await refusal(client.listen())).code, "BADCONFIG");
    await owner.close();
    const pushing = client.queue("default").push("later");
    await (await open(folder.path)).close();
    await using next = await folder.open();
    await pushing;
    assert.equal((await next.queue("default").count()).waiting, 1);
  });

  for (const shared of [true, "client"] as const)
    test(`open waits beyond its timeout for an owner that is slow to start, with shared: ${shared}`, async (t) => {
      using folder = new Folder();
      const [locked, mayServe] = [new Gate(), new Gate()];
      const listen = Reflect.get(SharedListener.prototype, "listen");
      const late: typeof listen = async function (this: SharedListener, ...given) {
        locked.open();
        await mayServe.opened;
        return listen.apply(this, given);
      };
      t.mock.method(SharedListener.prototype, "listen", late);
      const owning = folder.open();
      await locked.opened;
      const opening = folder.open({ shared, timeout: "1s" });
      await Promise.race([opening, sleep(1_500)]).finally(() => mayServe.open());
      await using _ = await owning;
      await using second = await opening;
      assert.deepEqual(await second.queue("default").count(), noTasks);
    });

  test("DATALOCKED names the option, whichever side lacks it", async () => {
    using folder = new Folder();
    for (const shared of [false, true]) {
      await using _ = await folder.open({ shared });
      const { code, message } = await refusal(folder.open({ shared: !shared, timeout: 50 }));
      assert.equal(code, "DATALOCKED");
      assert.match(message, /in use by this process.*\{ shared: true \}/);
    }
  });

  test("options that would fail a takeover are refused, and other differences are reported", async () => {
    using folder = new Folder();
    await using _owner = await folder.open({ partitions: 2, maxMemory: "1GiB" });
    const log = "postgres://nobody@127.0.0.1:1/none";
    for (const wrong of [{ partitions: 3 }, { log }, { maxMemory: "much" }, { shared: "yes" }]) {
      const { code, message } = await refusal(folder.open(wrong as OpenOptions));
      assert.match(`${code} ${message}`, new RegExp(`^BADCONFIG ${Object.keys(wrong)[0]} is `));
    }
    assert.equal((await refusal(open({ memory: true, shared: true }))).code, "BADCONFIG");
    for (const options of [{ maxMemory: 2 ** 30 }, { shared: "client" }, {}] as const)
      await (await folder.open(options)).close();
    assert.match(
      folder.warnings.join("\n"),
      /^maxMemory is not set here, but 1073741824 in [^\n]*$/,
    );
  });

  test("each handle adds its session kinds, and a takeover closes none", async () => {
    using folder = new Folder();
    const owner = await folder.open({ sessions: [session("first")] });
    await using other = await folder.open({ sessions: [session("second")] });
    await owner.close();
    for (const kind of ["first", "second"]) await other.sessions(kind).start("step");
    assert.deepEqual(folder.warnings, []);
  });

  test("a kind that an exclusive open has configured is reported until it is released", async () => {
    using folder = new Folder();
    const changed = { sessions: [session("errand", { silence: "2h" })] };
    for (const sessions of [[session("errand", { silence: "1h" })], []]) {
      await (await open(folder.path, { sessions })).close();
      await (await folder.open(changed)).close();
      assert.match(
        folder.warnings.join("\n"),
        /^session kind "errand" keeps the silenceMs [^\n]*$/,
      );
    }
  });

  for (const release of ["0.4.0", "0.5.0", "0.6.0", "0.7.0"])
    test(`data of ${release} is raised to the previous level, and locks old versions out`, async () => {
      using folder = storedFolder(release);
      await using owner = await folder.open({ sessions: [session("errand")] });
      assert.equal(await levelOf(owner), minLevel);
      assert.match(fs.readFileSync(join(folder.path, "node.json"), "utf8"), /^\{"format":3/);
      assert.doesNotMatch(folder.warnings.join(), /upgrade|level/i);
    });

  test("a process of the previous release holds up the upgrade, which then finishes by itself", () =>
    withLimits({ upgradeWaitMs: 1_500, sharedReconnectMaxMs: 0 }, async () => {
      using folder = storedFolder("0.8.0");
      await using owner = await folder.open();
      const old = greet(folder, "CLIENT SETINFO PROCESS 7@web", "TRUBA.OWNER");
      await until(() => old.replies().includes("partitions"));
      await using other = await folder.open();
      const message = /^process 7@web runs an older version: upgrade or stop it$/;
      await assert.rejects(other.finishUpgrade(), { code: "BADCHANGE", message });
      old.socket.destroy();
      await eventually(async () => (await levelOf(owner)) === maxLevel);
    }));

  test("a library older than the previous release is refused, with the remedy", async () => {
    using folder = new Folder();
    await using _ = await folder.open();
    const old = greet(folder, "HEARTBEAT", "TRUBA.OWNER", "QUEUE.SUBSCRIBE default CREDIT 1");
    const refusals = () =>
      old.replies().match(/-NOTSUPPORTED .* 0.8.0 or newer; update the package/g);
    await until(() => refusals()?.length === 2).finally(() => old.socket.destroy());
  });

  test("a handle that is not the owner makes a backup, and listens once it is", async () => {
    using folder = new Folder();
    using place = new TemporaryDirectory();
    const owner = await folder.open();
    await using other = await folder.open();
    await other.queue("default").push(Buffer.alloc(500_000));
    assert.ok((await other.backup(join(place.path, "backup"))).bytes > 500_000);
    for (const wrong of [{ port: 0 }, { host: "0.0.0.0" }])
      assert.equal((await refusal(other.listen(wrong))).code, "BADCONFIG");
    const ports = { port: await freePort(), clientPort: await freePort() };
    const [, listening] = await Promise.all([owner.listen(ports), other.listen(ports)]);
    await using remote = await connect(String(listening.clientAddress));
    await owner.close();
    assert.deepEqual(pluck(await remote.queues(), "waiting"), [1]);
    await listening.close();
    await assert.rejects(fetch(listening.url));
  });

  test("a handle that listens is warned of an owner that does not", async (t) => {
    using folder = new Folder();
    const { sharedWaitWarnMs } = limits;
    t.after(() => Object.assign(limits, { sharedWaitWarnMs }));
    await using _owner = await folder.open();
    await using other = await folder.open();
    Object.assign(limits, { sharedWaitWarnMs: 10 });
    await other.listen({ port: await freePort() });
    await until(() => folder.warnings.length > 0);
    assert.match(folder.warnings.join(), /ports of listen\(\) are closed.*this process/);
  });

  for (const shared of [true, false])
    test(`close lets the worker of another process finish, with shared: ${shared}`, async () => {
      using folder = new Folder();
      const owner = await folder.open({ shared });
      const ports = { port: await freePort(), clientPort: await freePort() };
      await using remote = await connect(String((await owner.listen(ports)).clientAddress));
      const gate = new Gate();
      const worker = remote.queue("default").work(() => gate.opened);
      await owner.queue("default").push("invoice");
      await until(() => worker.inHand === 1);
      setTimeout(gate.open, 100);
      await owner.close();
      await using next = await open(folder.path);
      assert.deepEqual(await next.queue("default").count(), noTasks);
    });
});

/** The owner closes under a running handler, whose worker then stops. Returns its errors. */
async function deploy(folder: Folder, beforeClose: () => void, stopped?: Gate): Promise<unknown[]> {
  const owner = await folder.open();
  const db = await folder.open();
  const gate = new Gate();
  const errors: unknown[] = [];
  await db.queue("default").push("mail");
  const onError = (error: unknown): void => void errors.push(error);
  const worker = db.queue("default").work({ onError }, () => gate.opened);
  await until(() => worker.inHand === 1);
  beforeClose();
  const closed = owner.close();
  await until(() => !fs.existsSync(join(folder.path, "truba.sock")));
  gate.open();
  await worker.stop();
  stopped?.open();
  await Promise.all([db.close(), closed]);
  return errors;
}

/** Makes the next start or stop of a node wait for `ready`. */
function holdBack(t: TestContext, what: "start" | "stop", ready: () => Promise<unknown>): void {
  const method = what === "start" ? "open" : "stop";
  const target = (what === "start" ? Node : Node.prototype) as unknown as Record<
    typeof method,
    (...given: unknown[]) => Promise<unknown>
  >;
  const real = target[method];
  const late = async function (this: unknown, ...given: unknown[]) {
    await ready();
    return real.apply(this, given);
  };
  t.mock.method(target, method, late, { times: 1 });
}

suite("a deploy that stops all processes of a shared directory", () => {
  const briefStops = { clientStopMaxMs: 1_600, closeGraceMs: 1 };

  for (const what of ["stop", "start"] as const)
    test(`repeats no work if an owner's ${what} outlasts the wait for an absent node`, async (t) => {
      using folder = new Folder();
      const slowDown = (): void => holdBack(t, what, () => sleep(2 * briefStops.clientStopMaxMs));
      assert.deepEqual(await withLimits(briefStops, () => deploy(folder, slowDown)), []);
      await using db = await folder.open();
      assert.deepEqual(await db.queue("default").count(), noTasks);
    });

  test("reports the unconfirmed work if the old owner never releases the directory", async (t) => {
    using folder = new Folder();
    const limit = { ...briefStops, sharedTakeoverMaxMs: 600 };
    const reported = new Gate();
    const hang = (): void => holdBack(t, "stop", () => reported.opened);
    const errors = await withLimits(limit, () => deploy(folder, hang, reported));
    assert.match(String(errors[0]), /has stopped before the node confirmed its work/);
  });
});
