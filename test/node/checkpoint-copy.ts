/** Copies a checkpoint from one node to another without a link, for tests of its installation. */
import type { Node } from "../../src/node/node.ts";
import type {
  CheckpointReceiver,
  ReceivedCheckpoint,
} from "../../src/state/checkpoint-transfer.ts";

export async function copyCheckpoint(
  from: Node,
  partition: number,
  receiver: CheckpointReceiver,
): Promise<ReceivedCheckpoint> {
  const exported = await from.replicaChanges.exportCheckpoint(partition);
  await receiver.begin(exported.manifest);
  for (const { name, bytes } of exported.files)
    await receiver.write(name, await exported.read(name, 0, bytes));
  exported.release();
  return receiver.finish();
}
