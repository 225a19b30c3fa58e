/** Environment variables in truba.yaml and in the files that handlers refer to. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { load, problems } from "./configuration-fixture.ts";

const environment = { HOST: "app.example", TOKEN: "SECRET", EMPTY: "", N: "8", TRUBA_OWN: "$N" };
const queue = (...lines: string[]): string => ["queues:\n  mails:", ...lines].join("\n    ");
const withHeaders = queue("handler: http://127.0.0.1/", "headers-file: f");

suite("variables in the configuration", () => {
  const { TRUBA_OWN: _, ...plain } = environment;

  test("variables are expanded in options, lists and sections", () => {
    const file = [
      "partitions: ${N}\ncluster-name: ${TRUBA_OWN}\njoin:\n  - ${HOST}:1",
      queue("handler: http://${HOST}/mail", "concurrency: $N"),
    ].join("\n");
    const { values, sections } = load({ file, environment });
    assert.deepEqual(
      [values?.partitions, values?.clusterName, values?.join],
      [8, "$N", [{ host: "app.example", port: 1 }]],
    );
    const [handler] = sections.handlers;
    assert.deepEqual([handler?.shownUrl, handler?.concurrency], ["http://app.example/mail", 8]);
  });

  test("variables are expanded in headers, and other dollar signs are kept", () => {
    for (const [written, value] of [
      ["Bearer ${TOKEN}", "Bearer SECRET"],
      ["Bearer $TOKEN", "Bearer SECRET"],
      ["${NONE:-a b}${EMPTY:-c}${EMPTY-d}${NONE-e}${N:-f}${N:?why}", "a bce88"],
      ["$${TOKEN} $$TOKEN", "${TOKEN} $TOKEN"],
      ["pa$$word a$TOKEN $batch $2a$10$X 5$", "pa$$word a$TOKEN $batch $2a$10$X 5$"],
    ]) {
      const others = { f: `# \${NONE}\nA: ${written}` };
      const { sections } = load({ file: withHeaders, others, environment: plain });
      assert.deepEqual(sections.handlers[0]?.headers, { a: value });
    }
  });

  test("a URL path that comes from a variable is hidden in the displayed URL", () => {
    const file = queue("handler: http://${HOST}/hooks/${TOKEN}");
    const [handler] = load({ file, environment: plain }).sections.handlers;
    assert.equal(handler?.url.pathname, "/hooks/SECRET");
    assert.equal(handler.shownUrl, "http://app.example/…");
  });

  for (const [file, f, problem] of [
    [
      queue("handler: http://${NONE}/"),
      "",
      /:3: handler needs the variable NONE, which is not set/,
    ],
    ["name: a${EMPTY}", "", /:1: name needs the variable EMPTY, which is empty/],
    ["join:\n  - $NONE:1", "", /:2: join needs the variable NONE/],
    ["name: ${constructor}", "", /needs the variable constructor/],
    ["name: ${SECRET", "", /:1: name has a \$\{ that is neither/],
    ["name: ${NONE:-${N}}", "", /:1: name has a \$\{ that is neither/],
    ["queues:\n  ${N}:\n    handler: http://127.0.0.1/", "", /:2: key "\$\{N\}" contains a var/],
    [withHeaders, "A: SECRET ${NONE}", /:4: f line 1 needs the variable NONE/],
    [withHeaders, "A: ${LINES}", /:4: f line 1 must be NAME: VALUE/],
    ["partitions: ${TOKEN}", "", /:1: partitions is "\$\{TOKEN\}"; it must be a whole number/],
    [queue("handler: http://127.0.0.1/", "timeout: ${TOKEN}"), "", /timeout .* is "\$\{TOKEN\}"/],
    [queue("handler: http://127.0.0.1/", "secret-file: ${TOKEN}"), "", /TOKEN\} does not exist/],
    ["peer-token-file: ${TOKEN}", "", /:1: \$\{TOKEN\} does not exist/],
    ["peer-token-file: f", "${TOKEN}\n", /:1: f contains a variable/],
  ] as const)
    test(`rejects the variable in ${JSON.stringify(file)} with the file ${JSON.stringify(f)}`, () => {
      const given = { file, others: { f }, environment: { ...plain, LINES: "SECRET\r\nB: c" } };
      const [found = "", ...more] = problems(given);
      assert.match(found, problem);
      assert.doesNotMatch(found, /SECRET/);
      assert.deepEqual(more, []);
    });
});
