/** Follows the commands that `truba verify` and `truba recover` print, in a real shell. */
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { open } from "../../../src/embedded/open.ts";
import { fingerprint } from "../../support/processes/log-damage.ts";
import { missing, notBuilt, quickMain, run, runTool } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const keys = Array.from({ length: 12 }, (_, number) => `key ${number}`);

/** Runs the last printed command that matches, and returns its output. */
async function follow(output: string, pattern: RegExp, exitCode = 0): Promise<string> {
  assert.doesNotMatch(output, /majority|member|other nodes|survivor/);
  const line = output.split("\n").findLast((each) => each.startsWith("  ") && pattern.test(each));
  const script = `main=$1; truba() { "$0" "$main" "$@"; }; ${must(line, output)}`;
  const { code, stdout, stderr } = await runTool("sh", ["-c", script, process.execPath, quickMain]);
  assert.equal(code, exitCode, stderr);
  return stderr + stdout;
}

async function fill(parent: string): Promise<string> {
  const data = join(parent, "it's my data");
  await using db = await open(data, { partitions: 4 });
  for (const key of keys) await db.records().set(key, "v".repeat(1_000));
  await db.records().set("tiny", "kept");
  // A backup writes the checkpoints.
  for await (const _ of db.backup());
  return data;
}

async function finish(data: string, plan: string): Promise<void> {
  const before = fingerprint(data);
  const done = await follow(plan, /truba recover/);
  assert.equal(fingerprint(data), before);
  await follow(done, /mv /);
  await using db = await open(data);
  assert.equal((await db.records().get("tiny"))?.text(), "kept");
}

suite("the advice for a single node", { skip: notBuilt || missing("sh") }, () => {
  test("leads from a lost log and a lost checkpoint to a database that opens", async () => {
    using place = new TemporaryDirectory();
    const data = await fill(place.path);
    fs.rmSync(join(data, "wal"), { recursive: true });
    fs.rmSync(join(data, "partitions", "0001", "manifest"));
    const backup = await run(["backup", join(place.path, "file"), "--data", `${data}/`]);
    const stdout = await follow(backup.stderr, /truba verify/, 1);
    fs.mkdirSync(join(`${data}-recovered`, "earlier"), { recursive: true });
    const notEmpty = await follow(stdout, /truba recover/, 1);
    const lost = await follow(notEmpty, /recovered-2/, 1);
    const plan = await follow(lost, /--empty-partitions 1$/);
    assert.match(plan, /^Reading .*\nChecking values\n/m);
    assert.match(plan, /^Partition 0 is cut short by damage: any writes after \S+Z are lost/m);
    const count = Number(/^- records, (\d+) values: record "key/m.exec(plan)?.[1]);
    const list = await follow(plan, /--list-damaged/);
    assert.equal(list.match(/^damaged\trecords\trecord "key \d+"$/gm)?.length, count);
    await finish(data, plan);
  });

  test("leads from a lost node.json to a database that opens", async () => {
    using place = new TemporaryDirectory();
    const data = await fill(place.path);
    fs.rmSync(join(data, "node.json"));
    const { stdout } = await run(["verify", "--data", data]);
    await finish(data, await follow(stdout, /truba recover/));
  });
});
