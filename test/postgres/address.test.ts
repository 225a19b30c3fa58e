/** Addresses of PostgreSQL databases, and names of schemas. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { readPostgresAddress, readSchemaName } from "../../src/postgres/address.ts";

function read(text: string) {
  const address = readPostgresAddress(text);
  assert.ok(!("problem" in address), text);
  return address;
}

suite("a PostgreSQL address", () => {
  test("has a URL for each host, with the role, the database and the parameters", () => {
    const { text, role, hasPassword, urls } = read("postgresql://a%40b@one:6432,two:5433/db?x=1");
    assert.deepEqual(
      [text, role, hasPassword],
      ["postgres://a%40b@one:6432,two:5433/db", "a@b", false],
    );
    assert.deepEqual(urls.map(String), [
      "postgres://a%40b@one:6432/db?x=1",
      "postgres://a%40b@two:5433/db?x=1",
    ]);
  });

  for (const given of [
    "postgres://app:secret@host/db",
    "postgres://app@host/db?password=secret",
    "postgres://app@host/db?sslmode=require&password=secret",
    "postgres://app@host/db?%70assword=secret",
  ]) {
    test(`reports the password of ${given}, and leaves it out of messages`, () => {
      const { hasPassword, text } = read(given);
      assert.deepEqual([hasPassword, text], [true, "postgres://app@host/db"]);
    });
  }

  test("is rejected without a host or database, by a text that repeats no password", () => {
    for (const rest of ["@/db", "@host", "@host,/db", "@host:port/db", "@host/db#part"]) {
      const address = readPostgresAddress(`postgres://app:secret${rest}`);
      assert.ok("problem" in address && !address.problem.includes("secret"), rest);
    }
  });
});

test("a schema name is plain, short and not reserved", () => {
  for (const name of ["truba", "_a1", "a".repeat(63)]) assert.equal(readSchemaName(name), name);
  for (const name of ["", "Truba", "1a", "pg_a", 'a"b', "a$$", "a\n", "a".repeat(64)])
    assert.notEqual(typeof readSchemaName(name), "string", name);
});
