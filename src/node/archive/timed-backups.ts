/**
 * The archive of a cluster: a base at regular times, from the leader of partition 0. A member's log
 * has uncommitted entries and resets, so no entries are sent. The archive itself says when the next
 * backup is due, so a change of the leader neither skips nor repeats one.
 */
import type { Environment } from "../../base/environment.ts";
import { TrubaError, asError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { ArchiveRefusal, isOperational, otherCluster } from "./archive-errors.ts";
import type { Base } from "./archive-format.ts";
import { readBase, unlessDamaged } from "./archive-listing.ts";
import type { BaseUploads } from "./base-uploads.ts";
import type { WriterParts } from "./history-writer.ts";
import { PieceChain } from "./piece-chain.ts";

type TimedParts = Pick<WriterParts, "settings" | "node" | "writer">;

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
  /** The wall-clock time since which this node is on duty. */
  #leadsSinceMs: number | undefined;

  constructor(environment: Environment, parts: TimedParts, bases: BaseUploads) {
    const { clusterId, nodeId } = parts.node.identity;
    const own = { writer: parts.writer, promisesAlive: false, clusterId, nodeId };
    this.#environment = environment;
    this.#parts = parts;
    this.#bases = bases;
    this.#chain = new PieceChain(parts.settings.store, own);
  }

  get leads(): boolean {
    return this.#leadsSinceMs !== undefined;
  }

  get lagMs(): number {
    const sinceMs = this.base?.startMs ?? this.#leadsSinceMs ?? Infinity;
    return Math.max(0, this.#environment.clock.wallMs() - sinceMs);
  }

  /** Refuses to found a cluster over the archive of another, or without the store. */
  async check(): Promise<void> {
    if (this.#parts.node.engine.isAlone) await this.#read(this.#stop.signal);
  }

  /** Called every second. */
  tick(): void {
    const { clock } = this.#environment;
    const { partitions, engine } = this.#parts.node;
    if (this.#stop.signal.aborted || this.#checking !== undefined) return;
    if (engine.isAlone || (partitions[0]?.ledTerm ?? 0) === 0) return this.#resign();
    this.#leadsSinceMs ??= clock.wallMs();
    if (!this.#isDue || !this.#bases.canBegin || clock.monotonicMs() < this.#notBeforeMs) return;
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

  #resign(): void {
    this.#bases.abort();
    this.#leadsSinceMs = undefined;
    this.base = undefined;
    this.failure = undefined;
  }

  async #maybeBegin(signal: AbortSignal): Promise<void> {
    await this.#read(signal);
    if (this.#isDue) await this.#begin(signal);
    this.failure = undefined;
  }

  async #read(signal: AbortSignal): Promise<void> {
    const { settings, node } = this.#parts;
    const ownBase = async (number: number): Promise<Base | undefined> => {
      const base = await readBase(settings.store, number, signal).catch(unlessDamaged);
      return base?.clusterId === node.identity.clusterId ? base : undefined;
    };
    await this.#chain.read(0, signal);
    const { last, bases } = this.#chain;
    if (last !== undefined && last.clusterId !== node.identity.clusterId) {
      const refusal = otherCluster(settings.store.name, last);
      // A founder that waits for its members is empty.
      if (!settings.claim || node.engine.isAlone) throw refusal;
      // Two clusters that keep the option must not take the archive in turns.
      for (const number of bases) if (await ownBase(number)) throw refusal;
    }
    if (!settings.singleWriter) await this.#chain.probe(signal);
    const newest = bases.at(-1);
    this.base = newest === undefined ? undefined : await ownBase(newest);
  }

  async #begin(signal: AbortSignal): Promise<void> {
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
    if (!(await this.#chain.maybeAppend(piece, signal))) return;
    this.#bases.begin({
      piece,
      lastPiece: async () => piece.header,
      stored: (base) => {
        this.base = base;
      },
    });
  }

  #noteFailure(error: Error): void {
    const { clock, logger } = this.#environment;
    const { settings, node } = this.#parts;
    if (!isOperational(error)) return node.fail(error);
    if (this.#stop.signal.aborted) return;
    if (this.failure === undefined)
      logger.error({ url: settings.store.name }, `no backup is archived: ${error.message}`);
    this.failure = error;
    const isFinal = error instanceof ArchiveRefusal;
    const pauseMs = isFinal ? settings.backupEveryMs : limits.archiveBaseRetryFirstMs;
    this.#notBeforeMs = clock.monotonicMs() + pauseMs;
  }
}
