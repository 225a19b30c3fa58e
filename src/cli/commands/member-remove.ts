/** `truba member remove`: flags, output, and handling of timeouts and interrupts. */
import { setTimeout as sleep } from "node:timers/promises";
import { unitsMs } from "../../base/time/duration.ts";
import { shown } from "../../base/shown-value.ts";
import { badUsage, CommandFailure } from "../command-failure.ts";
import { MemberRemoval } from "./member-removal.ts";
import { cellText, jsonLine } from "../output.ts";
import type { NodeFlags } from "../connection-flags.ts";
import { askNode } from "../node-link.ts";
import { duration, invalidReason } from "../config/value-kinds.ts";

interface RemoveFlags extends NodeFlags {
  readonly force: boolean;
  readonly timeout?: string;
}

const checkEveryMs = 200;
/** Longer than a node waits for a majority, so that the node's own error arrives first. */
const requestMaxMs = 10_000;
/** The exit code that shells use for SIGINT. */
const interruptedExitCode = 130;

/** Throws CommandFailure if the removal is rejected, or the wait times out or is interrupted. */
export async function runMemberRemove(name: string, flags: RemoveFlags): Promise<void> {
  const timeoutMs = timeoutOf(flags);
  // With --json, standard output is reserved for the result.
  const progress = flags.json ? process.stderr : process.stdout;
  const removal = new MemberRemoval(
    { name, force: flags.force },
    {
      address: flags.address,
      ask: (address, commands) =>
        askNode({ ...flags, address }, commands, commands.length === 1 ? requestMaxMs : undefined),
      pause: () => sleep(checkEveryMs),
      report: (step) => progress.write(`${cellText(`${name}: ${step}`)}\n`),
    },
  );
  await new Promise<void>((resolve, reject) => {
    const stop = (why: string, exitCode: number): void =>
      reject(new CommandFailure(`${why}; ${nextStepsText(name, removal)}`, exitCode));
    process.once("SIGINT", () => stop("interrupted", interruptedExitCode));
    if (timeoutMs !== undefined) setTimeout(stop, timeoutMs, "timed out", 1).unref();
    removal.run().then(resolve, reject);
  });
  const result = { name, id: removal.id, removed: true };
  const successor = removal.hasSuccessor ? "; the newer member with the same name remains" : "";
  const text = `${cellText(name)} was removed${successor}\n`;
  process.stdout.write(flags.json ? jsonLine(result) : text);
}

function timeoutOf({ timeout }: RemoveFlags): number | undefined {
  if (timeout === undefined) return undefined;
  const kind = duration({ minMs: 1, maxMs: 7 * unitsMs.d });
  const timeoutMs = kind.parse(timeout);
  if (timeoutMs !== undefined) return timeoutMs;
  throw badUsage(`--timeout is ${shown(timeout)}; it ${invalidReason(kind, timeout, timeout)}`);
}

function nextStepsText(name: string, removal: MemberRemoval): string {
  if (!removal.hasBegun)
    return `the removal of ${name} may have started\nRun "truba member list" to check`;
  const next = removal.hasSuccessor
    ? `A newer member has the same name, so watch for id ${removal.id} with: truba member list`
    : `Keep its data until the removal is complete. To resume waiting: truba member remove ${name}`;
  return `the removal of ${name} continues in the background\n${next} --address ${removal.addresses[0]}`;
}
