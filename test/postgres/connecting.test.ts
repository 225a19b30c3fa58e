/** Addresses, connection options, passwords, TLS and durability, against a real PostgreSQL. */
import assert from "node:assert/strict";
import { Socket } from "node:net";
import { after, before, suite, test } from "node:test";
import { Pool, type PoolConfig } from "pg";
import { silentLogger } from "../../src/base/logger.ts";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { readLogOption } from "../../src/embedded/log-option.ts";
import { open } from "../../src/embedded/open.ts";
import type { OpenOptions } from "../../src/embedded/open-options.ts";
import { hostOf, newClient } from "../../src/postgres/driver.ts";
import { connectPrimary } from "../../src/postgres/primary.ts";
import { Certificates, noOpenssl } from "../support/certificates.ts";
import { eventually } from "../support/checks.ts";
import { PostgresServer, noPostgres, urlOf } from "../support/postgres/postgres-server.ts";

const clock = new SystemClock();

/** Connects, and returns the role and database of the connection. */
async function reached(log: OpenOptions["log"] | URL): Promise<string> {
  const { session, facts } = await connectPrimary({ ...readLogOption(log), schema: "s" }, clock);
  session.end();
  return `${facts.role} in ${facts.database}`;
}

function breakConnections(server: PostgresServer): Promise<string> {
  return server.sql(
    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'truba'",
  );
}

suite("connecting to PostgreSQL", { skip: noPostgres }, () => {
  let server: PostgresServer;
  const address = (login: string): string => `${urlOf([server.port], login)}?sslmode=disable`;
  before(async () => {
    server = await PostgresServer.create({ tls: false, hasSocket: true });
    await server.addRole("app", "k%zz=9 @");
    await server.addRole("spaced", "a b/");
  });
  after(() => server[Symbol.asyncDispose]());

  test("accepts the same addresses as pg", async () => {
    const { port, folder } = server;
    for (const [given, expected] of [
      [`postgresql://app:any@/template1?host=${folder}&port=${port}&ssl=0`, "app in template1"],
      [`postgres://app@${encodeURIComponent(folder)}:${port}/postgres?ssl=0`, "app in postgres"],
      [`postgres://postgres@127.0.0.1:${port}?ssl=0`, "postgres in postgres"],
      [address("app:k%zz=9 @"), "app in postgres"],
      [address("spaced:a b%2F"), "spaced in postgres"],
      [new URL(address("postgres")), "postgres in postgres"],
      [`${address("postgres")}&options=-c role%3Dapp&channel_binding=require`, "app in postgres"],
    ] as const)
      assert.equal(await reached(given), expected, String(given));
  });

  test("uses PGPORT for a missing port, and parses IPv6 addresses", async (t) => {
    const { PGPORT } = process.env;
    t.after(() => {
      if (PGPORT === undefined) delete process.env["PGPORT"];
      else process.env["PGPORT"] = PGPORT;
    });
    process.env["PGPORT"] = String(server.port);
    const { urls } = readLogOption("postgres://app@127.0.0.1,[::1],[::1]:7/db").address;
    const clients = await Promise.all(urls.map((url) => newClient(url, {}, clock)));
    const hosts = [`127.0.0.1:${server.port}`, `[::1]:${server.port}`, "[::1]:7"];
    assert.deepEqual(clients.map(hostOf), hosts);
  });

  test("accepts the options of a pg pool, including a custom stream", async () => {
    let streams = 0;
    const config: PoolConfig = {
      host: "127.0.0.1",
      port: server.port,
      user: "spaced",
      password: "a b/",
      database: "template1",
      ssl: false,
      max: 3,
      stream: () => (streams++, new Socket()),
    };
    assert.equal(await reached(config), "spaced in template1");
    assert.equal(await reached(new Pool(config).options), "spaced in template1");
    assert.equal(streams, 2);
  });

  test("calls the password function for every connection, and recovers after it fails", async () => {
    await server.addRole("rotating", "pear");
    let token: string | undefined = "pear";
    const password = async (): Promise<string> => token ?? Promise.reject(new Error("no token"));
    const log = { connectionString: address("rotating:stale"), password };
    let said = "";
    const warn = (fields: object, text: string): void =>
      void (said += text + JSON.stringify(fields));
    const logger = { ...silentLogger, warn, error: warn };
    await using db = await open({ memory: true, log, logger });
    token = undefined;
    await server.sql("ALTER ROLE rotating PASSWORD 'plum'");
    await breakConnections(server);
    const message = /the function log.password failed: no token/;
    await eventually(() => message.test(said));
    await assert.rejects(reached(log), { code: "NOQUORUM", message });
    token = "plum";
    await db.queue("default").push("a task");
    assert.doesNotMatch(said, /pear|plum|stale/);
  });

  test("times out a password function that hangs", async () => {
    const virtual = new VirtualClock();
    let isAsked = false;
    const password = () => new Promise(() => void (isAsked = true));
    const refused = assert.rejects(newClient(address("app"), { password }, virtual), {
      code: "NOQUORUM",
      message: /log.password failed: timed out after 10000 ms/,
    });
    await eventually(() => isAsked);
    await virtual.advance("10s");
    await refused;
  });

  test("suggests sslmode=disable when the database has no TLS", async () => {
    const message = /does not support SSL.*sslmode=disable/;
    await assert.rejects(reached(`${server.url}?sslmode=require`), { code: "BADCONFIG", message });
  });

  test("accepts fsync = off only if the storage is declared durable, or on Neon", async () => {
    const log = server.checkedUrl;
    await server.set("fsync", "off");
    await server.set("full_page_writes", "off");
    const refusal = { code: "BADCONFIG", message: /--log-durable-storage \(logDurableStorage/ };
    await assert.rejects(reached(log), refusal);
    await (
      await open({ memory: true, log, logDurableStorage: true, logger: silentLogger })
    ).close();
    const atNeon = `${log}&options=-c neon.timeline_id%3Dabc`;
    await assert.rejects(reached(atNeon), refusal);
    await server.set("synchronous_standby_names", "walproposer");
    await assert.rejects(reached(log), refusal);
    assert.equal(await reached(atNeon), "postgres in postgres");
  });
});

suite(
  "connecting to a PostgreSQL server that requires TLS",
  { skip: noPostgres || noOpenssl },
  () => {
    let certificates: Certificates;
    let server: PostgresServer;
    before(async () => {
      certificates = new Certificates();
      server = await PostgresServer.create({ tls: certificates.directory });
    });
    after(async () => {
      await server[Symbol.asyncDispose]();
      certificates[Symbol.dispose]();
    });

    test("connects over TLS with a CA in the address or the options, or without verification", async () => {
      const ssl = { ca: certificates.authority.certificate };
      const unchecked = `${server.url}?sslmode=no-verify`;
      for (const log of [server.checkedUrl, unchecked, { connectionString: server.url, ssl }])
        assert.equal(await reached(log), "postgres in postgres");
    });

    test("a TLS failure is BADCONFIG and names the remedy, without a warning from pg", async (t) => {
      const warnings = t.mock.method(process, "emitWarning", () => {});
      const { url, checkedUrl, port } = server;
      const { authority, client, server: own } = certificates;
      const ssl = { ca: authority.certificate };
      const refusals: [OpenOptions["log"], RegExp][] = [
        [`${url}?sslmode=disable`, /no encryption; .*add sslmode=verify-full/],
        [`${url}?sslmode=require`, /certificate.*sslrootcert=FILE.*sslmode=no-verify/],
        [`${url}?sslrootcert=missing.pem`, /cannot read .*\(sslrootcert=missing.pem\)/],
        [
          `${checkedUrl}&sslcert=${client.certificateFile}&sslkey=${own.keyFile}`,
          /sslcert and sslkey/,
        ],
        [{ connectionString: url, ssl: { ...ssl, servername: "other" } }, /certificate lists/],
        [{ host: "127.0.0.1", port, ssl: true }, /ssl: true, false, or \{ ca/],
        [{ connectionString: `${url}?sslmode=require`, ssl }, /override the entire ssl option/],
      ];
      for (const [log, message] of refusals)
        await assert.rejects(reached(log), { code: "BADCONFIG", message });
      assert.equal(warnings.mock.callCount(), 0);
    });

    test("a running instance keeps reconnecting until its CA file is correct again", async () => {
      const file = certificates.file("trusted.crt", certificates.authority.certificate);
      let said = "";
      const warn = (fields: object, text: string): void =>
        void (said += text + JSON.stringify(fields));
      const logger = { ...silentLogger, warn, error: warn };
      await using db = await open({
        memory: true,
        log: `${server.url}?sslrootcert=${file}`,
        logger,
      });
      certificates.file("trusted.crt", certificates.stranger.certificate);
      await breakConnections(server);
      await eventually(() => said.includes("sslrootcert=FILE"));
      certificates.file("trusted.crt", certificates.authority.certificate);
      await db.queue("default").push("a task");
    });
  },
);
