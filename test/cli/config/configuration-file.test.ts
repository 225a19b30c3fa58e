/** What the configuration file may contain, and the line number reported for each problem. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { ConfigurationFiles } from "../../../src/cli/config/configuration-file.ts";
import { loadConfiguration } from "../../../src/cli/config/configuration.ts";
import { filesOf, load, problems, refuses } from "./configuration-fixture.ts";

suite("the configuration file", () => {
  test("numbers in the file are validated as written, not as YAML interprets them", () => {
    refuses({ file: "partitions: 1e1" }, /^truba\.yaml:1: partitions is "1e1"/);
    refuses({ file: "partitions: 0x10" }, /is "0x10"/);
    assert.equal(load({ file: "name: 007\ninsecure: true" }).values?.name, "007");
  });

  test("accepts an empty file, a file with only a comment, and an empty document", () => {
    for (const file of ["", "# nothing\n", "---\n", "{}"]) assert.deepEqual(problems({ file }), []);
  });

  for (const [place, file, source] of [
    ["after the only colon", "partitions:\u00a02", "1: has a no-break space (U+00A0) in column 12"],
    ["after a later colon", "name: a\npartitions:\u00a02", "2: has a no-break space"],
    ["as indentation", "sessions:\n\u00a0\u00a0job:", "2: has a no-break space"],
    ["on an empty line", "name: a\n\u202f\npartitions: 2", "2: has a no-break space (U+202F)"],
    ["before a comment", "name: a\u00a0# first", "1: has a no-break space"],
    ["between a path and a comment", "data: ./a\u00a0# first", "1: has a no-break space"],
    ["of another script", "name: a\npartitions:\u30002", "2: has a special space (U+3000)"],
    ["that is a tab", "sessions:\n\tjob:\n\t\tnumber: 1", "2: is indented with a tab"],
  ] as const)
    test(`a hidden blank ${place} is named as the cause`, () => {
      const [first = ""] = problems({ file });
      assert.ok(first.startsWith(`truba.yaml:${source}`), first);
    });

  test("a tab or a no-break space is no problem where YAML allows it", () => {
    const file = "partitions:\t2\u00a0\n\t\n# a\u00a0comment\ndata: my\u00a0data\n";
    assert.deepEqual(problems({ file }), []);
    assert.equal(problems({ file: "# a\u00a0b\ndata: my\u00a0data\npartitions: 0" }).length, 1);
  });

  test("a no-break space before or after a path is not part of it", () => {
    assert.equal(load({ file: "data: \u00a0./a\u00a0" }).values?.data, "./a");
  });

  for (const [title, file, expected] of [
    ["an empty value", "name: a\npartitions:\n", /^truba\.yaml:2: partitions is empty/],
    ["a null value", "partitions: ~\n", /^truba\.yaml:1: partitions is empty/],
    [
      "a list as a value",
      "a:\n  b\nlisten: [a]\n",
      /^truba\.yaml:3: "listen" must be a single value/m,
    ],
    [
      "an alias",
      "name: &x a\ncluster-name: *x\n",
      /^truba\.yaml:2: "cluster-name" must be a single value/,
    ],
    ["a duplicate key", "name: a\nname: b\n", /^truba\.yaml:2: duplicate key/],
    ["a list at the top level", "- a\n", /^truba\.yaml:1: must consist of NAME: VALUE lines/],
    ["a string at the top level", "hello", /^truba\.yaml:1: must consist of NAME: VALUE lines/],
    [
      "a map as a key",
      "? {a: b}\n: c\n",
      /^truba\.yaml:1: the name of an option must be plain text/,
    ],
    ["invalid YAML", 'name: "a\n', /^truba\.yaml:\d: is not valid YAML/],
    ["an unknown tag", "name: !x a\n", /^truba\.yaml:1: is not valid YAML: Unresolved tag/],
    ["two documents", "name: a\n---\nname: b\n", /^truba\.yaml:\d: is not valid YAML/],
    [
      "the config option",
      "config: b.yaml\n",
      /^truba\.yaml:1: "config" is not a valid option in the configuration file/,
    ],
    [
      "the key __proto__",
      "__proto__: b\n",
      /^truba\.yaml:1: "__proto__" is not a valid option in the configuration file/,
    ],
    ["deep nesting", "[".repeat(60_000), /^truba\.yaml: is nested too deeply/],
    ["more than 64 KiB", "#".repeat(65_537), /^truba\.yaml: is 65,537 bytes; the limit is 65,536/],
  ] as const) {
    test(`rejects a configuration file with ${title}`, () => {
      const found = problems({ file });
      assert.match(found.join("\n"), expected);
    });
  }

  for (const [title, piece] of [
    ["brackets", "["],
    ["brackets on separate lines", "{\n"],
    ["dashes", "- "],
    ["explicit keys", "? "],
    ["maps in one line", "a: "],
  ] as const) {
    test(`P8: rejects deep nesting by ${title} before the YAML parser runs`, () => {
      const found = problems({ file: piece.repeat(65_536 / piece.length) });
      assert.deepEqual(found, [
        "truba.yaml: is nested too deeply; it must consist of NAME: VALUE lines",
      ]);
    });
  }

  test("P8: the parser handles the deepest indentation that fits in the size limit", () => {
    for (const piece of ["a:", "-", "- - - - - - - -"]) {
      let file = "";
      for (let depth = 0; file.length + depth + piece.length < 65_500; depth += piece.length) {
        file += `${" ".repeat(depth)}${piece}\n`;
      }
      assert.equal(problems({ file }).length, 1);
    }
  });

  test("reports a configuration file that is not UTF-8", () => {
    const text = "# Zürich\npartitions: 8\n";
    refuses({ file: Buffer.from(text, "latin1") }, /is not valid UTF-8 at line 1/);
    refuses({ file: Buffer.from(text, "utf16le") }, /is encoded in UTF-16/);
  });

  test("accepts a byte order mark and LF, CRLF or CR line endings", () => {
    for (const end of ["\n", "\r\n", "\r"]) {
      const file = `\ufeff# a comment${end}partitions: 8${end}name: a${end}`;
      const { values, sources } = load({ file });
      assert.deepEqual([values?.partitions, values?.name], [8, "a"]);
      assert.equal(sources.get("name"), "truba.yaml:3");
    }
  });

  test("suggests quotes for a value that starts with a YAML indicator", () => {
    for (const file of ["listen: [::1]:8765", "documents:\n  peers:\n  - [::1]:80"])
      refuses({ file }, /begins with \[ must be quoted$/);
  });

  test("truba.yaml is optional, but an explicitly named file must exist", () => {
    assert.deepEqual(problems({}), []);
    assert.deepEqual(problems({ flags: { config: "x.yaml" } }), ["x.yaml: does not exist"]);
    const environment = { TRUBA_CONFIG: "y.yaml" };
    assert.deepEqual(problems({ environment }), ["y.yaml: does not exist"]);
  });

  test("--config overrides TRUBA_CONFIG and the default file", () => {
    const files = filesOf({
      "a.yaml": "partitions: 5",
      "b.yaml": "partitions: 0",
      "truba.yaml": "x: y",
    });
    const flags = { config: "a.yaml" };
    const { values } = loadConfiguration({ flags, environment: { TRUBA_CONFIG: "b.yaml" }, files });
    assert.equal(values?.partitions, 5);
  });

  test("reports a configuration file that cannot be read", () => {
    const files: ConfigurationFiles = {
      read() {
        throw new Error("EISDIR: illegal operation on a directory, read");
      },
    };
    const { problems: found } = loadConfiguration({ flags: {}, environment: {}, files });
    assert.match(found[0]?.text ?? "", /cannot be read: EISDIR/);
  });
});
