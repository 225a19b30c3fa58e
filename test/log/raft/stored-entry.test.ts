/** The byte formats of WAL entries and log tokens. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { decodeToken, encodeToken } from "../../../src/log/raft/log-token.ts";
import { fromStoredBody, storedBody } from "../../../src/log/raft/stored-entry.ts";
import { entryKinds } from "../../../src/raft/vocabulary.ts";
import { batch, textsOf } from "../../contract/shared-log.ts";
import { openDisk } from "./log-disk.ts";

const marker = "fe54525542414501";

suite("the stored form of an entry", () => {
  test("stores a batch unchanged, without copying it", () => {
    for (const data of [
      Buffer.alloc(0),
      batch(1),
      Buffer.of(0xfe),
      Buffer.from(marker.slice(2), "hex"),
    ])
      assert.equal(storedBody({ kind: entryKinds.normal, data }), data);
  });

  test("stores a configuration entry behind a marker and a kind byte", () => {
    const body = storedBody({ kind: entryKinds.configuration, data: Buffer.from("0203", "hex") });
    assert.equal(body.toString("hex"), `${marker}010203`);
    assert.deepEqual(fromStoredBody(body), {
      kind: entryKinds.configuration,
      data: Buffer.from("0203", "hex"),
    });
  });

  test("a batch of any bytes round-trips, even one that starts with the marker", () => {
    for (const hex of ["", "fe", marker, `${marker}01`, `${marker}00${marker}01`]) {
      const data = Buffer.from(hex, "hex");
      const read = fromStoredBody(storedBody({ kind: entryKinds.normal, data }));
      assert.deepEqual(read, { kind: entryKinds.normal, data }, hex);
    }
  });

  test("a batch that looks like a configuration entry is still a batch after a restart", async () => {
    await using disk = await openDisk();
    const text = Buffer.from(`${marker}01`, "hex");
    void disk.log(1).append(Buffer.from(text));
    void disk.log(1).append(batch(1));
    await disk.settle();
    await disk.close();
    await disk.openOnly();
    assert.deepEqual(textsOf(await disk.read(1)), [text.toString(), "batch 1"]);
  });

  test("rejects an unknown entry kind with DATAVERSION", () => {
    for (const hex of [`${marker}02`, marker])
      assert.throws(() => fromStoredBody(Buffer.from(hex, "hex")), { code: "DATAVERSION" }, hex);
  });
});

suite("the log token", () => {
  const token = {
    replica: 7,
    term: 2 ** 40,
    configuration: {
      voters: [1, 2, 3],
      outgoing: [1, 4],
      learners: [9],
      learnersNext: [4],
      autoLeave: true,
    },
    configurationIndex: 12,
  };

  test("a log token round-trips with all its fields", () => {
    assert.deepEqual(decodeToken(encodeToken(token)), token);
  });

  test("a log token stores term runs in the list that version 0.4.0 skips", () => {
    const terms = [
      { first: 0, term: 0 },
      { first: 5, term: 40_000 },
    ];
    const bytes = encodeToken({ ...token, terms });
    assert.deepEqual(decodeToken(bytes), { ...token, terms });
    // Version 0.4.0 does not read the count of runs.
    bytes.writeUInt16LE(0, 14);
    assert.deepEqual(decodeToken(bytes), token);
    bytes.writeUInt16LE(3, 14);
    assert.throws(() => decodeToken(bytes), { code: "DATADAMAGED" });
  });

  test("a log token has a fixed byte layout, and a witness in it is read as a voter", () => {
    const configuration = { ...token.configuration, outgoing: [], learners: [], learnersNext: [] };
    const bytes = encodeToken({ ...token, configuration });
    const rest =
      "0000" +
      "0700000000000000" +
      "0000000000010000" +
      "0c00000000000000" +
      "010000000000000002000000000000000300000000000000";
    assert.equal(bytes.toString("hex"), `0101000003000000000000000000${rest}`);
    const withWitness = Buffer.from(`0101000003000000000000000100${rest}0300000000000000`, "hex");
    assert.deepEqual(decodeToken(withWitness), { ...token, configuration });
  });

  test("rejects a log token that is truncated, too long or of another format", () => {
    const bytes = encodeToken(token);
    for (let length = 0; length < bytes.length; length++)
      assert.throws(() => decodeToken(bytes.subarray(0, length)), { code: "DATADAMAGED" });
    const longer = Buffer.concat([bytes, Buffer.alloc(8)]);
    assert.throws(() => decodeToken(longer), { code: "DATADAMAGED" });
    bytes[0] = 2;
    assert.throws(() => decodeToken(bytes), { code: "DATAVERSION" });
  });
});
