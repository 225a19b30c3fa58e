/**
 * Notices a log that stays above its bound, and names what pins its oldest segment. Under a
 * heavy load the log may be long as well, but then its oldest segment keeps changing.
 */
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import { sizeText } from "../base/size.ts";
import type { LogRetention } from "../cluster/transfer/log-retention.ts";
import { documentsWalGroup } from "../documents/storage/journal.ts";
import type { Wal } from "../wal/wal.ts";
import { slowUploadsText } from "./archive/archive-options.ts";
import type { Archive } from "./archive/archive.ts";

/** The parts of the node that the watch uses. */
interface WatchedNode {
  readonly wal: Pick<
    Wal,
    "pinning" | "activeSegment" | "liveSegments" | "heldSegments" | "diskBytes"
  >;
  readonly archive: Pick<Archive, "report"> | undefined;
  readonly damaged: ReadonlyMap<number, unknown>;
  readonly retiredFiles: ReadonlySet<number>;
  readonly checkpoints: { readonly durable: boolean };
  readonly peers: { readonly retention: Pick<LogRetention, "awaitedMember"> };
}

export interface LogPin {
  /** `archive`, `documents`, or `partition N`. */
  readonly group: string;
  readonly warning: string;
}

export class LogWatch {
  /** Set while the log stays above its bound. */
  pin: LogPin | undefined;
  readonly #node: WatchedNode;
  readonly #logger: Logger;
  #oldestSegment = 0;
  /** For how long the log has been above its bound with the same oldest segment. */
  #pinnedMs = 0;

  constructor(node: WatchedNode, logger: Logger) {
    this.#node = node;
    this.#logger = logger;
  }

  /** Called every second. */
  tick(): void {
    const { wal } = this.#node;
    const count = wal.liveSegments + wal.heldSegments;
    const oldestSegment = wal.activeSegment - count + 1;
    const isAbove = count > limits.checkpointSegmentsMaxCount;
    const stays = isAbove && oldestSegment === this.#oldestSegment;
    this.#oldestSegment = oldestSegment;
    this.#pinnedMs = stays ? this.#pinnedMs + 1_000 : 0;
    const before = this.pin;
    this.pin = this.#pinnedMs >= limits.logPinnedMaxMs ? this.#describe(count) : undefined;
    if (this.pin?.group === before?.group) return;
    if (this.pin === undefined) this.#logger.info({}, "the log is being freed again");
    else this.#logger.warn({ group: this.pin.group }, this.pin.warning);
  }

  /** A partition whose damaged or retired replica pins all segments. */
  get #unusable(): number | undefined {
    return [...this.#node.damaged.keys(), ...this.#node.retiredFiles][0];
  }

  #describe(count: number): LogPin | undefined {
    const { wal, archive } = this.#node;
    const size = `${count} segments (${sizeText(wal.diskBytes)})`;
    const stays = `the log stays at ${size}, above its bound of ${limits.checkpointSegmentsMaxCount}`;
    const report = archive?.report;
    if (wal.heldSegments > 0 && report !== undefined) {
      const warning = `${stays}, because the archive lacks the oldest one: ${report.problem ?? slowUploadsText}`;
      return { group: "archive", warning };
    }
    const id = this.#unusable ?? wal.pinning()?.group;
    if (id === undefined) return undefined;
    const group = id === documentsWalGroup ? "documents" : `partition ${id}`;
    const warning = `${stays}, because the entries of ${group} pin the oldest one: ${this.#cause(id)}`;
    return { group, warning };
  }

  #cause(group: number): string {
    const { peers, checkpoints } = this.#node;
    if (group === this.#unusable)
      return 'its damaged replica is kept until it is replaced; "truba status" shows what that waits for';
    const member = peers.retention.awaitedMember(group);
    if (member !== undefined)
      return `${member.name} needs them to catch up; check its disk and network if this persists`;
    if (!checkpoints.durable) return "a checkpoint has failed; see the errors in the node's log";
    return "no checkpoint covers them yet; check the disk's speed and the node's log";
  }
}
