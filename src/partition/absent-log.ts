/**
 * The log of a partition that has no replica on this node. The partition is empty and rejects every
 * operation with NOTLEADER, so loops over all partitions need no special case.
 */
import { TrubaError } from "../base/errors.ts";
import type { LogEntry, LogStatus, Position, SharedLog } from "../log/shared-log.ts";

export class AbsentLog implements SharedLog {
  readonly leadingTerm = 0;
  readonly reachedTerm = 0;

  append(): TrubaError {
    return noReplica();
  }

  readFrom(): void {}

  committed(): readonly LogEntry[] {
    return [];
  }

  barrier(): Promise<Position> {
    return Promise.reject(noReplica());
  }

  trim(): void {}

  resetTo(): Promise<void> {
    return Promise.reject(new TrubaError("STOPPED", "this node has no replica of the partition"));
  }

  status(): LogStatus {
    return {
      role: "follower",
      leader: undefined,
      term: 0,
      first: 1,
      last: 0,
      committed: 0,
      token: new Uint8Array(0),
    };
  }

  onChange(): void {}
}

function noReplica(): TrubaError {
  return new TrubaError("NOTLEADER", "this node has no replica of the partition");
}
