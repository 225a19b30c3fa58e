/** P7 on a real disk: `truba serve` and `truba log verify` agree on each kind of damage. */
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { NodeFileSystem } from "../../../src/base/files/node-file-system.ts";
import { checkCheckpoints } from "../../../src/state/checkpoint-check.ts";
import { kinds } from "../../../src/wal/format.ts";
import { keyOf } from "../../support/numbered.ts";
import { textOf } from "../../support/processes/client.ts";
import { commitOffset, fingerprint, StoppedNode } from "../../support/processes/log-damage.ts";
import { notBuilt, run, runServe, ServerProcess } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const flags = ["--partitions", "2"];
const keys = Array.from({ length: 300 }, (_, number) => keyOf(number));

/**
 * The data directory to damage.
 * - `clean`: stopped by SIGTERM; one segment, and checkpoints followed by more log entries.
 * - `killed`: killed in the second segment; all data is still in the log.
 */
type Base = "clean" | "killed";

interface DamageCase {
  readonly title: string;
  readonly base: Base;
  readonly damage: (node: StoppedNode) => void;
  /** The expected error. If absent, the node must start. */
  readonly refused?: RegExp;
}

const rows: readonly DamageCase[] = [
  {
    title: "rows 1 and 2: accepts a log of complete batches",
    base: "clean",
    damage() {},
  },
  {
    title: "row 2: accepts flipped bits after the end of the log",
    base: "clean",
    damage(node) {
      const end = node.last.offset + node.last.bytes;
      for (const at of [0, 57, 4_096, 1_000_000]) node.flipLog(node.last, end + at);
    },
  },
  {
    title: "row 3: rejects a zeroed batch in the middle of the log",
    base: "clean",
    damage: (node) => node.zero(node.middle),
    refused: /row 3\)/,
  },
  {
    title: "row 4: drops a final seal whose commit record is invalid, and loses no write",
    base: "clean",
    damage: (node) => node.flipLog(node.last, commitOffset(node.last) + 20),
  },
  {
    title: "row 5: drops the last batch if it has a damaged record and a valid commit",
    base: "clean",
    damage: (node) => node.flipLog(node.last, node.last.offset + 20),
  },
  {
    title: "row 6: rejects a damaged commit record in the middle of the log",
    base: "clean",
    damage: (node) => node.flipLog(node.middle, commitOffset(node.middle) + 20),
    refused: /row 6\)/,
  },
  {
    title: "row 7: rejects a damaged record body in the middle of the log, and names the entry",
    base: "clean",
    damage: (node) => node.flipLog(node.middle, must(node.middle.records[0]).offset + 80),
    refused: /entry of group \d, index \d+, term 1.*row 7\)/,
  },
  {
    title: "row 8: rejects a batch with an unexpected sequence number",
    base: "clean",
    damage: (node) => node.forge({ kind: kinds.trim, group: 0, index: 1 }, node.last.sequence + 5),
    refused: /row 8\)/,
  },
  {
    title: "row 9: rejects a record kind from a newer version with DATAVERSION",
    base: "clean",
    damage: (node) => node.giveKind(node.middle, 99),
    refused: /DATAVERSION: .*row 9\)/,
  },
  {
    title: "row 10: rejects a link to a missing segment",
    base: "killed",
    damage: (node) => fs.unlinkSync(node.segment(2)),
    refused: /row 10\)/,
  },
  {
    title: "row 10: rejects a first segment with a damaged header",
    base: "clean",
    damage: (node) => node.flip(node.segment(1), 30),
    refused: /row 10\)/,
  },
  {
    title: "row 11: accepts a new segment that is not linked yet",
    base: "clean",
    damage: (node) => node.addUnlinked(),
  },
  {
    title: "row 12: rejects a gap in the segment ids",
    base: "killed",
    damage: (node) => fs.renameSync(node.segment(2), node.segment(3)),
    refused: /row 12\)/,
  },
  {
    title: "row 13: rejects checkpoints without any log segment",
    base: "clean",
    damage: (node) => fs.unlinkSync(node.segment(1)),
    refused: /wal has no segments, although /,
  },
  {
    title: "row 13: rejects checkpoints without a log directory",
    base: "clean",
    damage: (node) => fs.rmSync(join(node.data, "wal"), { recursive: true }),
    refused: /wal has no segments, although /,
  },
  {
    title: "row 14: rejects an entry after a gap in its group's indexes",
    base: "clean",
    damage: (node) => node.forge({ kind: kinds.entry, group: 0, index: 1_000_000 }),
    refused: /row 14\)/,
  },
  {
    title: "row 15: rejects a log that lacks the segment with the oldest entries",
    base: "killed",
    damage: (node) => fs.unlinkSync(node.segment(1)),
    refused: /row 15\)/,
  },
  {
    title: "row 16: rejects a restated record that contradicts the log",
    base: "clean",
    damage: (node) => node.forge({ kind: kinds.last, group: 0, index: 77, restated: true }),
    refused: /row 16\)/,
  },
  {
    title: "row 17: rejects a truncated segment",
    base: "clean",
    damage: (node) => fs.truncateSync(node.segment(1), 8_000_000),
    refused: /row 17\)/,
  },
  {
    title: "row 18: rejects a segment that has another segment's file name",
    base: "killed",
    damage: (node) => fs.copyFileSync(node.segment(1), node.segment(2)),
    refused: /row 18\)/,
  },
];

const others: readonly DamageCase[] = [
  {
    title: "a missing run file",
    base: "clean",
    damage: (node) => fs.unlinkSync(must(node.checkpoints(/\.run$/)[0])),
    refused: /DATADAMAGED: .*\.run: the run file is listed in the manifest but missing/,
  },
  {
    title: "a truncated run file",
    base: "clean",
    damage: (node) => fs.truncateSync(must(node.checkpoints(/\.run$/)[0]), 100),
    refused: /DATADAMAGED: .*\.run: the run file has 100 bytes/,
  },
  {
    title: "a flipped bit in a run file",
    base: "clean",
    damage: (node) => node.flip(must(node.checkpoints(/\.run$/)[0]), 1_000, 5),
    refused: /DATADAMAGED: .*\.run: block 0 at offset 32: /,
  },
  {
    title: "a flipped bit in a manifest",
    base: "clean",
    damage: (node) => node.flip(must(node.checkpoints(/manifest$/)[0]), 50, 3),
    refused: /DATADAMAGED: .*manifest: manifest checksum mismatch/,
  },
  {
    title: "a missing manifest",
    base: "clean",
    damage: (node) => fs.unlinkSync(must(node.checkpoints(/manifest$/)[0])),
    refused: /DATADAMAGED: .*manifest: the manifest is missing/,
  },
  {
    title: "a missing partition whose log is trimmed",
    base: "clean",
    damage: (node) => fs.rmSync(join(node.data, "partitions", "0001"), { recursive: true }),
    refused: /DATADAMAGED: .*the log of partition 1 begins at entry/,
  },
  {
    title: "a flipped bit in node.json",
    base: "clean",
    damage: (node) => node.flip(join(node.data, "node.json"), 20, 2),
    refused: /DATADAMAGED: .*node\.json is damaged/,
  },
  {
    title: "a missing node.json",
    base: "clean",
    damage: (node) => fs.unlinkSync(join(node.data, "node.json")),
    refused: /DATADAMAGED: .*node\.json is missing/,
  },
];

suite("P7: damage on the real file system", { skip: notBuilt, concurrency: 2 }, () => {
  const bases = new TemporaryDirectory();
  before(async () => {
    await makeClean(join(bases.path, "clean"));
    await makeKilled(join(bases.path, "killed"));
  });
  after(() => bases[Symbol.dispose]());

  /** Damages a copy of the base directory and starts a node on it. */
  async function tryStart({ base, damage, refused }: DamageCase): Promise<void> {
    using place = new TemporaryDirectory();
    const data = join(place.path, "data");
    fs.cpSync(join(bases.path, base), data, { recursive: true });
    damage(new StoppedNode(data));
    if (refused === undefined) await mustAccept(data);
    else await mustRefuse(data, refused);
  }

  for (const damaged of rows) test(damaged.title, () => tryStart(damaged));
  for (const damaged of others)
    test(`refuses to start with ${damaged.title}, and names it`, () => tryStart(damaged));
});

/** Expects exit code 1, a matching error and unchanged files, also from `truba log verify`. */
async function mustRefuse(data: string, words: RegExp): Promise<void> {
  const unchanged = fingerprint(data);
  const ended = await runServe({ data, flags });
  assert.equal(ended.code, 1, ended.stderr);
  assert.match(ended.stderr, words);
  assert.match(ended.stderr, /truba: DATA(DAMAGED|VERSION): /);
  if (ended.stderr.includes("DATADAMAGED"))
    assert.match(ended.stderr, /: truba recover --data (\S+) --to \1-recovered\n/);
  if (words.source.includes("row")) assert.match(ended.stderr, /\.wal at offset \d+: /);
  assert.equal(fingerprint(data), unchanged, "a refused start changes nothing");

  const verified = await run(["log", "verify", "--data", data, "--json"]);
  assert.equal(verified.code, 1, verified.stderr);
  const { damage } = JSON.parse(verified.stdout);
  assert.ok(damage.length > 0, verified.stdout);
  assert.equal(fingerprint(data), unchanged, "verify changes nothing");
}

/**
 * Expects that `truba log verify` passes, and that the node has all writes and accepts new ones.
 */
async function mustAccept(data: string): Promise<void> {
  const verified = await run(["log", "verify", "--data", data]);
  assert.equal(verified.code, 0, verified.stdout + verified.stderr);
  await using running = await ServerProcess.start({ data, flags });
  using client = await running.connect();
  const values = await Promise.all(client.pipeline(keys.map((key) => ["GET", key])));
  for (const [at, key] of keys.entries())
    assert.equal(textOf(values[at] ?? null), `value of ${key}`);
  assert.equal(textOf(await client.call("SET", keyOf(999_999), "new")), "OK");
  assert.equal((await running.end("SIGTERM")).code, 0);
}

async function makeClean(data: string): Promise<void> {
  await using server = await ServerProcess.start({ data, flags });
  using client = await server.connect();
  for (const [at, key] of keys.entries()) {
    assert.equal(textOf(await client.call("SET", key, `value of ${key}`)), "OK");
    if (at === 150) assert.equal(textOf(await client.call("SAVE")), "OK");
  }
  assert.equal((await server.end("SIGTERM")).code, 0);
  const seal = new StoppedNode(data).last.records.map(({ kind }) => kind);
  assert.deepEqual(seal, [kinds.pad], "a clean stop seals the log");
}

/** Kills the node when the log starts its second segment, before a checkpoint frees the first. */
async function makeKilled(data: string): Promise<void> {
  await using server = await ServerProcess.start({ data, flags });
  using client = await server.connect();
  for (const key of keys)
    assert.equal(textOf(await client.call("SET", key, `value of ${key}`)), "OK");
  const filler = Buffer.alloc(65_536, ".");
  const second = join(data, "wal", "0000000000000002.wal");
  for (let i = 0; !fs.existsSync(second); i++)
    await client.call("SET", keyOf(1_000 + (i % 50)), filler);
  await server.end("SIGKILL");
  // Even a refused start removes the leftovers of an unfinished checkpoint.
  for (const partition of [0, 1]) {
    const directory = join(data, "partitions", `000${partition}`);
    const files = new NodeFileSystem();
    const { leftovers } = await checkCheckpoints({ files, directory, partition });
    for (const name of leftovers) fs.unlinkSync(join(directory, name));
  }
}
