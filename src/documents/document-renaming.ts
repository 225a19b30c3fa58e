/**
 * Switches a replica to a new source name, after this node's eviction or to avoid reusing an Id.
 */
import type { Json } from "../base/json.ts";
import type { Logger } from "../base/logger.ts";
import type { Replica } from "./order/replica.ts";
import type { IssueOptions, Reissued } from "./order/replica-answers.ts";
import type { Source } from "./vocabulary.ts";

/** After this node's eviction, reissues its patches above the cut under the new `source`. */
export function rejoinAndReissue(replica: Replica, source: Source, logger: Logger): Reissued {
  const { name: document, source: old } = replica;
  replica.rename(source);
  const reissued = replica.reissue();
  const facts = { document, old, source, again: reissued.transactions.length };
  logger.warn(facts, "this node was evicted from the document; continuing under a new source name");
  for (const { operations, rejection } of reissued.lost)
    logger.error(
      { document, operations, why: rejection.text },
      "a patch was lost because it could not be reapplied after the eviction",
    );
  return reissued;
}

/**
 * Continues as `source`. The old source stays a member, so its transactions are still accepted from
 * other nodes. Finality waits for them until `departures.ts` has evicted the old source.
 */
export function switchSource(replica: Replica, source: Source, logger: Logger): void {
  const { name: document, source: old } = replica;
  replica.rename(source);
  replica.join(old);
  logger.info(
    { document, old, source },
    "other members may hold transactions that this node wrote and lost; writing the document under a new source name",
  );
}

/** Whether the patch would create a transaction. Throws the same errors as `Replica.issue`. */
export function wouldIssue(
  replica: Replica,
  operations: readonly Json[],
  options: IssueOptions,
): boolean {
  return operations.length > 0 && replica.dryRun(operations, options).kind === "would";
}
