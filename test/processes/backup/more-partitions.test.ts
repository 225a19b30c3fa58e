/** A database without tags outgrows its one partition. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { connect, open } from "../../../src/index.ts";
import type { PlacementStatus } from "../../../src/protocol/cluster-status.ts";
import { eventually } from "../../support/checks.ts";
import { PostgresServer, noPostgres } from "../../support/postgres/postgres-server.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { ends } from "../../support/processes/command-end.ts";
import {
  ServerProcess,
  notBuilt,
  quickMain,
  run,
  runTool,
} from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { fillShop } from "./export-shop.ts";
import { GrowingShop } from "./growing-shop.ts";

const refusal = /^truba: nothing was restored, [^]*truba queue revive calls {2}# from "failed"/m;

/** Runs the commands in a message through a shell, as they are printed. */
async function follow(message: string, flags: string): Promise<number> {
  const commands = message.match(/^ {2}truba .*$/gm) ?? [];
  const truba = `truba() { "${process.execPath}" "${quickMain}" "$@" ${flags}; }`;
  const { code, stderr } = await runTool("sh", ["-ec", [truba, ...commands].join("\n")]);
  assert.equal(code, 0, stderr);
  return commands.length;
}

async function placementOf({ url }: ServerProcess): Promise<PlacementStatus> {
  const response = await fetch(`${url}/v1/status?placement=true`);
  return ((await response.json()) as { placement: PlacementStatus }).placement;
}

/** The items of {@link fillShop}, on which no worker acts. */
async function exportOfShop({ address }: ServerProcess): Promise<string[]> {
  const only = "mails,{hooks},{hooks}.dead,alerts,cart,order,plan";
  const { code, stdout, stderr } = await run(["export", "--only", only, "--address", address]);
  assert.equal(code, 0, stderr);
  // The partitions share the default of this setting.
  return stdout
    .replaceAll(/"keepBytes":\d+,/g, "")
    .split("\n")
    .toSorted();
}

/** Leaves a dead letter in a queue of another slot, and a backup `old.backup` and an archive. */
async function databaseWithLetter(place: (name: string) => string): Promise<void> {
  await using db = await open(place("old"), { partitions: 1, archive: place("archive") });
  await db.archived();
  const calls = db.queue("calls", { deadLetter: "failed" });
  await calls.create();
  await calls.push("letter");
  await must(await calls.pop()).nack({ dead: true });
  await db.backup(place("old.backup"));
}

suite("from one partition to several", { skip: notBuilt }, () => {
  test("a database grows to three nodes, is restored into eight partitions and is spread", async () => {
    const shop = new GrowingShop();
    const begin = async ({ address }: ServerProcess, stage: string): Promise<void> => {
      await using db = await connect(address);
      await shop.begin(db, stage);
    };
    await using old = new ProcessCluster();
    const place = (name: string): string => join(old.directory.path, name);
    const first = await old.add({ flags: ["--partitions", "1"] });
    {
      await using db = await connect(first.address);
      await fillShop(db);
    }
    const untouched = await exportOfShop(first);
    await begin(first, "alone");
    await old.add();
    const third = await old.add();
    await old.whole();
    await begin(third, "three");

    const atOld = ["--address", third.address];
    const theWay =
      /neither more nodes nor .* spread add capacity.*"truba restore --partitions \d+"/;
    await ends(["set", "placement", "spread", ...atOld], 0, theWay);
    await ends(["status", ...atOld], 0, theWay);
    await ends(["set", "placement", "full", ...atOld], 0, /^placement is now full\n$/);

    const restore = async () => {
      await ends(["backup", place("backup"), ...atOld], 0, /backed up/);
      return run(["restore", place("backup"), "--data", place("new"), "--partitions", "8"]);
    };
    const refused = await restore();
    assert.deepEqual([refused.code, refused.stdout, existsSync(place("new"))], [1, "", false]);
    for (const named of [
      refusal,
      /records without a tag: .* and \d+ more\n.* have called ctx.atomic: "sale"\n/,
      /^ {2}run "three-5" of workflow "sync", in group "tenant"$/m,
      /^ {2}schedule "nightly" of workflow "sync" becomes "\{tenant\}nightly"$/m,
    ])
      assert.match(refused.stderr, named);

    assert.equal(await follow(refused.stderr, atOld.join(" ")), 2);
    shop.hasTags = true;
    {
      await using db = await connect(first.address);
      await shop.finishGroup(db);
      await db.workflows("sync").schedules.delete("nightly");
    }
    await begin(first, "tagged");
    const restored = await restore();
    assert.match(restored.stdout, /split into 8 partitions/, restored.stderr);
    await Promise.all(old.nodes.map((node) => node.kill()));

    await using grown = new ProcessCluster({ flags: ["--rebalance-after", "1s"] });
    const heir = await grown.add({ data: place("new") });
    await begin(heir, "eight");
    for (let n = 0; n < 3; n++) await grown.add();
    await grown.whole();
    const atNew = ["--address", heir.address];
    await ends(["status", ...atNew], 0, /"truba set placement spread" keeps 3 replicas/);
    await ends(["set", "placement", "spread", ...atNew], 0, /^placement is now spread\n$/);
    await eventually(async () => {
      const { nodes } = await placementOf(heir);
      return nodes.every(({ replicas, leaders }) => replicas === 6 && leaders === 2);
    });
    await begin(grown.node(3), "spread");
    await using db = await connect(grown.node(2).address);
    await shop.finish(db);
    assert.deepEqual(await exportOfShop(heir), untouched);
  });

  test("an archive, a recovery and a restore onto members are refused like a backup file", async () => {
    using folder = new TemporaryDirectory();
    const place = (name: string): string => join(folder.path, name);
    await databaseWithLetter(place);
    const members = ["--members", "a=127.0.0.1:1,b=127.0.0.1:2", "--name", "a"];
    const recover = ["recover", "--data", place("old"), "--accept-data-loss", "--to"];
    for (const words of [
      ["restore", place("archive"), "--data"],
      ["restore", place("old.backup"), ...members, "--data"],
      recover,
    ]) {
      await ends([...words, place("new"), "--partitions", "2"], 1, refusal);
      assert.equal(existsSync(place("new")), false);
    }

    // The way for a database that is gone.
    await ends([...recover, place("whole")], 0, /Recovered into/);
    const restore = ["restore", place("old.backup"), "--data", place("new"), "--partitions", "2"];
    await follow((await run(restore)).stderr, `--data "${place("whole")}"`);
    await ends(["backup", place("old.backup"), "--data", place("whole")], 0, /backed up/);
    await ends(restore, 0, /split into 2 partitions/);
    await ends(["queue", "pop", "calls", "--data", place("new")], 0, /letter/);
  });

  test("a refused restore leaves PostgreSQL empty", { skip: noPostgres }, async () => {
    using folder = new TemporaryDirectory();
    const place = (name: string): string => join(folder.path, name);
    await databaseWithLetter(place);
    await using postgres = await PostgresServer.create();
    const log = ["--log", postgres.url];
    const restore = ["restore", place("old.backup"), "--data", place("new"), ...log];
    await ends([...restore, "--partitions", "8"], 1, refusal);
    assert.equal(
      await postgres.sql("SELECT count(*) FROM pg_tables WHERE schemaname = 'truba'"),
      "0",
    );
    await ends(restore, 0, /^restored/);
    await ends(["backup", place("postgres.backup"), ...log], 0, /backed up/);
    const back = ["restore", place("postgres.backup"), "--data", place("back")];
    await ends([...back, "--partitions", "8"], 1, refusal);
  });

  test("an export has such a dead letter once, and several partitions import nothing of it", async () => {
    using folder = new TemporaryDirectory();
    const place = (name: string): string => join(folder.path, name);
    await databaseWithLetter(place);
    const { stdout: input } = await run(["export", "--data", place("old")]);
    assert.equal(input.match(/"type":"task"/g)?.length, 1);

    await using server = await ServerProcess.start({ flags: ["--partitions", "8"] });
    const words = ["import", "-", "--address", server.address];
    const refused = await run(words, { input });
    assert.match(refused.stderr, /nothing was imported.*\n.*"failed".* use \{calls\}\.dead\n/);
    const renamed = await run(words, { input: input.replaceAll('"failed"', '"{calls}.dead"') });
    assert.equal(renamed.code, 0, renamed.stderr);
    await using db = await connect(server.address);
    assert.equal(await db.queue("calls").revive(), 1);
  });
});
