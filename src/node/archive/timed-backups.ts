/**
 * The archive of a cluster: a base at regular times, from the leader of partition 0. A member's log
 * has uncommitted entries and resets, so no entries are sent. The archive itself says when the next
 * backup is due, so a change of the leader neither skips nor repeats one.
 *
 * The other members read the archive while a backup is due. So each can report the lag, even if the
 * leader lacks the option.
 */
import type { Environment } from "../../base/environment.ts";
import { TrubaError, asError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { backoffDelayMs, backoffRange } from "../../base/time/backoff-range.ts";
import { isOperational, otherCluster, replacedCluster } from "./archive-errors.ts";
import type { Base } from "./archive-format.ts";
import { readBase, unlessDamaged } from "./archive-listing.ts";
import type { BaseUploads } from "./base-uploads.ts";
import type { WriterParts } from "./history-writer.ts";
import { PieceChain } from "./piece-chain.ts";

type TimedParts = Pick<WriterParts, "settings" | "state" | "node" | "writer">;

export class TimedBackups {
  failure: Error | undefined;
  /** The newest base of this cluster, as far as this node knows. */
  base: Base | undefined;
  readonly #environment: Environment;
  readonly #parts: TimedParts;
  readonly #bases: BaseUploads;
  readonly #chain: PieceChain;
  readonly #stop = new AbortController();
  #checking: Promise<void> | undefined;
  #notBeforeMs = -Infinity;
  /** The checks since the backup became due, or since this node's role changed. */
  #checksCount = 0;
  #leads = false;

  constructor(environment: Environment, parts: TimedParts, bases: BaseUploads) {
    const { clusterId, nodeId } = parts.node.identity;
    const own = { writer: parts.writer, promisesAlive: false, clusterId, nodeId };
    this.#environment = environment;
    this.#parts = parts;
    this.#bases = bases;
    this.#chain = new PieceChain(parts.settings.store, own);
  }

  get leads(): boolean {
    return this.#leads;
  }

  /** Counts from the start of the last backup, or else from this member's first use of the archive. */
  get lagMs(): number {
    const { behindSinceMs = Infinity } = this.#parts.state.current;
    return Math.max(0, this.#environment.clock.wallMs() - behindSinceMs);
  }

  /** What is wrong, apart from a {@link failure}. */
  get problem(): string | undefined {
    if (this.#bases.problem !== undefined) return this.#bases.problem;
    if (!this.#isDue) return undefined;
    // The last one may be under way, and one change of the leader is routine.
    const abandonedCount = this.#begunCount - 1;
    if (abandonedCount > 1)
      return `${abandonedCount} backups in a row were not finished, because the leader of partition 0 keeps changing or its uploads fail`;
    if (this.#leads || this.#checksCount <= limits.archiveWarnAttemptsCount) return undefined;
    const isLate = this.lagMs > 2 * this.#parts.settings.backupEveryMs;
    if (this.#begunCount > 0 && !isLate) return undefined;
    return "the leader of partition 0 has not delivered the backup that is due; check its status, and give all members the same archive options";
  }

  /** Refuses to found a cluster over the archive of another, or without the store. */
  async check(): Promise<void> {
    if (!this.#parts.node.engine.isAlone) return;
    await this.#read(this.#stop.signal);
    await this.#probe(this.#stop.signal);
  }

  /** Called every second. */
  tick(): void {
    const { clock } = this.#environment;
    const { node, settings, state } = this.#parts;
    if (this.#stop.signal.aborted || node.engine.isAlone) return;
    const url = settings.store.name;
    // It is stored, so that restarts do not hide that no backup arrives.
    if (state.current.url !== url) state.note({ url, piece: 0, behindSinceMs: clock.wallMs() });
    if (state.current.behindSinceMs === undefined) state.note({ behindSinceMs: clock.wallMs() });
    this.#noteRole();
    if (!this.#isDue) return this.#resetChecks();
    if (this.#checking !== undefined || clock.monotonicMs() < this.#notBeforeMs) return;
    if (this.#leads && !this.#bases.canBegin) return;
    const range = backoffRange(limits.archiveWatchEveryMs, limits.archiveWatchMaxMs);
    this.#notBeforeMs = clock.monotonicMs() + backoffDelayMs(range, ++this.#checksCount, 1);
    this.#checking = this.#maybeBegin(this.#stop.signal)
      .catch((error: unknown) => this.#noteFailure(asError(error)))
      .finally(() => {
        this.#checking = undefined;
      });
  }

  async stop(): Promise<void> {
    this.#stop.abort(new TrubaError("STOPPED", "the node has stopped"));
    await this.#checking;
    this.#bases.abort();
  }

  get #isDue(): boolean {
    if (this.base?.isTimed !== true) return true;
    const ageMs = Math.abs(this.#environment.clock.wallMs() - this.base.startMs);
    return ageMs >= this.#parts.settings.backupEveryMs;
  }

  /** The backups that this cluster has begun since its newest base. */
  get #begunCount(): number {
    const { last } = this.#chain;
    if (last?.kind !== "backup" || last.clusterId !== this.#parts.node.identity.clusterId) return 0;
    return last.number - Math.max(this.base?.number ?? 0, last.served - 1);
  }

  #noteRole(): void {
    const leads = (this.#parts.node.partitions[0]?.ledTerm ?? 0) > 0;
    if (leads === this.#leads) return;
    this.#leads = leads;
    this.#resetChecks();
    if (leads) return;
    this.#bases.abort();
    this.#bases.failure = undefined;
    this.#bases.retentionFailure = undefined;
  }

  #resetChecks(): void {
    this.#checksCount = 0;
    this.#notBeforeMs = -Infinity;
  }

  #noteBase(base: Base | undefined): void {
    if (base?.number !== this.base?.number) this.#resetChecks();
    this.base = base;
    if (base?.isTimed) this.#parts.state.note({ piece: base.number, behindSinceMs: base.startMs });
  }

  async #maybeBegin(signal: AbortSignal): Promise<void> {
    await this.#read(signal);
    if (this.#leads && this.#isDue && this.#bases.canBegin) await this.#begin(signal);
    this.failure = undefined;
  }

  async #probe(signal: AbortSignal): Promise<void> {
    if (!this.#parts.settings.singleWriter) await this.#chain.probe(signal);
  }

  async #read(signal: AbortSignal): Promise<void> {
    const { settings, state, node } = this.#parts;
    const ownBase = async (number: number): Promise<Base | undefined> => {
      const base = await readBase(settings.store, number, signal).catch(unlessDamaged);
      return base?.clusterId === node.identity.clusterId ? base : undefined;
    };
    await this.#chain.read(0, signal);
    const { last, bases } = this.#chain;
    if (last !== undefined && last.clusterId !== node.identity.clusterId) {
      const url = settings.store.name;
      // Two clusters that keep `claim` must not take the archive in turns.
      if (state.hasWrittenTo(url)) throw replacedCluster(url, last);
      // A founder that waits for its members is empty.
      if (!settings.claim || node.engine.isAlone) throw otherCluster(url, last);
      // A new member remembers nothing, but the archive may.
      for (const number of bases) if (await ownBase(number)) throw replacedCluster(url, last);
    }
    const newest = bases.at(-1);
    this.#noteBase(newest === undefined ? undefined : await ownBase(newest));
  }

  async #begin(signal: AbortSignal): Promise<void> {
    await this.#probe(signal);
    const { last, next } = this.#chain;
    const isOwn = last?.clusterId === this.#parts.node.identity.clusterId;
    const piece = this.#chain.prepare({
      kind: "backup",
      timeMs: this.#environment.clock.wallMs(),
      history: next,
      // An unfinished backup leaves the cluster's previous one as the newest state.
      served: isOwn && last.kind === "backup" ? last.served : next,
      claim: isOwn ? last.claim : next,
    });
    if (!(await this.#chain.maybeAppend(piece, signal)) || !this.#leads) return;
    this.#bases.begin({
      piece,
      lastPiece: async () => {
        // The next leader may have begun its own backup since the last tick.
        this.#noteRole();
        return piece.header;
      },
      stored: (base) => this.#noteBase(base),
    });
  }

  #noteFailure(error: Error): void {
    const { logger } = this.#environment;
    const { settings, node } = this.#parts;
    if (!isOperational(error)) return node.fail(error);
    if (this.#stop.signal.aborted) return;
    const text = this.#leads ? "no backup is archived" : "cannot check the archive's last backup";
    if (this.failure === undefined)
      logger[this.#leads ? "error" : "warn"](
        { url: settings.store.name },
        `${text}: ${error.message}`,
      );
    this.failure = error;
  }
}
