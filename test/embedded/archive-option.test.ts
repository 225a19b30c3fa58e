/** The refusals of the `archive` option. None of them sends a request or creates a directory. */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { pathToFileURL } from "node:url";
import { open, type OpenOptions } from "../../src/index.ts";
import { refusal } from "../support/checks.ts";
import { freePort, TemporaryDirectory } from "../support/resources.ts";

suite("the archive option", () => {
  for (const shared of [false, true, "client"] as const)
    test(`refuses invalid settings with shared: ${shared}`, async () => {
      using place = new TemporaryDirectory();
      const [data, url] = [join(place.path, "data"), join(place.path, "data-archive")];
      mkdirSync(data);
      symlinkSync(data, join(place.path, "link"));
      const closed = `127.0.0.1:${await freePort()}`;
      const s3 = { url: "s3://bucket/shop", endpoint: `http://${closed}` };
      const cases: [archive: unknown, message: RegExp, others?: OpenOptions][] = [
        ["", /^archive is empty/],
        [true, /^archive has type boolean/],
        [{ url: undefined, restore: true }, /^archive.url is not set/],
        [{ url, evry: "1s" }, /not an option of archive; did you mean "?every/],
        [{ url, every: 9 }, /^archive.every is 9ms; it must be from 10ms to 1m$/],
        [{ url, every: "61s" }, /^archive.every is 1m1s/],
        [{ url, every: "often" }, /^archive.every is "often"/],
        [{ url, keep: "59m" }, /^archive.keep is 59m; it must be from 1h/],
        [{ url, restore: "false" }, /^archive.restore is "false"; it must be true or false/],
        [{ url, restore: true, singleWriter: true }, /cannot be used with single-writer/],
        [{ ...s3, credentials: { secretAccessKey: "hush" } }, /credentials is not a function/],
        [{ ...s3, secretAccessKey: "hush" }, /pass credentials/],
        [{ ...s3, credentials: () => {}, credentialsFile: "keys" }, /only one/],
        [{ ...s3, url: "s3://key:hush@bucket" }, /must not contain keys/],
        [pathToFileURL(data), /is the data directory/],
        [join(place.path, "link/backup"), /lies inside the data directory/],
        [place.path, /contains the data directory/],
        [url, /PostgreSQL log/, { log: `postgres://app@${closed}/shop` }],
      ];
      for (const [archive, expected, others] of cases) {
        const options = { ...others, shared, archive } as OpenOptions;
        const { code, message } = await refusal(open(data, options));
        assert.match(message, expected);
        assert.doesNotMatch(message, /hush/);
        assert.equal(code, "BADCONFIG");
      }
      assert.deepEqual([...readdirSync(place.path), ...readdirSync(data)], ["data", "link"]);
    });

  test("is refused in memory, where false means none", async () => {
    assert.match((await refusal(open({ memory: true, archive: "x" }))).message, /needs a data dir/);
    await using db = await open({ memory: true, archive: false });
    assert.equal((await refusal(db.archived())).code, "BADCONFIG");
    assert.equal((await refusal(db.archived({ timeout: -1 }))).code, "BADVALUE");
  });
});
