import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { parseUuid } from "../../../src/base/uuid.ts";
import {
  entryContent,
  membersContent,
  operationText,
} from "../../../src/cli/commands/log-entry.ts";
import { OperationWriter, operationCodes } from "../../../src/machines/operation.ts";
import {
  encodeRecordDelete,
  encodeRecordSet,
  plainSet,
} from "../../../src/machines/records/record-encoding.ts";
import { recordOperation } from "../../../src/machines/records/record-request.ts";
import { changeKinds, encodeChange, leaveJoint } from "../../../src/raft/membership-change.ts";
import { batchHeaderBytes, writeBatchHeader } from "../../../src/partition/batch.ts";

const uuid = "00000000-0000-4000-8000-000000000001";

function keyOf(tag: string) {
  const buffer = Buffer.alloc(16 + tag.length);
  parseUuid(Buffer.from(uuid), 0, buffer, 0);
  buffer.write(tag, 16, "latin1");
  return { buffer, bytes: buffer.length };
}

/** Builds a batch from the operations that `write` encodes. */
function batch(count: number, write: (writer: OperationWriter) => void): Buffer {
  const writer = new OperationWriter();
  writer.reserve(batchHeaderBytes);
  write(writer);
  const bytes = writer.take();
  writeBatchHeader(bytes, { writer: 7, sequence: 8, timestamp: 9, seed: 10, sending: 0 }, count);
  return bytes;
}

function writeSet(writer: OperationWriter, tag: string, requestId?: string): void {
  writer.begin(
    operationCodes.recordSet,
    requestId === undefined ? undefined : Buffer.from(requestId),
  );
  encodeRecordSet(writer, keyOf(tag), plainSet, { source: Buffer.from("value"), start: 0, end: 5 });
  writer.end();
}

suite("log entries in a dump", () => {
  test("a dump shows the batch header and each operation's name, key and request id", () => {
    const body = batch(3, (writer) => {
      writeSet(writer, "users", "r1");
      writer.begin(operationCodes.recordDelete, undefined);
      encodeRecordDelete(writer, keyOf(""), 5);
      writer.end();
      writer.beginAtomic(2, Buffer.from("g1"));
      writeSet(writer, "t");
      writeSet(writer, "t");
      writer.endAtomic();
    });
    const content = entryContent(body);
    assert.ok(content !== undefined);
    const { operations, ...header } = content;
    assert.deepEqual(header, {
      format: 3,
      writer: 7,
      sequence: 8,
      timestamp: 9,
      seed: 10,
      sending: 0,
      count: 3,
    });
    assert.deepEqual(operations.map(operationText), [
      `recordSet {users}${uuid} (request r1)`,
      `recordDelete ${uuid}`,
      `group (request g1) [recordSet {t}${uuid}, recordSet {t}${uuid}]`,
    ]);
  });

  test("a dump shows non-UUID keys unchanged for every record operation", () => {
    for (const text of ["user:Ёж", "k".repeat(249)]) {
      const given = { key: text, ifVersion: 3, value: Buffer.from("v"), expiryMs: 5 };
      const verbs = ["record.set", "record.delete", "record.check", "record.get"] as const;
      const body = batch(verbs.length, (writer) => {
        for (const verb of verbs) {
          const operation = recordOperation(verb, given);
          writer.begin(operation.code, undefined);
          operation.encode(writer);
          writer.end();
        }
      });
      assert.deepEqual(
        entryContent(body)?.operations.map(({ key }) => key),
        verbs.map(() => text),
      );
    }
  });

  test("a dump shows the numeric code of an unknown operation", () => {
    const body = batch(1, (writer) => {
      writer.begin(99, undefined);
      writer.u32(1);
      writer.end();
    });
    assert.deepEqual(entryContent(body)?.operations, [{ name: "code 99" }]);
  });

  test("a dump describes the changes in a membership entry", () => {
    const change = {
      transition: "auto",
      changes: [
        { kind: changeKinds.addLearner, replica: 4 },
        { kind: changeKinds.remove, replica: 2 },
      ],
    } as const;
    assert.deepEqual(membersContent(encodeChange(change)), {
      transition: "auto",
      changes: "addLearner 4, remove 2",
    });
    assert.equal(membersContent(encodeChange(leaveJoint)).changes, "leave the joint configuration");
  });

  test("the empty entry that starts a term has no content to show", () => {
    assert.equal(entryContent(Buffer.alloc(0)), undefined);
  });

  test("decoding a truncated batch throws, wherever it is cut", () => {
    const whole = batch(1, (writer) => writeSet(writer, "users", "r1"));
    for (let end = 1; end < whole.length; end++)
      assert.throws(() => entryContent(Buffer.from(whole.subarray(0, end))), Error);
  });
});
