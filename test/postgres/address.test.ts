/** PostgreSQL addresses and schema names. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { readPostgresAddress, readSchemaName } from "../../src/postgres/address.ts";

function read(text: string) {
  const address = readPostgresAddress(text);
  assert.ok(!("problem" in address), text);
  return address;
}

suite("a PostgreSQL address", () => {
  test("an address yields one URL per host, each with the role, database and parameters", () => {
    const { text, role, hasPassword, urls } = read("postgresql://a%40b@one:6432,two:5433/db?x=1");
    assert.deepEqual(
      [text, role, hasPassword],
      ["postgres://a%40b@one:6432,two:5433/db", "a@b", false],
    );
    assert.deepEqual(urls, [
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
    test(`detects the password in ${given} and omits it from messages`, () => {
      const { hasPassword, text } = read(given);
      assert.deepEqual([hasPassword, text], [true, "postgres://app@host/db"]);
    });
  }

  test("an address may omit any part and leave it to the driver", () => {
    for (const [given, url] of [
      ["postgres://app@host/db", "postgres://app@host/db"],
      ["postgres://app@host:1?x=1", "postgres://app@host:1/?x=1"],
      ["postgres://app:k%zz=9@[::1]/db", "postgres://app:k%zz=9@[::1]/db"],
      ["postgres://app@?host=/run", "postgres://app@/?host=/run"],
      ["postgres:///db", "postgres:///db"],
    ] as const)
      assert.deepEqual(read(given).urls, [url]);
  });

  test("reads the socket path and the role from an address's query parameters", () => {
    const { text, role } = read("postgres:///db?password=secret&host=/run&user=app&port=1");
    assert.deepEqual([text, role], ["postgres:///db?host=/run&port=1", "app"]);
  });

  test("sslmode=require still verifies the certificate, unless libpq compatibility is requested", () => {
    const [base, libpq] = ["postgres://host/db?sslmode=", "require&uselibpqcompat=true"];
    assert.deepEqual(read(`${base}require&x=1`).urls, [`${base}verify-full&x=1`]);
    assert.deepEqual(read(base + libpq).urls, [base + libpq]);
  });

  test("rejects an address with a bad host or an unencoded password, without echoing the password", () => {
    for (const rest of [
      "secret",
      "secret@host,/db",
      "secret@host:port/db",
      "secret@host/db#part",
    ]) {
      const address = readPostgresAddress(`postgres://app:${rest}`);
      assert.ok("problem" in address && !address.problem.includes("secret"), rest);
    }
    for (const mark of "/?#") {
      const address = readPostgresAddress(`postgres://app:123${mark}secret@host/db`);
      assert.match("problem" in address ? address.problem : "", /^(?!.*secret).*write \/ as %2F/);
    }
  });
});

test("accepts only schema names that are plain, short and not reserved", () => {
  for (const name of ["truba", "_a1", "a".repeat(63)]) assert.equal(readSchemaName(name), name);
  for (const name of ["", "Truba", "1a", "pg_a", 'a"b', "a$$", "a\n", "a".repeat(64)])
    assert.notEqual(typeof readSchemaName(name), "string", name);
});
