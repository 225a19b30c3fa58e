/** The `tokens` and `sessions` sections. Every error has a line number and shows no secret. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { checkKinds } from "../../../src/machines/sessions/kinds.ts";
import { load, problems, refuses } from "./configuration-fixture.ts";
import { byRound } from "../../support/round.ts";

const hash = "0123456789abcdef".repeat(4);
const otherHash = "fedcba9876543210".repeat(4);

/** Returns the YAML line for token number `at`. */
function entry(at: number): string {
  return `  - {name: t${at}, role: read, sha256: ${at.toString(16).padStart(64, "0")}}\n`;
}

/** Returns the YAML line for session kind number `at`. */
function line(at: number): string {
  return `  kind-${at}: {number: ${at + 1}, delay: 5, spread: 1, repeats: 20, length: 1000, silence: 30}\n`;
}

/** Returns a file with `count` tokens. */
function tokensFile(count: number): string {
  return `tokens:\n${Array.from({ length: count }, (_, at) => entry(at)).join("")}`;
}

/** Returns a file with `count` session kinds. */
function kindsFile(count: number): string {
  return `sessions:\n${Array.from({ length: count }, (_, at) => line(at)).join("")}`;
}

suite("tokens in the file", () => {
  test("tokens can be written in YAML block style or flow style", () => {
    const file = `tokens:
  - name: app
    role: write
    sha256: ${hash}
  - {name: "operator", role: admin, sha256: '${otherHash.toUpperCase()}'}
`;
    assert.deepEqual(load({ file }).sections.tokens, [
      { name: "app", role: "write", sha256: hash },
      { name: "operator", role: "admin", sha256: otherHash },
    ]);
  });

  test("a hash that consists only of digits is not parsed as a number", () => {
    const digits = "1234567890".repeat(7).slice(0, 64);
    const file = `tokens:\n  - {name: app, role: read, sha256: ${digits}}\n`;
    assert.equal(load({ file }).sections.tokens[0]?.sha256, digits);
  });

  test("an empty sessions section differs from a missing one; an empty tokens section does not", () => {
    for (const file of ["", "tokens:\n", "tokens: []\n"]) {
      assert.deepEqual(problems({ file }), []);
      assert.deepEqual(load({ file }).sections, {
        tokens: [],
        sessions: undefined,
        handlers: [],
      });
    }
    for (const file of ["sessions:\n", "sessions: {}\n"]) {
      assert.deepEqual(problems({ file }), []);
      assert.deepEqual(load({ file }).sections, {
        tokens: [],
        sessions: [],
        handlers: [],
      });
    }
  });

  test("reports all invalid tokens together, each with its line number", () => {
    const file = `tokens:
  - name: a b
    role: boss
    sha256: ${hash}
  - name: app
    rolle: write
  - text
  - name: twin
    role: read
    sha256: ${hash}
  - name: twin
    role: read
    sha256: ${hash}
`;
    assert.deepEqual(problems({ file }), [
      'truba.yaml:2: name of the token is "a b"; it must be 1 to 64 printable ASCII characters without spaces or commas',
      'truba.yaml:3: role of the token is "boss"; it must be one of read, write, admin, peer',
      'truba.yaml:6: the token has no setting "rolle"; did you mean role?',
      "truba.yaml:5: the token has no role; it must be one of read, write, admin, peer",
      "truba.yaml:5: the token has no sha256; it must be the 64 hexadecimal digits of a SHA-256, as `truba token` prints them",
      "truba.yaml:7: a token must have a name, a role and a sha256",
      "truba.yaml:11: the name twin is already used by another token, at truba.yaml:8",
      "truba.yaml:11: the sha256 of twin is already used by another token, at truba.yaml:8",
    ]);
  });

  test("rejects a secret given in place of its hash without echoing it", () => {
    const secret = "truba_zYxWvUtSrQpOnMlKjIhGfEdCbA9876543210-abcde";
    for (const file of [
      `tokens:\n  - {name: app, role: write, sha256: ${secret}}\n`,
      `tokens:\n  - {name: app, role: write, sha256: [${secret}]}\n`,
      `tokens:\n  - ${secret}\n`,
      `tokens: ${secret}\n`,
    ]) {
      const found = problems({ file });
      assert.equal(found.length, 1, found.join("\n"));
      assert.ok(!found.join("\n").includes(secret.slice(6)), found.join("\n"));
    }
  });

  test("tokens cannot be set by a flag or a variable, which other programs could read", () => {
    assert.equal(problems({ environment: { TRUBA_TOKENS: "x" } }).length, 1);
    assert.equal(problems({ unplaced: ["--tokens", "x"] }).length, 1);
  });

  test("P8: the file may define at most 256 tokens", () => {
    assert.deepEqual(problems({ file: tokensFile(256) }), []);
    assert.deepEqual(problems({ file: tokensFile(257) }), [
      "truba.yaml:1: there are 257 tokens; the limit is 256",
    ]);
  });
});

suite("session kinds in the file", () => {
  test("session kinds have defaults, and fractional seconds are converted to milliseconds", () => {
    const file = `sessions:
  order:
    number: 1
  mail: {number: 4294967295, delay: 0.25, spread: 0, repeats: 0, length: 16777216, silence: 1.5}
`;
    assert.deepEqual(load({ file }).sections.sessions, [
      {
        name: "order",
        number: 1,
        delayMs: 5_000,
        spreadMs: 1_000,
        maxRepeats: 20,
        maxBytes: 1_048_576,
        silenceMs: 30_000,
      },
      {
        name: "mail",
        number: 4_294_967_295,
        delayMs: 250,
        spreadMs: 0,
        maxRepeats: 0,
        maxBytes: 16_777_216,
        silenceMs: 1_500,
      },
    ]);
  });

  test("reports all invalid session kinds together, each with its line number", () => {
    const file = `sessions:
  order:
    number: 0
    delay: -1
  "a,b": {number: 2}
  mail:
    number: 3
    silence: 0.5
    length: 1e6
    repeat: 4
    spread: 1.2345 # rounded up to a millisecond
  other: {number: 3}
  twin: {number: 3}
  again: {delay: *x}
  plain: 5
`.replace("*x", "[1]");
    assert.deepEqual(problems({ file }), [
      'truba.yaml:3: number of the kind "order" is "0"; it must be a whole number from 1 to 4,294,967,295',
      'truba.yaml:4: delay of the kind "order" is "-1"; it must be a duration from 0s to 3652d12h, such as 500ms, 30s, 1m30s, 2h or 7d; a plain number is seconds',
      'truba.yaml:5: the kind "a,b" must have a name of 1 to 64 printable ASCII characters without spaces or commas',
      'truba.yaml:8: silence of the kind "mail" is "0.5"; it must be a duration from 1s to 3652d12h, such as 500ms, 30s, 1m30s, 2h or 7d; a plain number is seconds',
      'truba.yaml:9: length of the kind "mail" is "1e6"; it must be a size from 1 to 16,777,216 bytes, such as 67108864 or 64MiB',
      'truba.yaml:10: the kind "mail" has no setting "repeat"; did you mean repeats?',
      "truba.yaml:13: the number 3 is already used by another kind, at truba.yaml:12",
      'truba.yaml:14: delay of the kind "again" is a list; it must be a duration from 0s to 3652d12h, such as 500ms, 30s, 1m30s, 2h or 7d; a plain number is seconds',
      'truba.yaml:14: the kind "again" has no number; it must be a whole number from 1 to 4,294,967,295',
      'truba.yaml:15: the kind "plain" must have settings, including at least "number"',
    ]);
  });

  test("rejects a duplicate session kind, and settings that are not a map", () => {
    assert.deepEqual(problems({ file: "sessions:\n  a: {number: 1}\n  a: {number: 2}\n" }), [
      "truba.yaml:3: duplicate key",
    ]);
    assert.deepEqual(problems({ file: "sessions: [a]\n" }), [
      "truba.yaml:1: sessions must map each kind's name to its settings",
    ]);
    assert.match(
      problems({ file: "a: &x {number: 1}\nsessions: {b: *x}\n" }).join(),
      /must have settings/,
    );
  });

  test("all session kinds can be written on one line", () => {
    const all = Array.from({ length: 5 }, (_, at) => line(at).trim()).join(", ");
    const { sections } = load({ file: `sessions: {${all}}` });
    assert.equal(sections.sessions?.length, 5);
  });

  test("__proto__ and constructor are ordinary names for session kinds", () => {
    const file = "sessions:\n  __proto__: {number: 1}\n  constructor: {number: 2}\n";
    assert.deepEqual(
      load({ file }).sections.sessions?.map(({ name }) => name),
      ["__proto__", "constructor"],
    );
    refuses({ file: "sessions: {a: {number: 1, __proto__: 2}}" }, /no setting "__proto__"/);
  });

  test("a kind name with a leading space is rejected instead of trimmed", () => {
    refuses({ file: 'sessions: {" mail": {number: 1}}' }, /must have a name/);
  });

  test("P8: the file may define at most 256 session kinds", () => {
    assert.deepEqual(problems({ file: kindsFile(256) }), []);
    assert.equal(load({ file: kindsFile(256) }).sections.sessions?.length, 256);
    assert.deepEqual(problems({ file: kindsFile(257) }), [
      "truba.yaml:1: there are 257 session kinds; the limit is 256",
    ]);
  });

  test("the state machine accepts every set of kinds that the file accepts", async () => {
    const number = fc.oneof(
      fc.integer({ min: -2, max: 2 ** 33 }),
      fc.constantFrom(1, 2, 0.5, 1.0005),
    );
    const setting = fc.constantFrom("delay", "spread", "repeats", "length", "silence");
    const kind = fc.tuple(fc.integer({ min: 0, max: 5 }), fc.dictionary(setting, number));
    const name = fc.oneof(fc.string({ maxLength: 70 }), fc.constantFrom("a", "b", "__proto__"));
    await fc.assert(
      fc.property(fc.array(fc.tuple(name, kind), { maxLength: 4 }), (all) => {
        const lines = all.map(([key, [id, settings]]) => {
          const parts = Object.entries(settings).map(([part, value]) => `${part}: ${value}`);
          return `  ${JSON.stringify(key)}: {${[`number: ${id}`, ...parts].join(", ")}}\n`;
        });
        const { values, sections } = load({ file: `sessions:\n${lines.join("")}` });
        if (values === undefined) return;
        assert.equal(sections.sessions?.length, all.length);
        assert.deepEqual(checkKinds(sections.sessions ?? []), []);
      }),
      { numRuns: byRound({ short: 50, long: 500 }) },
    );
  });
});

suite("TLS files", () => {
  test("tls-cert and tls-key require each other, and tls-client-ca requires both", () => {
    assert.deepEqual(problems({ flags: { tlsCert: "a" } }), [
      "--tls-cert: tls-cert requires tls-key, the certificate's private key",
    ]);
    assert.deepEqual(problems({ flags: { tlsKey: "a" } }), [
      "--tls-key: tls-key requires tls-cert, the matching certificate",
    ]);
    assert.match(
      problems({ flags: { tlsClientCa: "a" } }).join(),
      /^--tls-client-ca: .* requires tls-cert and tls-key/,
    );
  });

  test("reports TLS files that are missing or contain no PEM data", () => {
    const flags = { tlsCert: "a.crt", tlsKey: "a.key", tlsClientCa: "ca" };
    assert.deepEqual(problems({ flags, others: { "a.key": "secret", ca: "" } }), [
      "--tls-cert: a.crt does not exist",
      "--tls-key: a.key contains no PEM data",
      "--tls-client-ca: ca contains no PEM data",
    ]);
  });

  test("reports a corrupt certificate file instead of treating it as an empty CA list", () => {
    const broken = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    const found = problems({
      flags: { tlsCert: "a", tlsKey: "b", tlsClientCa: "c" },
      others: { a: broken, b: broken, c: "-----BEGIN X-----" },
    });
    assert.match(found[0] ?? "", /^--tls-cert: a contains a certificate that cannot be read: /);
    assert.equal(
      found[2],
      "--tls-client-ca: c is truncated: a BEGIN line has no matching END line",
    );
  });
});
