/** The style of the repository (floors, cycles, seams, names), and its checker. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { checkReferences, Pages, ruleIds, titlesOf } from "../scripts/checks/tidy/references.ts";
import { Source } from "../scripts/checks/tidy/source.ts";
import { checkAll, findingText, readSources } from "../scripts/checks/tidy/tidy.ts";
import { repository } from "./support/repository.ts";

// @inputs all

suite("the style of the repository", () => {
  const sources = readSources(repository);

  test("the code has no violation of floors, cycles, seams, names or headers", () => {
    const findings = checkAll(sources).map(findingText);
    assert.equal(findings.length, 0, `\n${findings.join("\n")}\n`);
  });

  test("every file, heading and rule id that code or docs refer to exists", () => {
    const findings = checkReferences(repository, sources).map(findingText);
    assert.equal(findings.length, 0, `\n${findings.join("\n")}\n`);
  });

  test("reports references to missing files, headings and rules", () => {
    const lines = [
      "docs/nothing.md",
      "docs/inside/raft.md#nothing",
      "(P42)",
      "(P4, D99)",
      "(Q999)",
      'test("S99: a title")',
      "DESIGN §4",
      "see node/requests.ts",
      "`src/node/store`",
    ];
    const fine = [
      "docs/inside/raft.md#invariants",
      "(P1, P10; S3, Q100)",
      "a P99 of 5 ms",
      "node/turns.ts, `src/node/`",
    ];
    const source = new Source(
      "src/base/a.ts",
      [...lines, ...fine].map((one) => `// ${one}`).join("\n"),
    );
    assert.deepEqual(
      checkReferences(repository, [source])
        .filter(({ path }) => path === source.path)
        .map(({ line }) => line),
      [1, 2, 3, 4, 5, 6, 7, 8, 9],
    );
  });

  test("no two numbered rules have the same id", () => {
    const rules = ruleIds(new Pages(repository));
    assert.deepEqual(
      rules.filter((id, at) => rules.indexOf(id) !== at),
      [],
    );
  });

  test("every numbered rule has a test with its id in the title", () => {
    const titles = sources
      .filter(({ path }) => path.endsWith(".test.ts"))
      .flatMap(({ text }) => titlesOf(text));
    const tested = new Set(titles.join().match(/\b[PQSD]\d+\b/g));
    const rules = ruleIds(new Pages(repository));
    assert.ok(rules.length > 50, `the index defines only ${rules.length} rules`);
    assert.deepEqual(
      rules.filter((id) => !tested.has(id)),
      [],
    );
  });
});

/** `finds`: all expected findings, as `line: rule`. */
const planted = [
  {
    title: "accepts an import of a lower floor",
    path: "src/wal/a.ts",
    text: `/** A. */\nimport { x } from "../base/x.ts";\nexport const y = x;\n`,
  },
  {
    title: "reports an import of a higher floor",
    text: `/** A. */\nimport { x } from "../wal/x.ts";\nexport const y = x;\n`,
    finds: ["2: floor"],
  },
  {
    title: "reports a type import of the same floor",
    path: "src/wal/a.ts",
    text: `/** A. */\nimport type { X } from "../state/x.ts";\nexport type Y = X;\n`,
    finds: ["2: floor"],
  },
  {
    title: "a re-export, a dynamic import and an import type are imports",
    path: "src/raft/a.ts",
    text: `/** A. */\nexport * from "../wal/a.ts";\nexport const b = () => import("../log/b.ts");\nexport type C = import("../protocol/c.ts").C;\n`,
    finds: ["2: floor", "3: floor", "4: floor"],
  },
  {
    title: "a folder of the workflow runner imports only the folders before it",
    path: "src/client/workflows/runner/history/a.ts",
    text: `/** A. */\nexport * from "../replay/a.ts";\nexport * from "./b.ts";\nexport * from "../retry/c.ts";\nexport * from "../d.ts";\n`,
    finds: ["4: floor", "5: floor"],
  },
  {
    title: "the client imports base, protocol, slots and patch only",
    path: "src/client/a.ts",
    text: `/** A. */\nimport { a } from "../protocol/a.ts";\nimport { b } from "../raft/b.ts";\nexport const c = [a, b];\n`,
    finds: ["3: floor"],
  },
  {
    title: "the core does not import the library, directly or through deliveries",
    path: "src/node/a.ts",
    text: `/** A. */\nexport * from "../client/a.ts";\nexport * from "../delivery/b.ts";\n`,
    finds: ["2: floor", "3: floor"],
  },
  {
    title: "the demo imports the library as an application does",
    path: "src/cli/demo/a.ts",
    text: `/** A. */\nimport { a } from "../../index.ts";\nimport { b } from "../../embedded/b.ts";\nexport const c = [a, b];\n`,
    finds: ["3: floor"],
  },
  {
    title: "the embedded database loads the servers on demand, and not before",
    path: "src/embedded/a.ts",
    text: `/** A. */\nimport { a } from "../server/a.ts";\nexport const b = () => import("../server/b.ts");\nexport const c = a;\n`,
    finds: ["2: floor"],
  },
  {
    title: "an entry point may import the embedded database, but not the server",
    path: "src/index.ts",
    text: `/** A. */\nexport { a } from "./embedded/a.ts";\nexport { b } from "./server/b.ts";\n`,
    finds: ["3: floor"],
  },
  {
    title: "src does not import tests or the simulator",
    path: "src/cli/a.ts",
    text: `/** A. */\nimport { a } from "../../simulator/a.ts";\nexport const b = a;\n`,
    finds: ["2: floor"],
  },
  {
    title: "the simulator may import the node, but not the server",
    path: "simulator/a.ts",
    text: `/** A. */\nimport { a } from "../src/node/a.ts";\nimport { b } from "../src/server/resp/b.ts";\nexport const c = [a, b];\n`,
    finds: ["3: floor"],
  },
  {
    title: "product code reads no variable of the tests",
    path: "src/cli/a.ts",
    text: `/** A. */\nexport const a = process.env["TRUBA_TEST_A"];\nexport const b = process.env.TEST_ROUND;\n`,
    finds: ["2: test variable", "3: test variable"],
  },
  {
    title: "reports a folder without a floor",
    path: "src/attic/a.ts",
    text: `/** A. */\nexport const a = 1;\n`,
    finds: ["1: floor"],
  },
  {
    title: "a test may import anything",
    path: "test/a.test.ts",
    text: `/** A. */\nimport { a } from "../src/cli/a.ts";\nconsole.log(a, Date.now());\n`,
  },
  {
    title: "only seams may use the clock, randomness and timers",
    path: "src/wal/a.ts",
    text: `/** A. */\nexport const a = Date.now();\nexport const b = new Date();\nexport const c = performance.now();\nexport const d = Math.random();\nsetTimeout(() => {}, 1);\nexport const e = setImmediate;\nexport const f = process.hrtime();\nexport const g = globalThis.setInterval;\n`,
    finds: ["2: seam", "3: seam", "4: seam", "5: seam", "6: seam", "7: seam", "8: seam", "9: seam"],
  },
  {
    title: "a date from a number, a key and a member with a banned name are fine",
    path: "src/wal/a.ts",
    text: `/** A. */\nexport const a = new Date(5);\nexport const b = { process: 1, performance: 2 };\nexport const c = b.process;\nexport interface D { setTimeout(): void; fetch: number }\n`,
  },
  {
    title: "banned words in strings and comments are fine",
    path: "src/wal/a.ts",
    text: "/** Date.now() */\nexport const a = `Math.random() ${1}` + 'process.exit';\n// setTimeout(\n",
  },
  {
    title: "only seams may use files, the network and crypto's randomness",
    path: "src/state/a.ts",
    text: `/** A. */\nimport { readFileSync } from "node:fs";\nimport { createServer } from "node:net";\nimport { randomUUID } from "node:crypto";\nimport { createHash } from "node:crypto";\nexport const a = [readFileSync, createServer, randomUUID, createHash];\n`,
    finds: ["2: seam", "3: seam", "4: seam"],
  },
  {
    title: "a seam may use only its own resource",
    path: "src/base/time/system-clock.ts",
    text: `/** A. */\nexport const a = Date.now();\nexport const b = Math.random();\n`,
    finds: ["3: seam"],
  },
  {
    title: "a server may use the network and the clock, not the process",
    path: "src/server/resp/a.ts",
    text: `/** A. */\nimport { createServer } from "node:net";\nexport const a = [createServer, Date.now()];\nexport const b = process.pid;\n`,
    finds: ["4: seam"],
  },
  {
    title: "reports banned TypeScript constructs",
    text: `/** A. */\nexport const a = 1 as any;\nexport const b = [1][0]!;\nexport enum C { D }\nexport class E { constructor(private f: number) {} }\nexport default a;\nlet g = 1;\nexport let h = g;\n`,
    finds: [
      "2: construct",
      "3: construct",
      "4: construct",
      "5: construct",
      "6: construct",
      "7: construct",
      "8: construct",
    ],
  },
  {
    title: "reports an instanceof that fails in test sandboxes",
    text: `/** A. */\nexport const a = [] instanceof Uint8Array;\nexport const b = [] instanceof Map;\n`,
    finds: ["2: construct"],
  },
  {
    title: "reports to-do comments and silenced checks",
    text: `/** A. */\n// TODO later\n// @ts-ignore\nexport const a = 1; // oxlint-disable-line\n`,
    finds: ["2: comment", "3: comment", "4: comment"],
  },
  {
    title: "reports a file without a header comment",
    text: `export const a = 1;\n/** too late */\n`,
    finds: ["1: header"],
  },
  {
    title: "a header may follow the imports",
    text: `import { b } from "./b.ts";\n/** A. */\nexport const a = b;\n`,
  },
  {
    title: "reports a file that is not kebab-case",
    path: "src/base/walReader.ts",
    text: `/** A. */\nexport const a = 1;\n`,
    finds: ["1: name"],
  },
  {
    title: "a folder named utils and an inner index.ts are found",
    path: "src/base/utils/index.ts",
    text: `/** A. */\nexport const a = 1;\n`,
    finds: ["1: name", "1: name"],
  },
  {
    title: "reports an import without .ts",
    text: `/** A. */\nimport { b } from "./b";\nexport const a = b;\n`,
    finds: ["2: import"],
  },
  {
    title: "reports a file that does not parse",
    text: `/** A. */\nexport const = 1;\n`,
    finds: ["1: syntax"],
  },
];

suite("the style checker", () => {
  for (const { title, path = "src/base/a.ts", text, finds = [] } of planted) {
    test(title, () => {
      const found = checkAll([new Source(path, text)]);
      assert.deepEqual(
        found.map((one) => `${one.line}: ${one.rule}`),
        finds,
        found.map(findingText).join("\n"),
      );
    });
  }

  test("reports a cycle of type imports once, with its path", () => {
    const sources = [
      new Source(
        "src/base/a.ts",
        `/** A. */\nimport type { B } from "./b.ts";\nexport type A = B;\n`,
      ),
      new Source(
        "src/base/b.ts",
        `/** B. */\nimport type { C } from "./c.ts";\nexport type B = C;\n`,
      ),
      new Source("src/base/c.ts", `/** C. */\nexport type { A as C } from "./a.ts";\n`),
    ];
    const found = checkAll(sources).map(findingText);
    assert.equal(found.length, 1);
    assert.match(
      found[0] ?? "",
      /^src\/base\/c\.ts:2: cycle: .*a\.ts → .*b\.ts → .*c\.ts → .*a\.ts/,
    );
  });

  test("a finding names the file, the line and the remedy", () => {
    const [found] = checkAll([
      new Source("src/wal/a.ts", "/** A. */\n\nexport const a = Date.now();\n"),
    ]);
    assert.ok(found !== undefined);
    assert.equal(
      findingText(found),
      "src/wal/a.ts:3: seam: Date.now is for the seams; here, take a Clock (src/base/time/clock.ts)",
    );
  });
});
