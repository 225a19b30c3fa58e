/** Truncated, damaged, newer and forged backups. The random cases are seeded. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pick } from "../../../simulator/draws.ts";
import { must } from "../../../src/base/assert.ts";
import { checksum } from "../../../src/base/checksum.ts";
import { TrubaError, errorText } from "../../../src/base/errors.ts";
import { randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { recordKinds } from "../../../src/node/backup/backup-format.ts";
import { BackupReader } from "../../../src/node/backup/backup-reader.ts";
import { unpackBackup } from "../../../src/node/backup/unpacking.ts";
import { refusal } from "../../support/checks.ts";
import {
  type PlainRecord,
  assertFilled,
  bytesOf,
  environmentOf,
  filledWorld,
  forged,
  restored,
} from "./backup-world.ts";
import { byRound } from "../../support/round.ts";

async function sample(): Promise<Buffer> {
  await using world = await filledWorld({ values: { minBytes: 1 } });
  return await bytesOf(world.node.backups.stream());
}

function read(...chunks: Buffer[]) {
  const reader = new BackupReader();
  const items = chunks.flatMap((chunk) => reader.push(chunk));
  return { items, summary: reader.end() };
}

/** Unpacks the backup. Fails the test if any path outside the target is opened or created. */
async function unpack(backup: Buffer): Promise<void> {
  const environment = environmentOf();
  const { files } = environment;
  const paths: string[] = [];
  const [open, make] = [files.openSync.bind(files), files.makeDirectorySync.bind(files)];
  files.openSync = (path, mode) => (paths.push(path), open(path, mode));
  files.makeDirectorySync = (path) => (paths.push(path), make(path));
  const unpacking = { chunks: [backup], directory: "/target", begin() {}, async partition() {} };
  await unpackBackup(environment, unpacking).finally(() => {
    for (const path of paths) assert.match(path, /^\/target(\/\w[\w.-]*)*$/);
  });
}

const firstOf = (records: PlainRecord[], kind: number, text = ""): PlainRecord =>
  must(records.find((record) => record.kind === kind && record.body.includes(text)));

function withHeader(backup: Buffer, fields: object): Buffer {
  return forged(backup, ([header]) => {
    must(header).body = Buffer.from(
      JSON.stringify({ ...JSON.parse(String(header?.body)), ...fields }),
    );
  });
}

suite("the backup reader", () => {
  test("reads the same backup items however the bytes are split", async () => {
    const backup = await sample();
    const whole = read(backup);
    assert.deepEqual([whole.summary.partitions, whole.summary.documents], [2, 2]);
    assert.deepEqual(read(...Array.from(backup, (byte) => Buffer.of(byte))), whole);
    assert.deepEqual(read(forged(backup, () => {})), whole);
  });

  test("rejects a backup that is truncated at any byte or has trailing bytes", async () => {
    const backup = await sample();
    for (let end = 0; end < backup.length; end++)
      assert.throws(() => read(backup.subarray(0, end)), /is (truncated|empty)/);
    for (const more of [Buffer.of(0), backup])
      assert.throws(() => read(backup, more), /unexpected data after the trailer/);
  });

  test("rejects a backup with a flipped bit in any byte", async () => {
    const backup = await sample();
    for (let at = 0; at < backup.length; at++) {
      const flipped = Buffer.from(backup);
      flipped[at] = backup.readUInt8(at) ^ (1 << (at % 8));
      assert.throws(() => read(flipped), TrubaError);
    }
  });

  test("detects a missing record by the SHA-256, although all record checksums match", async () => {
    const backup = await sample();
    const at = backup.lastIndexOf("order-1") + "order-1".length;
    const end = at + 9 + backup.readUInt32LE(at);
    assert.throws(() => read(backup.subarray(0, at), backup.subarray(end)), /SHA-256/);
  });

  test("rejects a newer format or feature level, a bad header, and a file that is not a backup", async () => {
    const backup = await sample();
    const code = "DATAVERSION";
    assert.throws(() => read(withHeader(backup, { level: 7 })), {
      code,
      message: /level 7.*newer/,
    });
    for (const partitions of [0, 1.5, 1_025, "2"])
      assert.throws(() => read(withHeader(backup, { partitions })), /header's partitions/);
    assert.throws(() => read(withHeader(backup, { partitions: 3 })), /partition 2 is missing/);
    backup.writeUInt32LE(3, 8);
    assert.throws(() => read(backup), { code, message: /format 3.*newer/ });
    assert.throws(() => read(Buffer.from("-- PostgreSQL database dump")), /not a Truba backup/);
  });

  test("rejects a value that is missing, changed or cut off, although all checksums of records match", async () => {
    const backup = await sample();
    const changes: [(block: Buffer) => Buffer, RegExp][] = [
      [(block) => block.subarray(20), /the value at offset \d+ of entry \d+ is missing/],
      [(block) => block.subarray(0, 20), /is missing/],
      [(block) => block.fill("?", 17, 18), /has a wrong checksum/],
      [(block) => block.subarray(0, -1), /ends inside a value/],
    ];
    for (const [change, message] of changes) {
      const bad = forged(backup, (records) => {
        const record = firstOf(records, recordKinds.values);
        record.body = change(record.body);
      });
      await assert.rejects(unpack(bad), { code: "DATADAMAGED", message });
    }
  });

  test("rejects names in a backup that would lead outside the target directory", async () => {
    const backup = await sample();
    const places = [
      [recordKinds.file, ".run"],
      [recordKinds.file, "history-1"],
      [recordKinds.document, "notes"],
    ] as const;
    for (const name of [
      "../../../x",
      "/etc/x",
      "..\\x",
      "history-1/../../x",
      "a\0",
      "",
      "history-1\n",
    ])
      for (const [kind, text] of places) {
        const bad = forged(
          backup,
          (records) => (firstOf(records, kind, text).body = Buffer.from(name)),
        );
        assert.match((await refusal(unpack(bad))).message, /unexpected (file|document) name /);
      }
    const inCheckpoint = forged(backup, (records) => {
      const record = firstOf(records, recordKinds.piece, '"history":[{"file":1');
      const { body } = record;
      const headEnd = 36 + body.readUInt32LE(16);
      const text = body.toString("utf8", 36, headEnd).replace('"file":1', '"file":"1/../../../x"');
      const head = Buffer.from(text);
      body.writeUInt32LE(head.length, 16);
      body.writeUInt32LE(checksum(head), 24);
      body.writeUInt32LE(checksum(body.subarray(0, 32)), 32);
      record.body = Buffer.concat([body.subarray(0, 36), head, body.subarray(headEnd)]);
    });
    assert.match((await refusal(unpack(inCheckpoint))).message, /files that do not belong to it/);
  });

  const seeds = byRound({ short: 60, long: 600 });
  test("restores no wrong data from randomly changed backups with matching checksums", async () => {
    const backup = await sample();
    await unpack(backup);
    for (let seed = 1; seed <= seeds; seed++) {
      const random = new SeededRandom(seed);
      const bad = forged(backup, (records) => {
        // Skips the header, because a changed header may still be valid.
        const at = 1 + randomBelow(random, records.length - 1);
        const record = must(records[at]);
        const place = randomBelow(random, record.body.length);
        const changes = [
          () => records.splice(at, 1),
          () => records.splice(at, 0, record),
          () => (record.kind = (record.kind + 1 + randomBelow(random, 7)) % 8),
          () => (record.body = record.body.subarray(0, place)),
          () =>
            (record.body[place] = record.body.readUInt8(place) ^ (1 + randomBelow(random, 255))),
        ];
        pick(random, changes)();
      });
      const outcome = await unpack(bad).catch((error: unknown) => error);
      if (outcome === undefined) {
        // Bytes after the recorded end of a document's file are ignored, as after a crash.
        await using copy = await restored(bad);
        await assertFilled(copy);
      } else {
        assert.ok(outcome instanceof TrubaError, `seed ${seed}: ${errorText(outcome)}`);
        assert.match(outcome.code, /^DATA(DAMAGED|VERSION)$/, `seed ${seed}`);
      }
    }
  });
});
