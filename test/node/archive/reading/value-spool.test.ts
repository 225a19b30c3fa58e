import assert from "node:assert/strict";
import { it } from "node:test";
import { checksum } from "../../../../src/base/checksum.ts";
import { ValueSpool } from "../../../../src/node/archive/reading/value-spool.ts";
import { environmentOf } from "../../backup/backup-world.ts";

it("a value spool serves reads between appends, and tells a lacking value from a bad disk", async () => {
  const spool = new ValueSpool(environmentOf(), "values");
  const read = (position: number, bytes: Buffer) =>
    new Promise<object>((done) =>
      spool.read({ position, offset: 3, length: bytes.length, checksum: checksum(bytes) }, done),
    );
  const entries = [10, 65_520, 65_521, 30_000, 30_000, 30_000].map((bytes, n) =>
    Buffer.alloc(bytes, `entry ${n}`),
  );
  for (const [n, entry] of entries.entries()) {
    spool.add({ position: 2 * n, offset: 0 }, entry);
    for (const [m, earlier] of entries.slice(0, n + 1).entries())
      assert.deepEqual(await read(2 * m, earlier.subarray(3)), earlier.subarray(3));
  }
  assert.ok("damage" in (await read(1, Buffer.of(1))));
  assert.equal(spool.failure, undefined);
  await read(2, Buffer.of(1));
  assert.match(String(spool.failure), /wrong checksum/);
});
