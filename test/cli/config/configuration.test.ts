/** Loading the configuration from its four sources, with all problems reported together. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { problemsText } from "../../../src/cli/config/configuration-problem.ts";
import { environmentNameOf, keyOf, optionNames, options } from "../../../src/cli/config/options.ts";
import { load, problems, refuses } from "./configuration-fixture.ts";
import { byRound } from "../../support/round.ts";

suite("configuration", () => {
  test("every option has its default when nothing is configured", () => {
    const { values, problems: found, sources } = load({});
    assert.deepEqual(found, []);
    assert.deepEqual(values, {
      config: undefined,
      data: "./data",
      waitForData: 0,
      listen: { host: "127.0.0.1", port: 8765 },
      http: { host: "127.0.0.1", port: 8080 },
      advertise: undefined,
      join: undefined,
      deadAfter: 10_000,
      rebuildAfter: 300_000,
      rebalanceAfter: 60_000,
      peerTokenFile: undefined,
      insecure: false,
      tlsCert: undefined,
      tlsKey: undefined,
      tlsClientCa: undefined,
      httpOrigins: undefined,
      replicationFactor: undefined,
      placement: undefined,
      partitions: undefined,
      clusterName: "Truba",
      name: undefined,
      diskReserveBytes: undefined,
      documentPeers: undefined,
      documentPeerTokenFile: undefined,
      documentHistoryDays: undefined,
      log: "own",
      logSchema: "truba",
      maxMemory: undefined,
      logPasswordFile: undefined,
      logDurableStorage: false,
      archive: undefined,
      archiveRestore: false,
      archiveEvery: 1_000,
      archiveKeep: 604_800_000,
      archiveBackupEvery: 3_600_000,
      archiveClaim: false,
      archiveSingleWriter: false,
      archiveEndpoint: undefined,
      archiveRegion: undefined,
      archiveCredentialsFile: undefined,
      documentKeep: undefined,
      logLevel: "info",
      shutdownSeconds: 10,
      walSegmentBytes: 67_108_864,
      requestIdsBytes: 536_870_912,
    });
    assert.equal(sources.get("clusterName"), "default");
  });

  test("precedence is flags, then the environment, then the file, then the defaults", () => {
    const file = "partitions: 4\ndata: /from/file\nname: file\n# a comment\nlog-level: warn\n";
    const environment = { TRUBA_PARTITIONS: "5", TRUBA_NAME: "environment", HOME: "/root" };
    const { values, sources } = load({ flags: { partitions: "6", json: true }, environment, file });
    assert.equal(values?.partitions, 6);
    assert.equal(values?.name, "environment");
    assert.equal(values?.data, "/from/file");
    assert.equal(values?.logLevel, "warn");
    assert.equal(values?.replicationFactor, undefined);
    assert.equal(sources.get("partitions"), "--partitions");
    assert.equal(sources.get("name"), "TRUBA_NAME");
    assert.equal(sources.get("logLevel"), "truba.yaml:5");
  });

  test("reports the problems of all sources together, each with its location", () => {
    const found = problems({
      file: "\npartitions: many\ncluster_name: x\n",
      environment: { TRUBA_REPLICATION_FACTOR: "9", TRUBA_PARTITION: "1" },
      flags: { logLevel: "loud" },
      unplaced: ["--lissten", "x"],
    });
    assert.deepEqual(found, [
      'truba.yaml:2: partitions is "many"; it must be a whole number from 1 to 1,024',
      'truba.yaml:3: "cluster_name" is not a valid option in the configuration file; did you mean cluster-name?',
      'TRUBA_REPLICATION_FACTOR: replication-factor is "9"; it must be a whole number from 1 to 7',
      "TRUBA_PARTITION: unknown option; did you mean TRUBA_PARTITIONS?",
      '--log-level: log-level is "loud"; it must be one of debug, info, warn, error, silent',
      "--lissten: unknown option; did you mean --listen?",
    ]);
  });

  test("placement options are read from every source and validated", () => {
    const { values } = load({
      file: "placement: spread\n",
      environment: { TRUBA_REBUILD_AFTER: "10m" },
      flags: { rebalanceAfter: "5" },
    });
    const { placement, rebuildAfter, rebalanceAfter } = values ?? {};
    assert.deepEqual([placement, rebuildAfter, rebalanceAfter], ["spread", 600_000, 5_000]);
    assert.deepEqual(problems({ flags: { placement: "sparse" } }), [
      '--placement: placement is "sparse"; it must be one of full, spread',
    ]);
    assert.match(problems({ flags: { rebuildAfter: "0" } }).join(), /rebuild-after is "0"/);
    const flags = { placement: "spread", log: "postgres://app@db/shop" };
    assert.match(problems({ flags }).join(), /placement applies only to the built-in log/);
  });

  test("an invalid value is reported even if another source overrides it", () => {
    assert.equal(problems({ file: "partitions: 0", flags: { partitions: "4" } }).length, 1);
  });

  test("an invalid configuration yields no values", () => {
    assert.equal(load({ flags: { partitions: "0" } }).values, undefined);
  });

  test("the printed list of problems starts with their count", () => {
    const text = problemsText(load({ flags: { partitions: "0", name: "" } }).problems);
    assert.match(text, /^The configuration has 2 problems:\n {2}--partitions: .*\n {2}--name: .*$/);
  });

  for (const text of [
    "1e3",
    "-1",
    "0",
    "1025",
    "1,02",
    "4 5",
    "+4",
    "04",
    "4.0",
    "0x4",
    "NaN",
    "9".repeat(400),
    "٤",
  ]) {
    test(`rejects partitions ${JSON.stringify(text.slice(0, 9))} from every source and states the range`, () => {
      for (const given of [
        { flags: { partitions: text } },
        { environment: { TRUBA_PARTITIONS: text } },
        { file: `partitions: ${JSON.stringify(text)}` },
      ]) {
        const found = problems(given);
        assert.equal(found.length, 1, found.join("\n"));
        assert.match(
          found[0] ?? "",
          /partitions is (empty|"[^"]+"); it must be a whole number from 1 to 1,024$/,
        );
        assert.ok((found[0] ?? "").length < 250);
      }
    });
  }

  test("accepts the minimum and the maximum of an option's range", () => {
    for (const text of ["1", "1024"])
      assert.deepEqual(problems({ flags: { partitions: text } }), []);
  });
});

suite("options", () => {
  test("an empty value for the place of the data is refused, in a variable and in the file", () => {
    for (const name of ["log", "logSchema", "archive", "archiveEndpoint", "join"] as const) {
      const isEmpty = new RegExp(`${keyOf(name)} is empty; it must be`);
      refuses({ environment: { [environmentNameOf(name)]: "" } }, isEmpty);
      refuses({ file: `${keyOf(name)}: null` }, isEmpty);
    }
  });

  test("PostgreSQL options are refused unless log is set", () => {
    const flags = { logSchema: "jobs" };
    refuses({ flags }, /^--log-schema: .* but log is not set; .* or to "own"/);
    assert.deepEqual(problems({ flags: { ...flags, log: "own" } }), []);
  });

  test("listening on a non-loopback address without tokens requires --insecure", () => {
    for (const listen of [
      "0.0.0.0:8765",
      "[::]:8765",
      "10.0.0.1:1",
      "example.org:80",
      "[::ffff:10.0.0.1]:1",
    ]) {
      const found = problems({ flags: { listen } });
      assert.equal(found.length, 1, listen);
      assert.match(found[0] ?? "", /^--listen: .* without authentication.* --insecure$/);
      assert.deepEqual(problems({ flags: { listen, insecure: true } }), []);
      assert.deepEqual(
        problems({ flags: { listen }, environment: { TRUBA_INSECURE: "true" } }),
        [],
      );
    }
    for (const listen of [
      "127.0.0.1:1",
      "127.3.2.1:0",
      "[::1]:8765",
      "[0:0:0:0:0:0:0:1]:1",
      "localhost:1",
      "[::ffff:127.0.0.1]:1",
    ]) {
      assert.deepEqual(problems({ flags: { listen } }), [], listen);
    }
  });

  test('a non-loopback HTTP address also requires --insecure, and "off" disables HTTP', () => {
    const found = problems({ flags: { http: "0.0.0.0:80", listen: "0.0.0.0:81" } });
    assert.deepEqual(
      found.map((text) => text.replace(/ is reachable.*/, "")),
      ["--listen: 0.0.0.0:81", "--http: 0.0.0.0:80"],
    );
    assert.equal(load({ flags: { http: "off" } }).values?.http, "off");
    refuses({ flags: { http: "on" } }, /http is "on"; it must be off or HOST:PORT/);
  });

  test("a node with a token may listen on non-loopback addresses", () => {
    const file = `tokens:\n  - {name: app, role: write, sha256: ${"ab".repeat(32)}}\n`;
    assert.deepEqual(problems({ file, flags: { listen: "0.0.0.0:1", http: "[::]:80" } }), []);
    assert.equal(problems({ file: "tokens: []\nlisten: 0.0.0.0:1\n" }).length, 1);
  });

  test("http-origins are normalized to the form that browsers send", () => {
    const given = ["https://App.example:443/", "http://localhost:3000"];
    const read = ["https://app.example", "http://localhost:3000"];
    for (const source of [
      { flags: { httpOrigins: given.join(", ") } },
      { file: `http-origins: [ "${given.join('", "')}" ]` },
    ])
      assert.deepEqual(load(source).values?.httpOrigins, read);
    for (const bad of [
      "",
      "*",
      "null",
      "https://a/x",
      "https://*.example",
      "https://me@a",
      "https:a",
      "ftp://a",
      "a.example",
      "https://a,",
    ]) {
      refuses({ flags: { httpOrigins: bad } }, /http-origins is .* origins such as/);
    }
  });

  test("an IPv6 address is written in brackets", () => {
    assert.deepEqual(load({ flags: { listen: "[::1]:9" } }).values?.listen, {
      host: "::1",
      port: 9,
    });
  });

  for (const listen of [
    "::1:8765",
    "8765",
    ":8765",
    "localhost",
    "localhost:",
    "a:b",
    "127.0.0.1:65536",
    "127.0.0.300:1",
    "[::g]:1",
    "[]:1",
    "[127.0.0.1]:1",
    "a b:1",
    "http://a:1",
    "127.0.0.1:08",
    "-a:1",
  ]) {
    test(`rejects the listen address ${JSON.stringify(listen)}`, () => {
      refuses({ flags: { listen } }, /^--listen: listen is .* must be HOST:PORT/);
    });
  }

  test("port 0 is allowed for listen but not for advertise", () => {
    assert.equal(problems({ flags: { advertise: "127.0.0.1:0" } }).length, 1);
    assert.deepEqual(problems({ flags: { listen: "127.0.0.1:0" } }), []);
  });

  test("P8: cluster and node names are limited in bytes and exclude control characters", () => {
    assert.equal(
      load({ flags: { clusterName: "Warehouse 13" } }).values?.clusterName,
      "Warehouse 13",
    );
    for (const clusterName of ["a\tb", "a\nb", "a\u202eb", "é".repeat(33), "\ud800"]) {
      assert.equal(problems({ flags: { clusterName } }).length, 1, JSON.stringify(clusterName));
    }
    for (const name of ["a b", "é", "a".repeat(65)])
      assert.equal(problems({ flags: { name } }).length, 1);
  });

  test("rejects an unknown option or an invalid peer list from every source", () => {
    for (const name of ["webhooks", "document-peers"]) {
      const variable = `TRUBA_${name.toUpperCase().replaceAll("-", "_")}`;
      assert.equal(problems({ file: `${name}: "1"` }).length, 1);
      assert.equal(problems({ environment: { [variable]: "1" } }).length, 1);
      assert.equal(problems({ unplaced: [`--${name}=1`] }).length, 1);
    }
  });

  test("ignores the variables that Kubernetes sets for a service named truba", () => {
    const environment = {
      TRUBA_SERVICE_HOST: "10.0.0.1",
      TRUBA_SERVICE_PORT: "8765",
      TRUBA_SERVICE_PORT_RESP: "8765",
      TRUBA_PORT: "tcp://10.0.0.1:8765",
      TRUBA_PORT_8765_TCP: "tcp://10.0.0.1:8765",
      TRUBA_PORT_8765_TCP_ADDR: "10.0.0.1",
      TRUBA_PEERS_SERVICE_HOST: "10.0.0.1",
    };
    assert.deepEqual(problems({ environment }), []);
  });

  test("TRUBA_ADDRESS is ignored unless it looks like a listen address", () => {
    assert.deepEqual(problems({ environment: { TRUBA_ADDRESS: "db-1:8765" } }), []);
    refuses({ environment: { TRUBA_ADDRESS: "0.0.0.0:8765" } }, /did you mean TRUBA_LISTEN/);
  });

  test("every option accepts its own default through its environment variable", () => {
    for (const name of optionNames) {
      const standard = options[name].default;
      const environment = standard === undefined ? {} : { [environmentNameOf(name)]: standard };
      const { sources, problems: found } = load({ environment });
      assert.deepEqual(found, []);
      if (standard !== undefined) assert.equal(sources.get(name), environmentNameOf(name));
    }
  });

  test("reports unknown flags with the closest option, and reports stray arguments", () => {
    assert.deepEqual(problems({ unplaced: ["--partitons", "5", "--data-dir=/x", "stray"] }), [
      "--partitons: unknown option; did you mean --partitions?",
      "--data-dir: unknown option; did you mean --data?",
      "stray: unexpected argument",
    ]);
  });
});

suite("configuration fuzzing", () => {
  const junk = fc.oneof(
    fc.string({ unit: "binary" }),
    fc.string(),
    fc.constantFrom(
      "[",
      "{",
      "&a",
      "*a",
      "? ",
      "!!int 5",
      "\0",
      "1e999",
      "-",
      "|",
      "--- ...",
      "\u2028",
    ),
    fc.nat().map(String),
  );
  const names = fc.constantFrom(...optionNames);

  test("loading arbitrary input never throws and yields either values or problems", async () => {
    const flags = fc.dictionary(names, fc.oneof(junk, fc.anything()));
    const environment = fc.dictionary(
      fc.oneof(
        names.map(environmentNameOf),
        junk.map((s) => `TRUBA_${s}`),
      ),
      junk,
    );
    const lines = fc.array(fc.tuple(fc.oneof(names.map(keyOf), junk), junk));
    const file = fc.oneof(
      lines.map((all) => all.map(([key, value]) => `${key}: ${value}`).join("\n")),
      fc.uint8Array({ maxLength: 200 }),
    );
    await fc.assert(
      fc.property(flags, environment, file, fc.array(junk), (f, e, text, unplaced) => {
        const { values, problems: found } = load({
          flags: f,
          environment: e,
          file: text,
          unplaced,
        });
        assert.equal(values === undefined, found.length > 0);
        for (const { text: said } of found) assert.ok(said.length > 0);
        if (values === undefined) return;
        const { partitions = 1 } = values;
        assert.ok(Number.isInteger(partitions) && partitions >= 1 && partitions <= 1_024);
        for (const address of [values.listen, values.http]) {
          if (values.insecure || address === "off") continue;
          const host = address.host.toLowerCase();
          assert.ok(["127.", "::", "lo"].some((start) => host.startsWith(start)));
        }
      }),
      { numRuns: byRound({ short: 100, long: 500 }) },
    );
  });

  test("partitions accepts exactly the integers from 1 to 1,024", async () => {
    await fc.assert(
      fc.property(fc.integer(), (number) => {
        const found = problems({ flags: { partitions: String(number) } });
        assert.equal(found.length === 0, number >= 1 && number <= 1_024);
      }),
    );
  });
});
