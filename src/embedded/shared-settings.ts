/** Makes sure that it does not matter which process of a shared directory is its owner. */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { shown } from "../base/shown-value.ts";
import { durationText } from "../base/time/duration.ts";
import type { Caller } from "../client/caller.ts";
import { optionalMs } from "../client/duration.ts";
import type { ArchiveOptions } from "../node/archive/archive-options.ts";
import { placeOf } from "../node/archive/archive-place.ts";
import { documentsOf, maxMemoryOf } from "./node-options.ts";
import type { OpenOptions, SessionKind } from "./open-options.ts";

type Settings = Readonly<Record<string, unknown>>;

/** The reply of TRUBA.OWNER. */
export interface OwnerFacts {
  readonly partitions: number;
  /** The name of a log in PostgreSQL. */
  readonly log?: string | undefined;
  /** Absent if the owner is a command of the shell. */
  readonly settings?: Settings;
}

/** The options that take effect only in the owner. They include no secret. */
export function settingsOf(options: OpenOptions, archive: ArchiveOptions | undefined): Settings {
  const { segmentBytes, diskReserveBytes, requestIdsBytes, deadAfter, documents } = options;
  const maxMemory = maxMemoryOf(options);
  return {
    segmentBytes,
    diskReserveBytes,
    requestIdsBytes,
    maxMemory,
    deadAfter: typeof deadAfter === "object" ? optionalMs(deadAfter, "deadAfter") : deadAfter,
    documents: documents?.keep,
    "documents.history":
      documents?.history === undefined ? undefined : `${documentsOf(options).historyDays}d`,
    archive: archive && placeOf(archive.store),
    "archive.every": archive && durationText(archive.everyMs ?? limits.archiveEveryMs),
    "archive.keep": archive && durationText(archive.keepMs ?? limits.archiveKeepMs),
    "archive.restore": archive && archive.restore === true,
    "archive.singleWriter": archive && archive.singleWriter === true,
  };
}

/** Throws TrubaError BADCONFIG if this process could not take over, and warns of the rest. */
export function compareWithOwner(
  { logger }: Caller,
  own: {
    readonly options: OpenOptions;
    readonly log: string | undefined;
    readonly settings: Settings;
  },
  owner: OwnerFacts,
): void {
  const { options, log } = own;
  const differs = (mine: unknown, theirs: unknown): boolean =>
    mine !== theirs && (mine !== undefined || options.shared === true);
  const { partitions = owner.partitions } = options;
  if (partitions !== owner.partitions)
    throw new TrubaError("BADCONFIG", difference("partitions", partitions, owner.partitions));
  if (differs(log, owner.log)) throw new TrubaError("BADCONFIG", difference("log", log, owner.log));
  const { archive, ...settings } = own.settings;
  const { archive: written, ...others } = owner.settings ?? own.settings;
  if (differs(archive, written)) {
    const text = difference("archive", archive, written);
    // Two archives would each get gaps. A rolling restart must be able to turn one on or off.
    if (archive !== undefined && written !== undefined)
      throw new TrubaError("BADCONFIG", `${text}. To change the archive, stop them all first`);
    logger.warn({}, `${text}. Writes are not archived while a process without it is the owner`);
  }
  for (const [name, value] of Object.entries(settings))
    if (differs(value, others[name]) && (archive === written || !name.startsWith("archive.")))
      logger.warn({}, difference(name, value, others[name]));
}

function difference(name: string, mine: unknown, theirs: unknown): string {
  // Two long paths may differ only at their ends, which `shown` cuts off.
  const show = name === "archive" ? JSON.stringify : shown;
  const [here, there] = [mine, theirs].map((value) =>
    value === undefined ? "not set" : show(value),
  );
  return `${name} is ${here} here, but ${there} in the process that owns the data directory; give all processes the same options`;
}

/** Creates the kinds as a client. The node's own list would close those of other processes. */
export async function createKinds(caller: Caller, wanted: readonly SessionKind[]): Promise<void> {
  if (wanted.length === 0) return;
  for (const { kind, settings } of wanted)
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
