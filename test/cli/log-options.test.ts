/** Options for a PostgreSQL log, such as where its password may appear. */
import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { TemporaryDirectory } from "../support/resources.ts";
import { load, problems } from "./config/configuration-fixture.ts";

suite("PostgreSQL log options", () => {
  test("the database password is allowed in the environment and the file, but not in a flag", () => {
    for (const log of ["postgres://app:hunter2@db/shop", "postgres://db/shop?password=hunter2"]) {
      assert.deepEqual(problems({ environment: { TRUBA_LOG: log }, file: `log: ${log}` }), []);
      const found = problems({ flags: { log: ` "${log}"` } }).join();
      assert.match(found, /^--log: (?!.*hunter2).*use TRUBA_LOG/);
    }
  });

  test("the password file is reread on each use; if it is empty or gone, the last password is used", () => {
    using directory = new TemporaryDirectory();
    const path = join(directory.path, "password");
    const flags = { log: "postgres://app@db/shop", logPasswordFile: path };
    const password = load({ flags, others: { [path]: "pear\n" } }).postgres?.password;
    assert.ok(typeof password === "function");
    assert.equal(password({}), "pear");
    writeFileSync(path, "plum\n");
    assert.equal(password({}), "plum");
    writeFileSync(path, "");
    assert.equal(password({}), "plum");
    rmSync(path);
    assert.equal(password({}), "plum");
  });

  test("log-durable-storage can be set from every source", () => {
    const log = "postgres://app@db/shop";
    for (const given of [
      { flags: { log, logDurableStorage: true } },
      { environment: { TRUBA_LOG: log, TRUBA_LOG_DURABLE_STORAGE: "true" } },
      { file: `log: ${log}\nlog-durable-storage: true` },
    ])
      assert.equal(load(given).postgres?.hasDurableStorage, true);
    assert.equal(load({ flags: { log } }).postgres?.hasDurableStorage, false);
  });
});
