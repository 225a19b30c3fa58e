/** The `log` option of open(), in the cases that need no PostgreSQL server. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { Client, Pool } from "pg";
import { silentLogger } from "../../src/base/logger.ts";
import { open } from "../../src/embedded/open.ts";
import type { OpenOptions } from "../../src/embedded/open-options.ts";

async function warningsOf(options: OpenOptions): Promise<string> {
  const said: string[] = [];
  const logger = { ...silentLogger, warn: (_fields: object, text: string) => void said.push(text) };
  await (await open({ memory: true, logger, ...options })).close();
  return said.join("\n");
}

suite("the log option", () => {
  test("log: undefined opens the built-in log and warns on the console", async (t) => {
    const warn = t.mock.method(console, "warn", () => {});
    await using db = await open({ memory: true, log: undefined });
    await db.queue("default").push("a task");
    assert.match(
      String(warn.mock.calls[0]?.arguments[0]),
      /log is undefined, .* set log to .* "own"/,
    );
  });

  test("open warns about PostgreSQL options that are combined with the built-in log", async () => {
    assert.match(await warningsOf({ logSchema: "jobs", deadAfter: "5s" }), /logSchema, deadAfter/);
    assert.match(await warningsOf({ log: "own", logDurableStorage: true }), /logDurableStorage/);
    assert.equal(await warningsOf({}), "");
    assert.equal(await warningsOf({ log: "own" }), "");
  });

  test("open rejects an invalid log option without revealing the password", async () => {
    const address = "postgres://app:hunter2@127.0.0.1:1/db";
    const refusals: [unknown, RegExp][] = [
      ["", /^log is empty/],
      [null, /^log is null/],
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
