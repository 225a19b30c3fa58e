/** Builds batches as another writer would append them, including invalid ones. */
import { OperationWriter, operationCodes } from "../../src/machines/operation.ts";
import { batchHeaderBytes, writeBatchHeader } from "../../src/partition/batch.ts";
import { writeWriterRegistration } from "../../src/partition/writers.ts";
import { keyOf } from "../node/node-world.ts";

export function foreignBatch(
  header: { writer: number; sequence: number; timestamp?: number },
  write: (writer: OperationWriter) => void,
  count = 1,
): Buffer {
  const writer = new OperationWriter();
  writer.reserve(batchHeaderBytes);
  write(writer);
  const batch = writer.take();
  writeBatchHeader(batch, { timestamp: 0, ...header, seed: 0, sending: 0 }, count);
  // Format 2 comes from versions whose writers did not register with a `begin` operation.
  batch[0] = 2;
  return batch;
}

/** Writes a deletion of key 5. */
export function writeDelete(writer: OperationWriter): void {
  writer.begin(operationCodes.recordDelete, undefined);
  writer.u8(0);
  writer.u8(16);
  writer.bytesOf(Buffer.from(keyOf(5), "hex"), 0, 16);
  writer.end();
}

/** Builds a batch with the leader's digest at operation `number`. */
export function digestBatch(sequence: number, number: number, digest: number): Buffer {
  return foreignBatch({ writer: 9, sequence }, (writer) => {
    writer.begin(operationCodes.digest, undefined);
    writer.f64(number);
    writer.f64(digest);
    writer.end();
  });
}

/** Builds the batch with which a writer registers. */
export function beginning({ node, name }: { node: number; name: number }): Buffer {
  const batch = foreignBatch({ writer: 0, sequence: 0 }, (writer) => {
    writer.begin(operationCodes.begin, undefined);
    writeWriterRegistration(writer, node, name);
    writer.end();
  });
  batch[0] = 3;
  return batch;
}
