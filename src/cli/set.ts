/** `truba set`: changes a setting of a running node, from now on and for its later starts. */
import { shown } from "../base/shown-value.ts";
import { askNode, type NodeFlags } from "./ask-node.ts";
import { badUsageExitCode, CommandFailure } from "./command-failure.ts";

/** All that can be changed while a node runs. */
const changeable = ["replication-factor"] as const;

/** Throws CommandFailure when no node answers, or when it refuses. */
export async function runSet(setting: string, value: string, options: NodeFlags): Promise<void> {
  if (!changeable.some((name) => name === setting)) {
    const text = `${shown(setting)} cannot be changed while a node runs; only ${changeable.join(", ")} can`;
    throw new CommandFailure(text, badUsageExitCode);
  }
  await askNode(["CONFIG", "SET", setting, value], options);
  process.stdout.write(`${setting} is ${value} now\n`);
}
