/** The bytes of an archive's objects. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { checksum } from "../../../src/base/checksum.ts";
import { decodePiece, pieceKey } from "../../../src/node/archive/archive-format.ts";
import { Site } from "./archive-machines.ts";

test("any changed byte is damage, and only an intact object can be too new", async () => {
  const site = new Site();
  await site.running();
  const { number } = must(site.pieces.at(-1));
  const bytes = must(site.objects.get(pieceKey(number)));
  for (const [at, byte] of bytes.entries()) {
    const changed = Buffer.from(bytes).fill(byte ^ 2, at, at + 1);
    assert.throws(() => decodePiece(changed, number), { code: "DATADAMAGED" }, `byte ${at}`);
  }
  bytes.writeUInt32LE(2, 12);
  bytes.writeUInt32LE(checksum(bytes.subarray(12)), 8);
  assert.throws(() => decodePiece(bytes, number), { code: "DATAVERSION" });
});
