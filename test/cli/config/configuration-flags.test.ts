/** The options table as flags, parsed by commander in the same way as for `truba serve`. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { Command } from "@commander-js/extra-typings";
import { configurationFlags, flagTexts } from "../../../src/cli/config/configuration-flags.ts";
import { loadConfiguration } from "../../../src/cli/config/configuration.ts";
import { environmentNameOf, keyOf, optionNames } from "../../../src/cli/config/options.ts";
import { pluck } from "../../support/checks.ts";

function command(): Command {
  const serve = new Command("serve").exitOverride().allowUnknownOption().allowExcessArguments();
  for (const flag of configurationFlags()) serve.addOption(flag);
  return serve;
}

suite("configuration flags", () => {
  test("flags are parsed by name, negative values included, and unknown flags are reported", () => {
    const given = [
      "--replication-factor",
      "1",
      "--partitions",
      "-1",
      "--insecure",
      "--log-levl",
      "x",
    ];
    const serve = command().parse(given, { from: "user" });
    assert.deepEqual(Object.fromEntries(flagTexts(serve.opts())), {
      insecure: "true",
      replicationFactor: "1",
      partitions: "-1",
    });
    const { problems } = loadConfiguration({
      flags: serve.opts(),
      unplaced: serve.args,
      environment: {},
      files: { read: () => undefined },
    });
    assert.deepEqual(pluck(problems, "source"), ["--partitions", "--log-levl"]);
  });

  test("the help lists each flag with its environment variable and its default", () => {
    const help = command().helpInformation().replace(/\s+/g, " ");
    for (const name of optionNames) {
      assert.ok(help.includes(`--${keyOf(name)}`), name);
      assert.ok(help.includes(environmentNameOf(name)), name);
    }
    assert.ok(help.includes("default: 127.0.0.1:8765; TRUBA_LISTEN"));
  });
});
