/** The `log` option of open(), in the cases that need no PostgreSQL server. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { Client, Pool } from "pg";
import { open } from "../../src/embedded/open.ts";

suite("the log option", () => {
  test("open rejects PostgreSQL options unless log is set", async () => {
    for (const options of [
      { logSchema: "jobs" },
      { logDurableStorage: true },
      { deadAfter: "5s" },
      { documents: { keep: "disk" } },
    ] as const) {
      const message = new RegExp(`^${Object.keys(options).join()}(\\.keep)? is for .* or to "own"`);
      await assert.rejects(open({ memory: true, ...options }), { code: "BADCONFIG", message });
      await (await open({ memory: true, log: "own", ...options })).close();
    }
  });

  test("open rejects an invalid log option without revealing the password", async () => {
    const address = "postgres://app:hunter2@127.0.0.1:1/db";
    const refusals: [unknown, RegExp][] = [
      ["", /^log is empty/],
      [null, /^log of open is null/],
      [undefined, /^log of open is undefined; set log to .* or to "own"/],
      [{ host: undefined, port: 1 }, /^log\.host is undefined; .* PGHOST/],
      [{ host: "127.0.0.1", port: 1, database: "" }, /^log\.database is ""; .* PGDATABASE/],
      [[address], /^log is an array/],
      [Promise.resolve(address), /^log is a promise/],
      [new Pool({ connectionString: address }), /^log is a pool or a client.*pool\.options/],
      [new Client(address), /^log is a pool or a client/],
      [{ connectionString: undefined }, /^log\.connectionString is not set/],
      [{ connectionString: `my${address}` }, /^log\.connectionString must be postgres:/],
      [{ host: address }, /^log\.host is a connection URL/],
      [{ hosts: "127.0.0.1" }, /^"hosts" is not an option of log; did you mean "?host/],
      [{ host: "127.0.0.1", port: Number.NaN }, /^log\.port is NaN/],
      [{ host: "127.0.0.1", port: 1, password: ["hunter2"] }, /^log\.password has type object/],
      [{ connectionString: address, password: () => 1 }, /must return a string/],
      [{ host: "127.0.0.1", port: 1, ssl: "require" }, /^ssl is "require"/],
      [`${address}?ssl=false`, /^ssl is "false"/],
      [`${address}?port=none`, /Port should be/],
      [address.replace("hunter2", "hunter2%ff"), /^pg rejected the address.*%25/],
    ];
    for (const [log, message] of refusals) {
      const opening = open({ memory: true, log: log as string });
      await assert.rejects(opening, { code: "BADCONFIG", message });
      await assert.rejects(opening, { message: /^(?!.*hunter2)/ });
    }
  });
});
