/** `truba member remove`: its flags, its output, and the ways in which the waiting ends. */
import { setTimeout as sleep } from "node:timers/promises";
import { unitsMs } from "../../base/time/duration.ts";
import { shown } from "../../base/shown-value.ts";
import { badUsage, CommandFailure } from "../command-failure.ts";
import { MemberRemoval } from "./member-removal.ts";
import { cellText, jsonLine } from "../output.ts";
import type { NodeFlags } from "../reach-flags.ts";
import { askNode } from "../resp-connection.ts";
import { duration, refusalOf } from "../config/value-kinds.ts";

interface RemoveFlags extends NodeFlags {
  readonly force: boolean;
  readonly timeout?: string;
}

const checkEveryMs = 200;
/** Longer than a node waits for a majority, so that its own refusal arrives. */
const requestMaxMs = 10_000;
/** As a shell reports SIGINT. */
const interruptedExitCode = 130;

/** Throws CommandFailure if the removal is refused, or the waiting ends before it is complete. */
export async function runMemberRemove(name: string, flags: RemoveFlags): Promise<void> {
  const timeoutMs = timeoutOf(flags);
  // With --json, standard output has the result only.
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
      reject(new CommandFailure(`${why}; ${sequelText(name, removal)}`, exitCode));
    process.once("SIGINT", () => stop("interrupted", interruptedExitCode));
    if (timeoutMs !== undefined) setTimeout(stop, timeoutMs, "--timeout is over", 1).unref();
    removal.run().then(resolve, reject);
  });
  const result = { name, id: removal.id, removed: true };
  const successor = removal.hasSuccessor ? "; the newer member of that name stays" : "";
  const text = `${cellText(name)} is removed${successor}\n`;
  process.stdout.write(flags.json ? jsonLine(result) : text);
}

function timeoutOf({ timeout }: RemoveFlags): number | undefined {
  if (timeout === undefined) return undefined;
  const kind = duration({ minMs: 1, maxMs: 7 * unitsMs.d });
  const timeoutMs = kind.parse(timeout);
  if (timeoutMs !== undefined) return timeoutMs;
  throw badUsage(`--timeout is ${shown(timeout)}; it ${refusalOf(kind, timeout, timeout)}`);
}

function sequelText(name: string, removal: MemberRemoval): string {
  if (!removal.hasBegun)
    return `the removal of ${name} may have begun\n"truba member list" shows whether it has`;
  const next = removal.hasSuccessor
    ? `A newer member has the same name, so follow the id ${removal.id} with: truba member list`
    : `Keep its data until that is complete. To wait again: truba member remove ${name}`;
  return `only the waiting has ended, and the removal of ${name} goes on\n${next} --address ${removal.addresses[0]}`;
}
