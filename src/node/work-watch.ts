/** Names the work that waits because memory or a disk is nearly full, and the remedy. */
import type { Logger } from "../base/logger.ts";
import type { MachineStack } from "../machines/stack.ts";
import type { Partition } from "../partition/partition.ts";
import { workflowOfKind } from "../protocol/workflow-names.ts";

interface WatchedNode {
  readonly replicas: readonly Partition[];
}

const namedMaxCount = 3;
const pinnedMinRatio = 0.1;

export class WorkWatch {
  warning: string | undefined;
  /** The number of queues, kinds and workflows whose breakers are open. */
  probingCount = 0;
  readonly #node: WatchedNode;
  readonly #logger: Logger;
  /** A breaker may open many times, so each warning is logged once while the pressure lasts. */
  readonly #logged = new Set<string>();

  constructor(node: WatchedNode, logger: Logger) {
    this.#node = node;
    this.#logger = logger;
  }

  /** Called every second. */
  tick(): void {
    const stacks = this.#node.replicas.flatMap(({ stack }) =>
      stack.pressure.flags === 0 ? [] : stack,
    );
    if (stacks.length === 0) this.#logged.clear();
    const queuesThatAre = (state: "probing" | "keeping" | "pinning" | "finishing"): string[] =>
      stacks.flatMap(({ queues }) => queues.dashboard[state].map((name) => `queue "${name}"`));
    const probingKinds = stacks.flatMap(({ sessions }) => sessions.probingKinds.map(kindText));
    const probing = new Set([...queuesThatAre("probing"), ...probingKinds]);
    const keeping = new Set(queuesThatAre("keeping"));
    const pinning = new Set(mayNeedPurgeOfDone(stacks) ? queuesThatAre("pinning") : []);
    const finishing = new Set(queuesThatAre("finishing").filter((name) => !keeping.has(name)));
    const held = new Set(stacks.flatMap(({ sessions }) => sessions.heldKinds.map(kindText)));
    const warnings = new Map<string, string>();
    if (probing.size > 0)
      warnings.set(
        "probing",
        `memory or disk has no room for more failures of ${listed(probing)}; single probes run until one succeeds, and the other work waits uncounted. Fix what fails, revive or purge dead work, or add capacity`,
      );
    if (keeping.size > 0)
      warnings.set(
        "keeping",
        `memory has no room for more results; work waits until the kept results and events of ${listed(keeping)} expire. To go on now, give the node more memory, or drop them with "truba queue purge NAME --state done"`,
      );
    if (pinning.size > 0)
      warnings.set(
        "pinning",
        `memory or disk is full, and the done tasks that keepDone keeps in ${listed(pinning)} stay until their rules remove them; tasks that would add to them may wait. Add capacity, or drop them and free their keys with "truba queue purge NAME --state done", and give keepDone (or removeOnComplete) a lower count or a shorter time`,
      );
    if (finishing.size > 0)
      warnings.set(
        "finishing",
        `memory or disk has no capacity for results, or for atomic groups that acknowledge a task and add data; workers of ${listed(finishing)} that send those wait with their tasks, uncounted. Add capacity, or delete other data`,
      );
    if (held.size > 0)
      warnings.set(
        "held",
        `memory or disk has little room for the steps of ${listed(held)}; only a few advance at a time, and the others wait uncounted. If that lasts, start any missing worker, remove sessions or runs, let finished runs expire (keep), or add capacity`,
      );
    for (const [subject, text] of warnings) {
      if (!this.#logged.has(subject)) this.#logger.warn({}, text);
      this.#logged.add(subject);
    }
    this.probingCount = probing.size;
    this.warning = [...warnings.values()].join("; ") || undefined;
  }
}

/** That purge frees keys, so it is not advised for a few done tasks beside a backlog that drains. */
function mayNeedPurgeOfDone(stacks: readonly MachineStack[]): boolean {
  const excess = stacks
    .map(({ queues }) => queues.dashboard.taskCounts)
    .reduce((sum, { pinned, others }) => sum + pinned - others * pinnedMinRatio, 0);
  return excess >= 0 || stacks.some(({ pressure }) => pressure.isFullForResults);
}

function kindText(kind: string): string {
  const workflow = workflowOfKind(kind);
  return workflow === undefined ? `session kind "${kind}"` : `workflow "${workflow}"`;
}

function listed(names: ReadonlySet<string>): string {
  const first = [...names].sort().slice(0, namedMaxCount).join(", ");
  return names.size > namedMaxCount ? `${first} and ${names.size - namedMaxCount} more` : first;
}
