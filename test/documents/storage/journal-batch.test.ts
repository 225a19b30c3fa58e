import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { JournalBatch, decodeBatch } from "../../../src/documents/storage/journal-batch.ts";

suite("document journal batches", () => {
  test("every kind of journal record round-trips", () => {
    const batch = new JournalBatch();
    const transaction = { source: "ä", id: 7, payload: "[]", zeroBased: true, arrivedMs: 1 };
    batch.add({ kind: "transaction", document: "notes", transaction });
    const others = [
      { kind: "ceiling", clock: { ms: 5, counter: 1 } },
      { kind: "node", source: "a" },
      { kind: "author", document: "notes", source: "a~1" },
      { kind: "known", sources: ["b", "c"] },
      { kind: "frontier", document: "notes", frontier: { ms: 2 ** 47, counter: 2 ** 32 - 1 } },
      { kind: "files", document: "notes", checkpoint: 12 },
    ] as const;
    for (const record of others) batch.add(structuredClone(record));
    assert.deepEqual(decodeBatch(Buffer.from(batch.seal(3)), "it"), [
      { kind: "transaction", document: "notes", transaction: { ...transaction, arrivedMs: 3 } },
      ...others,
    ]);
  });

  test("reads version 1 batches from Truba 0.3.0, and rejects an unknown newer version", () => {
    const hex =
      "010000000100000003000000000000000105" +
      "6e6f746573" +
      "00" +
      "010061" +
      "0100000000000000" +
      "02000000" +
      "5b5d";
    const bytes = Buffer.from(hex, "hex");
    assert.deepEqual(decodeBatch(bytes, "it"), [
      {
        kind: "transaction",
        document: "notes",
        transaction: { source: "a", id: 1, payload: "[]", zeroBased: false, arrivedMs: 3 },
      },
    ]);
    bytes.writeUInt8(3, 0);
    assert.throws(() => decodeBatch(bytes, "it"), { code: "DATAVERSION", message: /version 3/ });
  });
});
