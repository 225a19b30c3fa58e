/** The option `log` of open(), as far as it needs no database. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { Client, Pool } from "pg";
import { silentLogger } from "../../src/base/logger.ts";
import { type OpenOptions, open } from "../../src/embedded/open.ts";

async function warningsOf(options: OpenOptions): Promise<string> {
  const said: string[] = [];
  const logger = { ...silentLogger, warn: (_fields: object, text: string) => void said.push(text) };
  await (await open({ memory: true, logger, ...options })).close();
  return said.join("\n");
}

suite("the option log", () => {
  test("an explicit undefined opens the own log, and warns on the console", async (t) => {
    const warn = t.mock.method(console, "warn", () => {});
    await using db = await open({ memory: true, log: undefined });
    await db.queue("default").push("a task");
    assert.match(String(warn.mock.calls[0]?.arguments[0]), /log is undefined, .* log: "own"/);
  });

  test("options for PostgreSQL beside the own log get a warning, and nothing else does", async () => {
    assert.match(await warningsOf({ logSchema: "jobs", deadAfter: "5s" }), /logSchema, deadAfter/);
    assert.match(await warningsOf({ log: "own", logDurableStorage: true }), /logDurableStorage/);
    assert.equal(await warningsOf({}), "");
    assert.equal(await warningsOf({ log: "own" }), "");
  });

  test("refuses what is neither an address nor connection options, and repeats no password", async () => {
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
      [{ host: address }, /^log\.host is a whole address/],
      [{ hosts: "127.0.0.1" }, /^"hosts" is no option of log; did you mean "?host/],
      [{ host: "127.0.0.1", port: Number.NaN }, /^log\.port is NaN/],
      [{ host: "127.0.0.1", port: 1, password: ["hunter2"] }, /^log\.password has the type object/],
      [{ connectionString: address, password: () => 1 }, /must give a string/],
      [{ host: "127.0.0.1", port: 1, ssl: "require" }, /^ssl is "require"/],
      [`${address}?ssl=false`, /^ssl is "false"/],
      [`${address}?port=none`, /Port should be/],
      [address.replace("hunter2", "hunter2%ff"), /^pg refuses the address.*%25/],
    ];
    for (const [log, message] of refusals) {
      const opening = open({ memory: true, log: log as string });
      await assert.rejects(opening, { code: "BADCONFIG", message });
      await assert.rejects(opening, { message: /^(?!.*hunter2)/ });
    }
  });
});
