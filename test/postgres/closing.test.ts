/** Closing an instance whose database does not respond. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { HostClock } from "../../simulator/cluster/host-clock.ts";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { SimulatedDatabase } from "../../simulator/database/simulated-database.ts";
import { DatabaseConnection } from "../../simulator/database/database-connection.ts";
import { must } from "../../src/base/assert.ts";
import { MemoryFileSystem } from "../../src/base/files/memory-file-system.ts";
import { limits } from "../../src/base/limits.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { delay } from "../../src/base/time/clock.ts";
import { Truba } from "../../src/client/truba.ts";
import { LocalChannel } from "../../src/node/local-channel.ts";
import { eventually } from "../support/checks.ts";
import { openNode, stopNode } from "../support/node-builder.ts";
import { databaseOf } from "../support/postgres/instances.ts";

for (const waiter of ["its client", "its grace period"])
  test(`the node does not wait for a database that ${waiter} has waited for in vain`, async () => {
    const time = new SimulatedClock();
    const clock = new HostClock(time, { wallOffsetMs: 0, onTask() {} });
    const random = new SeededRandom(1);
    const weather = { latencyMs: 1, failures: 0, newsMs: 2, isSynchronous: true };
    const database = new SimulatedDatabase(time);
    const connection = new DatabaseConnection({ database, time, clock, random, weather });
    const run = async (): Promise<void> => {
      const files = new MemoryFileSystem();
      const node = await openNode({
        clock,
        files,
        random,
        partitions: 1,
        log: { database: connection },
      });
      const stop = () => node.finishWork(limits.closeGraceMs).then(() => stopNode(node));
      const db = new Truba(new LocalChannel(node, clock, stop), { clock, random });
      await db.queue("default").push("x");
      const task = waiter === "its client" ? must(await db.queue("default").pop()) : undefined;
      // Otherwise another process holds the task.
      const owner = node.requests.openOwner();
      await node.requests.call("queue.pop", { queue: "default" }, { owner });
      connection.exchange = connection.beat = () => new Promise<never>(() => {});
      const refused = task && assert.rejects(task.ack(), { code: "UNKNOWNOUTCOME" });
      const late = delay(time, limits.clientStopMaxMs + 1_000).then(() => "still closing");
      assert.equal(await Promise.race([db.close(), late]), undefined);
      await refused;
    };
    await time.drive(run(), { maxMs: 60_000 });
  });

test("closing a database ends its attempt to connect", () =>
  withLimits({ storeConnectMaxMs: 3_600_000 }, async () => {
    const silent = createServer().listen(0, "127.0.0.1");
    await once(silent, "listening");
    const { port } = silent.address() as AddressInfo;
    const connection = databaseOf({ url: `postgres://app@127.0.0.1:${port}/app`, schema: "s" });
    const refused = assert.rejects(connection.leave(1));
    const [socket] = (await once(silent, "connection")) as [Socket];
    try {
      socket.on("error", () => {}).resume();
      connection.close();
      await eventually(() => socket.destroyed);
      await refused;
    } finally {
      socket.destroy();
      silent.close();
    }
  }));
