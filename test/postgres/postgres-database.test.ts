/** The checks that `PostgresDatabase` makes when it reconnects, against a real PostgreSQL. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger } from "../../src/base/logger.ts";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import { readPostgresAddress } from "../../src/postgres/address.ts";
import { PostgresDatabase } from "../../src/postgres/postgres-database.ts";
import { PostgresServer, noPostgres } from "../support/postgres/postgres-server.ts";

test("a reconnect accepts only the same cluster and settings", { skip: noPostgres }, async (t) => {
  await using server = await PostgresServer.create();
  const address = readPostgresAddress(server.url);
  assert.ok(!("problem" in address));
  const world = { clock: new SystemClock({ keepsAlive: true }), logger: silentLogger };
  const database = new PostgresDatabase({ address, schema: "truba" }, world);
  t.after(() => database.close());
  await database.open({ clusterId: "first", clusterName: "name", partitions: 1 });

  /** Sends a heartbeat on a new connection. The old one is closed after a failed query. */
  const reconnect = async (): Promise<unknown> => {
    await assert.rejects(database.beat(0.5, "{}"));
    return database.beat(1, "{}");
  };
  await reconnect();

  await server.sql("UPDATE truba.cluster SET id = 'second'");
  const message = /the cluster id at \S+ changed from first to second/;
  await assert.rejects(reconnect(), { code: "BADCONFIG", message });
  await server.sql("UPDATE truba.cluster SET id = 'first'");
  await reconnect();

  await server.set("fsync", "off");
  await assert.rejects(reconnect(), { code: "BADCONFIG", message: /fsync = off/ });
});
