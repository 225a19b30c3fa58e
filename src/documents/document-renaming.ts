/** A document's replica takes a new source: after this node's eviction, or to reuse no Id. */
import type { Json } from "../base/json.ts";
import type { Logger } from "../base/logger.ts";
import type { Replica } from "./order/replica.ts";
import type { IssueOptions, Reissued } from "./order/replica-answers.ts";
import type { Source } from "./vocabulary.ts";

/** After its own eviction, this node issues its patches above the cut again, as `source`. */
export function comeBack(replica: Replica, source: Source, logger: Logger): Reissued {
  const { name: document, source: old } = replica;
  replica.rename(source);
  const reissued = replica.reissue();
  const facts = { document, old, source, again: reissued.transactions.length };
  logger.warn(facts, "this node was evicted from the document; it goes on under a new name");
  for (const { operations, rejection } of reissued.lost)
    logger.error({ document, operations, why: rejection.text }, "a patch is lost by the eviction");
  return reissued;
}

/**
 * Continues as `source`. The old source stays a member, so the transactions that others hold of it
 * are accepted, and finality waits for them until `departures.ts` has evicted it.
 */
export function stepAside(replica: Replica, source: Source, logger: Logger): void {
  const { name: document, source: old } = replica;
  replica.rename(source);
  replica.join(old);
  logger.info(
    { document, old, source },
    "other members may hold transactions of this node that it lacks; it writes the document under a new name",
  );
}

/** Whether the patch would make a transaction. Throws as `Replica.issue` does. */
export function wouldIssue(
  replica: Replica,
  operations: readonly Json[],
  options: IssueOptions,
): boolean {
  return operations.length > 0 && replica.dryRun(operations, options).kind === "would";
}
