/** Opens the write-ahead log of a data directory that no node is running on. */
import type { Environment } from "../../base/environment.ts";
import { limits } from "../../base/limits.ts";
import type { WalOptions } from "../../wal/wal-options.ts";
import { Wal } from "../../wal/wal.ts";

/** Creates the log if it does not exist. Rejects with the same errors as `Wal.open`. */
export function openOfflineWal(
  environment: Environment,
  { path, ...options }: { readonly path: string } & Pick<WalOptions, "nodeId" | "onDamage">,
): Promise<Wal> {
  return Wal.open({
    ...environment,
    directory: `${path}/wal`,
    segmentBytes: limits.walSegmentMinBytes,
    ...options,
    // Trimmed segments may hold values, so none is recycled.
    awaitsKeeper: true,
    // A backup writes to memory only, and a restore writes no record.
    onFailure() {},
    onSpace() {},
  });
}
