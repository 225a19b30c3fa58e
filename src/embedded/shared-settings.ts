/** Makes sure that it does not matter which process of a shared directory is its owner. */
import { TrubaError } from "../base/errors.ts";
import { maxLevel } from "../base/feature-level.ts";
import { shown } from "../base/shown-value.ts";
import type { Caller } from "../client/caller.ts";
import { maxMemoryOf } from "./node-options.ts";
import type { OpenOptions, SessionKind } from "./open-options.ts";

/** The reply of TRUBA.OWNER. */
export interface OwnerFacts {
  readonly partitions: number;
  /** The name of a log in PostgreSQL. */
  readonly log?: string | undefined;
  /** Absent if the owner is a command of the shell. */
  readonly settings?: Readonly<Record<string, unknown>>;
}

/** The options that take effect only in the owner. */
export function settingsOf(options: OpenOptions): Readonly<Record<string, unknown>> {
  const { segmentBytes, diskReserveBytes, requestIdsBytes, deadAfter, documents } = options;
  const maxMemory = maxMemoryOf(options);
  return {
    segmentBytes,
    diskReserveBytes,
    requestIdsBytes,
    maxMemory,
    deadAfter,
    documents: documents?.keep,
  };
}

/** Throws TrubaError BADCONFIG if this process could not take over, and warns of the rest. */
export function compareWithOwner(
  { logger, channel }: Caller,
  own: { readonly options: OpenOptions; readonly log: string | undefined },
  owner: OwnerFacts,
): void {
  const { options, log } = own;
  const differs = (mine: unknown, theirs: unknown): boolean =>
    mine !== theirs && (mine !== undefined || options.shared === true);
  const { partitions = owner.partitions } = options;
  if (partitions !== owner.partitions)
    throw new TrubaError("BADCONFIG", difference("partitions", partitions, owner.partitions));
  if (differs(log, owner.log)) throw new TrubaError("BADCONFIG", difference("log", log, owner.log));
  for (const [name, value] of Object.entries(settingsOf(options)))
    if (owner.settings !== undefined && differs(value, owner.settings[name]))
      logger.warn({}, difference(name, value, owner.settings[name]));
  if ((channel.level ?? 1) < maxLevel)
    logger.warn(
      {},
      `the data is at feature level ${channel.level}; once all processes run this version, call db.finishUpgrade()`,
    );
}

function difference(name: string, mine: unknown, theirs: unknown): string {
  const [here, there] = [mine, theirs].map((value) =>
    value === undefined ? "not set" : shown(value),
  );
  return `${name} is ${here} here, but ${there} in the process that owns the data directory; give all processes the same options`;
}

/** Creates the kinds as a client. The node's own list would close those of other processes. */
export async function createKinds(caller: Caller, wanted: readonly SessionKind[]): Promise<void> {
  if (wanted.length === 0) return;
  // At level 1 the database must still open, so that its upgrade can be finished.
  for (const { kind, settings } of caller.supports("createdKinds") ? wanted : [])
    await caller.call("session.createkind", { kind, ...settings, alter: true });
  const { kinds } = await caller.call("session.kinds", {});
  for (const { kind, settings } of wanted) {
    const stored: Record<string, unknown> = { ...kinds.findLast((each) => each.kind === kind) };
    const changed = Object.entries(settings).find(
      ([name, value]) => name in stored && stored[name] !== value,
    );
    if (changed !== undefined)
      caller.logger.warn(
        {},
        `session kind "${kind}" keeps the ${changed[0]} of an earlier open without shared; to release it, open the directory once with only { sessions: [] }`,
      );
  }
}
