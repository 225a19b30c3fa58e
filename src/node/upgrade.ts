/** Finishes a rolling upgrade, or reports an unfinished one. See docs/operations/upgrading.md. */
import type { Logger } from "../base/logger.ts";
import { levelOperation } from "../machines/members/level.ts";
import type { Node } from "./node.ts";

/**
 * Raises the cluster to this node's highest feature level, and resolves with that level. If the
 * call is interrupted after its first write, the partition leaders complete the upgrade. Rejects
 * with the same errors as `ClusterView.agreeOnLevel`.
 */
export async function finishUpgrade(node: Node, without: readonly string[] = []): Promise<number> {
  const level = node.build.maxLevel;
  await node.cluster.agreeOnLevel({ level, without });
  const behind = node.routes.filter(({ local }) => local === undefined || local.level < level);
  await Promise.all(behind.map((route) => route.execute(levelOperation(level))));
  node.storeLevel();
  return level;
}

/** Describes the operator's next step, or returns `undefined` if no upgrade is pending. */
export function upgradeNotice({ cluster, build }: Node): string | undefined {
  if (cluster.level >= build.maxLevel) return undefined;
  const outdated = cluster.nodes().filter(({ maxLevel }) => maxLevel < build.maxLevel);
  const names = outdated
    .map(({ name, isUp }) => (isUp ? name : `${name} (down; start it, or skip it)`))
    .join(", ");
  const first = outdated.length === 0 ? "" : `upgrade ${names}, then `;
  const finish = build.version === "" ? "call db.finishUpgrade()" : 'run "truba upgrade finish"';
  return `the upgrade to feature level ${build.maxLevel} is not finished: ${first}${finish}`;
}

/** Logs a warning at startup if an upgrade is unfinished. */
export function warnOfUpgrade(node: Node, logger: Logger): void {
  const notice = upgradeNotice(node);
  if (notice !== undefined) logger.warn({}, notice);
}
