/**
 * Finishes a rolling upgrade, and reports one that is waiting. See docs/operations/upgrading.md.
 */
import type { Logger } from "../base/logger.ts";
import { levelOperation } from "../machines/members/level.ts";
import type { Node } from "./node.ts";

/**
 * Raises the cluster to the highest feature level of this node, and resolves with it. If this is
 * interrupted after its first write, the leaders of the partitions complete it. Rejects as
 * `ClusterView.agreeOnLevel` does.
 */
export async function finishUpgrade(node: Node, without: readonly string[] = []): Promise<number> {
  const level = node.build.maxLevel;
  await node.cluster.agreeOnLevel({ level, without });
  const behind = node.routes.filter(({ local }) => local === undefined || local.level < level);
  await Promise.all(behind.map((route) => route.execute(levelOperation(level))));
  return level;
}

/** The operator's next step, or `undefined` if no upgrade is waiting. */
export function upgradeNotice({ cluster, build }: Node): string | undefined {
  if (cluster.level >= build.maxLevel) return undefined;
  const outdated = cluster.nodes().filter(({ maxLevel }) => maxLevel < build.maxLevel);
  const names = outdated.map(({ name }) => name).join(", ");
  const first = outdated.length === 0 ? "" : `upgrade ${names}, then `;
  const finish = build.version === "" ? "call db.finishUpgrade()" : 'run "truba upgrade finish"';
  return `the upgrade to feature level ${build.maxLevel} is not finished: ${first}${finish}`;
}

/** For the log of a node that has started. */
export function warnOfUpgrade(node: Node, logger: Logger): void {
  const notice = upgradeNotice(node);
  if (notice !== undefined) logger.warn({}, notice);
}
