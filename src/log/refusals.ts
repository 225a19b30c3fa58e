/** Converts the reasons why a replica rejects an entry or a read into coded errors. */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { ProposalRefusal } from "../raft/options.ts";

const { notLeaderRetryAfterMs, overloadedRetryAfterMs, raftUncommittedMaxBytes } = limits;

const texts: Readonly<Record<Exclude<ProposalRefusal, "too much uncommitted">, string>> = {
  "no leader": "this replica is not the leader, and no leader is known",
  "not the leader": "this replica is not the leader",
  transferring: "this replica is transferring leadership to another replica",
  "not a member": "this replica is not a member of its group",
};

export function refusedBy(refusal: ProposalRefusal): TrubaError {
  if (refusal !== "too much uncommitted")
    return new TrubaError("NOTLEADER", texts[refusal], { retryAfterMs: notLeaderRetryAfterMs });
  return new TrubaError(
    "OVERLOADED",
    `too many pending writes: unapplied proposals have reached the limit of ${raftUncommittedMaxBytes} bytes`,
    { retryAfterMs: overloadedRetryAfterMs },
  );
}

export function notLeading(): TrubaError {
  return refusedBy("not the leader");
}

export function unknownOutcome(why: string, cause?: Error): TrubaError {
  return new TrubaError("UNKNOWNOUTCOME", why, { cause });
}
