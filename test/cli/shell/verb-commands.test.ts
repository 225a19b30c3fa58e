/** Shell commands generated from the verb table. These tests need no node. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { Command } from "@commander-js/extra-typings";
import { splitWords } from "../../../src/cli/repl/words.ts";
import { nouns } from "../../../src/cli/shell/nouns.ts";
import { shellVerbs } from "../../../src/cli/shell/shell-verbs.ts";
import { addVerbs } from "../../../src/cli/shell/verb-commands.ts";
import { partitionVerbs } from "../../../src/protocol/verbs/verbs.ts";

/** Returns the output for a command line, or `parsed` if the command would contact a node. */
async function outputOf(line: string): Promise<string> {
  let output = "";
  const write = (text: string): void => void (output += text);
  const program = new Command("truba").exitOverride();
  program.configureOutput({ writeOut: write, writeErr: write }).hook("preAction", () => {
    write("parsed");
    throw new Error("stop");
  });
  const words = (splitWords(Buffer.from(line)) as Buffer[]).map(String);
  addVerbs(program.command(words[0] ?? ""));
  await program.parseAsync(words, { from: "user" }).catch(() => {});
  return output;
}

describe("shell commands for verbs", () => {
  test("every verb has a shell command, except those for MULTI, workers and libraries", () => {
    const offered = shellVerbs.map(({ name }) => name);
    assert.deepEqual(
      partitionVerbs.filter((name) => !offered.includes(name)),
      [
        "record.check",
        "queue.pushbatch",
        "queue.ackmany",
        "queue.reclaim",
        "queue.check",
        "queue.ondead",
        "queue.deaths",
        "queue.report",
        "session.reclaim",
        "workflow.records",
        "workflow.turn",
        "workflow.carry",
        "workflow.emit",
        "workflow.fail",
        "workflow.pushtask",
        "workflow.checktask",
        "workflow.receipt",
        "definition.queue",
        "definition.kind",
        "definition.workflow",
        "definition.contested",
      ],
    );
    for (const name of offered)
      assert.ok(name.replace(/\..*/, "") in nouns, `${name} needs a noun`);
  });

  test("the help of every noun and verb has examples, and they parse", async () => {
    const verbs = shellVerbs.map(({ name }) => name.replace(".", " "));
    for (const command of [...Object.keys(nouns), ...verbs]) {
      const examples = (await outputOf(`${command} --help`)).match(/(?<=\$ truba ).*/g) ?? [];
      assert.notEqual(examples.length, 0, command);
      for (const example of examples) assert.equal(await outputOf(example), "parsed", example);
    }
  });

  test("help shows flags instead of RESP keywords, and hides options for workers", async () => {
    assert.match(await outputOf("queue pop --help"), /With --wait, block/);
    assert.doesNotMatch(await outputOf("queue pop --help"), /detached/);
    assert.doesNotMatch(await outputOf("workflow start --help"), /--parent/);
  });

  test("the error for an invalid value names the flag and the allowed values", async () => {
    for (const [line, expected] of [
      ["queue push q x --delay '30 sec'", /--delay.*must be a duration.*did you mean 30s\?/],
      ["queue pop q --wait 2m", /--wait.*at most 1m\./],
      ["queue list --count 1001", /--count.*from 1 to 1000\./],
      ["queue alter q --max-size -1", /--max-size.*, or none\./],
      ["queue push q x --priority 1.5", /--priority.*whole number/],
      ["queue push q x --at tomorrow", /--at.*a time such as/],
      ["queue peek q --state daed", /--state.*did you mean dead\?/],
      ["queue push q x --dealy 1", /Did you mean --delay\?/],
      ["queue push q -x", /put -- before/],
      ["record set k v --if-absent --if-version 3", /cannot be used with/],
    ] as const)
      assert.match(await outputOf(line), expected);
  });
});
