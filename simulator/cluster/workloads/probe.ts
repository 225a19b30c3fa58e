/** A write that no workload sees. */
import type { Outcome } from "../../../src/machines/outcome.ts";
import type { Partition } from "../../../src/partition/partition.ts";
import { encodeOperation } from "../../node-operations.ts";

/** A key that no workload uses. */
const probeKey = "ffffffffffff4fff8fffffffffffffff";

export function submitProbe(partition: Partition, settled: (outcome: Outcome) => void): void {
  const operation = {
    kind: "set",
    key: probeKey,
    value: Buffer.from("probe"),
    condition: "none",
    version: 0,
    expiryMs: 0,
  } as const;
  encodeOperation(partition.open(), operation, undefined);
  partition.enqueue({ settle: (_tag, outcome) => settled(outcome) }, 0);
}
