/** The contracts of the log on a real PostgreSQL. */
import { after, before, suite } from "node:test";
import { logStoreContract } from "../contract/log-store.ts";
import { freshLog, storeOf } from "../postgres/instances.ts";
import { PostgresServer, noPostgres } from "../postgres/postgres-server.ts";

suite("the log on PostgreSQL", { skip: noPostgres }, () => {
  let server: PostgresServer;
  before(async () => (server = await PostgresServer.create()));
  after(() => server[Symbol.asyncDispose]());

  logStoreContract("PostgreSQL", () => {
    const log = freshLog(server);
    return () => storeOf(log);
  });
});
