/** Runs `truba restore` and `truba backup verify` on an archive in a directory. */
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { must } from "../../../src/base/assert.ts";
import { type Truba, connect, open } from "../../../src/index.ts";
import type { VerifiedArchive } from "../../../src/node/archive/reading/archive-verify.ts";
import { eventually } from "../../support/checks.ts";
import { PostgresServer, noPostgres } from "../../support/postgres/postgres-server.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { ServerProcess, begin, notBuilt, run } from "../../support/processes/program.ts";
import { assertAll, setAll } from "../../support/processes/restored-cluster.ts";
import { TemporaryDirectory, freePort } from "../../support/resources.ts";

const large = Buffer.alloc(50_000, "large");
/** The store's thread never gets the call that reads a part. */
const stalledParts = `
  import { Worker } from "node:worker_threads";
  const { postMessage } = Worker.prototype;
  Worker.prototype.postMessage = function (call, ...rest) {
    if (call?.[0] === "readFile" && /parts.\\d/.test(call[1])) console.error("stalled");
    else postMessage.call(this, call, ...rest);
  };
`;

async function output(words: string[], exitCode = 0): Promise<string> {
  const { code, stdout, stderr } = await run(words);
  assert.equal(code, exitCode, stderr);
  return stdout + stderr;
}

async function assertData(db: Truba, value: string): Promise<void> {
  await assertAll(db, value);
  assert.ok(large.equals(must((await db.queue("default").peek())[0]).bytes()));
}

/** Returns a time at which the records are "old", and the pieces up to it. At the end they are "new". */
async function fill(places: { data: string; archive: string }) {
  await using db = await open(places.data, { archive: places.archive, partitions: 2 });
  await setAll(db, "old");
  await db.queue("default").push(large);
  await db.document("notes").patch([{ op: "add", path: "/a", value: 1 }]);
  await db.archived();
  await sleep(10);
  const at = new Date().toISOString();
  await sleep(10);
  const oldPiecesCount = fs.readdirSync(join(places.archive, "log")).length;
  await setAll(db, "new");
  return { at, oldPiecesCount };
}

suite("truba restore, from an archive", { skip: notBuilt }, () => {
  let directory: TemporaryDirectory;
  let original: string;
  let archive: string;
  let at: string;
  const place = (): string => join(fs.mkdtempSync(join(directory.path, "place-")), "x");
  before(async () => {
    directory = new TemporaryDirectory();
    [original, archive] = [place(), place()];
    ({ at } = await fill({ data: original, archive }));
  });
  after(() => directory[Symbol.dispose]());

  test("restores a moment from a file: URL into more partitions", async () => {
    const data = place();
    const words = ["restore", pathToFileURL(archive).href, "--data", data, "--at", at];
    assert.match(
      await output([...words, "--partitions", "4"]),
      new RegExp(`as of ${at}.*into 4 partitions[^]*--archive-claim`),
    );
    await using db = await open(data);
    await assertData(db, "old");
  });

  test("restores into PostgreSQL", { skip: noPostgres }, async () => {
    await using postgres = await PostgresServer.create();
    const [data, flags] = [place(), ["--log", postgres.url]];
    await output(["restore", archive, "--data", data, ...flags]);
    await using node = await ServerProcess.start({ data, flags });
    await using db = await connect(node.address);
    await assertData(db, "new");
  });

  test("restores onto members, and then from their timed backup", async () => {
    await using cluster = new ProcessCluster();
    const timed = place();
    const nodes = await Promise.all(
      ["a", "b"].map(async (name) => ({
        name,
        data: place(),
        listen: `127.0.0.1:${await freePort()}`,
      })),
    );
    const members = nodes.map(({ name, listen }) => `${name}=${listen}`).join();
    for (const { name, data } of nodes)
      await output(["restore", archive, "--data", data, "--members", members, "--name", name]);
    await Promise.all(
      nodes.map(({ data, listen }) =>
        cluster.add({ data, listen, join: [], flags: ["--archive", timed] }),
      ),
    );
    await cluster.whole();
    await using db = await connect(cluster.node(1).address);
    await assertData(db, "new");
    const bases = join(timed, "bases");
    await eventually(
      () => fs.existsSync(bases) && fs.readdirSync(bases).some((name) => /^\d+$/.test(name)),
      () => "no base is stored",
    );
    assert.match(
      await output(["restore", timed, "--data", place()]),
      /40 records, 1 task[^]*the data is from 2/,
    );
    assert.match(await output(["backup", "verify", timed]), /a timed backup[^]*is intact/);
  });

  test("names the cause of each mistake, and leaves no directory", async () => {
    const data = place();
    const mistakes: [string[], RegExp][] = [
      [[archive, "--at", "2027-01-05 09:41"], /no time zone.* --at 2027-01-05T09:41Z/],
      [[archive, "--at", "2999-01-01T00:00Z"], /after the end.* --at 2/],
      [[join(original, "node.json"), "--at", at], /--at needs an archive/],
      [[original], /is a data directory/],
      [[join(archive, "log")], /there is no archive in/],
    ];
    for (const [words, cause] of mistakes)
      assert.match(await output(["restore", ...words, "--data", data], 2), cause);
    assert.ok(!fs.existsSync(data));
    assert.match(
      await output(["backup", "s3://bucket/x", "--data", original], 2),
      /serve --archive/,
    );
  });

  test("cleans up after Ctrl-C, and can be repeated after kill -9", async () => {
    const data = place();
    // The store never answers for a part, so the signal finds the command with its scratch files.
    const preload = `${place()}.mjs`;
    fs.writeFileSync(preload, stalledParts);
    const environment = { NODE_OPTIONS: `--import ${pathToFileURL(preload).href}` };
    for (const signal of ["SIGINT", "SIGKILL"] as const) {
      await using restore = begin(["restore", archive, "--data", data], { environment });
      await eventually(
        () => restore.stderr.includes("stalled"),
        () => restore.stderr,
      );
      assert.ok(fs.existsSync(join(data, "restore.scratch")));
      restore.child.kill(signal);
      await restore.ended;
      assert.equal(fs.existsSync(data), signal === "SIGKILL");
    }
    await assert.rejects(open(data), /was interrupted/);
    await output(["restore", archive, "--data", data]);
    assert.ok(!fs.existsSync(join(data, "restore.scratch")));
  });

  test("the remedies for a missing piece work, with and without the old directory", async () => {
    const old = { data: place(), archive: place() };
    const { oldPiecesCount } = await fill(old);
    const pieces = join(old.archive, "log");
    fs.rmSync(join(pieces, must(fs.readdirSync(pieces).toSorted()[oldPiecesCount])));
    const [data, url] = [place(), place()];
    fs.cpSync(old.archive, url, { recursive: true });

    assert.match(
      await output(["backup", "verify", old.archive], 1),
      /^restorable .*\ngap .*is missing[^]*delete DIR\/archive.state/,
    );
    fs.rmSync(join(old.data, "archive.state"));
    await (await open(old.data, { archive: { url: old.archive, claim: true } })).close();
    const { stdout, stderr } = await run(["backup", "verify", old.archive, "--json"]);
    const { problem, ranges } = JSON.parse(stdout) as VerifiedArchive;
    assert.deepEqual([problem, ranges.length], [null, 2]);
    assert.match(stderr, /newest state is not affected/);

    const refusal = await open(data, { archive: { url, restore: true } }).then(() => "", String);
    await output(must(/run "truba (.*?)"/.exec(refusal)?.[1], refusal).split(" "));
    assert.ok(!fs.existsSync(join(data, "archive.state")));
    await (await open(data, { archive: { url, restore: true, claim: true } })).close();
    await using db = await open(place(), { archive: { url, restore: true } });
    await assertData(db, "old");
  });
});
