/** The example file in docs/reference/configuration.md is valid, and shows every option once. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { keyOf, optionNames, options } from "../src/cli/config/options.ts";
import { kindDefaults } from "../src/machines/sessions/kinds.ts";
import { load } from "./cli/config/configuration-fixture.ts";
import { repository } from "./support/repository.ts";

// @inputs docs/reference/configuration.md

const page = readFileSync(join(repository, "docs/reference/configuration.md"), "utf8");
const file = /```yaml\n([^]*?)```/.exec(page)?.[1] ?? "";
/** The files that the example names do not exist on this machine. */
const withoutFiles = file.replaceAll(/^ *(tls-[\w-]+|peer-token-file): .*$/gm, "");

suite("docs/reference/configuration.md", () => {
  test("the example truba.yaml is valid apart from its missing files", () => {
    const missing = load({ file }).problems.map(({ text }) => text);
    assert.deepEqual(missing, [
      "/etc/truba/node.crt does not exist",
      "/etc/truba/node.key does not exist",
      "/etc/truba/ca.crt does not exist",
      "/etc/truba/peer-token does not exist",
      "/etc/truba/peer-token does not exist",
    ]);
    assert.deepEqual(load({ file: withoutFiles }).problems, []);
  });

  test("the example has every option, with its default if it has one", () => {
    const shown = load({ file });
    const { values } = load({ file: withoutFiles });
    const defaults = load({}).values;
    for (const name of optionNames) {
      if (options[name].inFile === false) continue;
      assert.match(shown.sources.get(name) ?? "", /^truba\.yaml:/, `${keyOf(name)} is not there`);
      if (options[name].default !== undefined)
        assert.deepEqual(values?.[name], defaults?.[name], `${keyOf(name)} is not at its default`);
    }
  });

  test("the example's session kind shows the defaults", () => {
    const [kind] = load({ file: withoutFiles }).sections.sessions ?? [];
    assert.deepEqual(kind, { ...kindDefaults, name: "checkout", number: 1 });
  });
});
