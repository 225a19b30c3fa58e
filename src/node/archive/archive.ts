/**
 * A node's archive (docs/inside/archive-format.md). A standalone node sends its log (shipper.ts), and
 * a cluster uploads backups (timed-backups.ts). Without the option, the node only keeps the backlog.
 *
 *     check → start → turnEnded, tick … → stopBases → the log is closed → close
 */
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { durationText } from "../../base/time/duration.ts";
import { ArchiveRefusal, timeText } from "./archive-errors.ts";
import type { ArchiveReport } from "./archive-options.ts";
import type { OpenedArchive } from "./archive-start.ts";
import { copiedText, stateName } from "./archive-state.ts";
import { Backlog } from "./backlog.ts";
import { type ArchivedNode, BaseUploads } from "./base-uploads.ts";
import { Shipper } from "./shipper.ts";
import { TimedBackups } from "./timed-backups.ts";

type Mode =
  | { readonly name: "off"; readonly backlog: Backlog }
  | { readonly name: "continuous"; readonly backlog: Backlog; readonly shipper: Shipper }
  | { readonly name: "timed"; readonly backups: TimedBackups }
  /** Without the option: a member, or a node whose state an operator has deleted. */
  | { readonly name: "none" };

export class Archive {
  /** How long a stop may wait for the store. */
  closeMaxMs: number = limits.archiveCloseMaxMs;
  /** Set it before a stop if another process of the directory goes on with the archive. */
  hasSuccessor = false;
  /**
   * Set by a stop that has left writes out of an archive with `restore`. The directory may end with
   * its container, so the program must fail.
   */
  closeError: TrubaError | undefined;
  readonly #environment: Environment;
  readonly #node: ArchivedNode;
  readonly #opened: OpenedArchive;
  readonly #bases: BaseUploads | undefined;
  #mode: Mode;
  #activeSegment = 0;
  #closeEndMs = 0;
  #problemMs = 0;
  #offExit: (() => void) | undefined;

  /** Create it before the node writes to its log. */
  constructor(environment: Environment, node: ArchivedNode, opened: OpenedArchive) {
    const { settings, state, writer } = opened;
    this.#environment = environment;
    this.#node = node;
    this.#opened = opened;
    this.#bases = settings && new BaseUploads(environment, node, settings);
    if (!node.engine.isAlone || (node.identity.expected ?? 1) > 1) {
      this.#mode = this.#clusterMode();
      return;
    }
    const backlog = new Backlog(environment, node.wal, state);
    const { offSinceMs = environment.clock.wallMs() } = state.current;
    state.noteInode(environment.files.inodeSync?.(`${opened.directory}/wal`));
    // A copy never continues the history, so it holds no segments for that.
    if (state.isCopy) backlog.drop(copiedText);
    state.endWriters(node.wal.durableEnd, writer);
    state.note({ offSinceMs: settings === undefined ? offSinceMs : undefined });
    if (settings === undefined || this.#bases === undefined) this.#mode = { name: "off", backlog };
    else {
      const shipper = new Shipper(environment, { ...opened, settings, node, backlog }, this.#bases);
      this.#mode = { name: "continuous", backlog, shipper };
    }
  }

  /** Throws TrubaError BADCONFIG, or an error of the store, if the node must not start. */
  async check(isNew: boolean): Promise<void> {
    const mode = this.#mode;
    await this.#opened.state.settled();
    if (mode.name === "continuous") await mode.shipper.check(isNew);
    if (mode.name === "timed") await mode.backups.check();
  }

  /** Call it once the node can make a backup. If it rejects, the node must stop before it serves. */
  async start(): Promise<void> {
    const mode = this.#mode;
    await this.#opened.stopAlive();
    if (mode.name === "continuous") {
      await mode.shipper.start();
      this.#offExit = this.#opened.settings?.onExit?.(() => {
        this.#warnOfRest('the process is exiting without "await db.close()", or before its end');
      });
    }
    if (mode.name !== "off") return;
    mode.backlog.storeLag();
    this.#environment.logger.warn({}, `writes are not archived: ${this.#offText}`);
  }

  turnEnded(): void {
    const mode = this.#mode;
    this.#bases?.giveWayIfNeeded();
    if (!("backlog" in mode)) return;
    if (!this.#node.engine.isAlone) return this.#joinCluster();
    const shipper = mode.name === "continuous" ? mode.shipper : undefined;
    const { heldSegments, activeSegment } = this.#node.wal;
    const reason = heldSegments > 0 && mode.backlog.reasonToDrop(shipper?.isStuck ?? true);
    if (reason) mode.backlog.drop(reason);
    if (mode.backlog.noteWrites() || reason || activeSegment !== this.#activeSegment)
      shipper?.wake();
    this.#activeSegment = activeSegment;
  }

  /** Called every second. */
  tick(): void {
    if (this.#mode.name === "off" && !this.#opened.state.exists) {
      this.#node.wal.holdFrom(Infinity);
      this.#mode = { name: "none" };
    }
    this.turnEnded();
    if (this.#mode.name === "continuous") this.#mode.shipper.wake();
    if (this.#mode.name === "timed") this.#mode.backups.tick();
    this.#problemMs = this.report?.problem === undefined ? 0 : this.#problemMs + 1_000;
  }

  /** Call it before and after data changes without an entry. Only a new base can have that data. */
  async noteUnlogged(reason: string): Promise<void> {
    if (!("backlog" in this.#mode)) return;
    this.#mode.backlog.drop(reason);
    if (this.#mode.name === "continuous") this.#mode.shipper.wake();
    await this.#opened.state.settled();
  }

  /**
   * Resolves once a restore would have all writes that were acknowledged before the call. It waits
   * through an outage. Rejects with TrubaError BADCONFIG, NOTSUPPORTED or STOPPED, or with the reason
   * of the signal.
   */
  async archived(signal?: AbortSignal): Promise<void> {
    const mode = this.#mode;
    if (mode.name === "continuous") return mode.shipper.archived(signal);
    if (mode.name === "timed") throw onlyTimed();
    const text = mode.name === "off" ? this.#offText : "the node has no archive";
    throw new TrubaError("BADCONFIG", text);
  }

  get report(): ArchiveReport | undefined {
    const mode = this.#mode;
    if (mode.name === "none") return undefined;
    const { settings } = this.#opened;
    const { heldSegments, segmentBytes } = this.#node.wal;
    const shipper = mode.name === "continuous" ? mode.shipper : undefined;
    const { base, failure } = (mode.name === "timed" ? mode.backups : shipper) ?? {};
    const isStandby = mode.name === "timed" && !mode.backups.leads;
    const state = isStandby ? "standby" : mode.name;
    // A backup may take as long as its interval.
    const usualMs = mode.name === "timed" ? 2 * (settings?.backupEveryMs ?? 0) : settings?.everyMs;
    const problem = failure?.message ?? this.#otherProblem;
    return {
      url: settings?.store.name ?? this.#opened.state.current.url,
      state: failure instanceof ArchiveRefusal ? "refused" : state,
      lagMs: mode.name === "timed" ? mode.backups.lagMs : mode.backlog.lagMs,
      lagLimitMs: (usualMs ?? 0) + limits.archiveLagMarginMs,
      baseAtMs: base?.endMs,
      heldBytes: heldSegments * segmentBytes,
      damagedValues: base?.damagedValues ?? 0,
      problem,
      problemMs: problem === undefined ? 0 : this.#problemMs,
    };
  }

  /** Call it while the node can still make a backup. */
  async stopBases(): Promise<void> {
    const nowMs = this.#environment.clock.monotonicMs();
    this.#closeEndMs = nowMs + this.closeMaxMs;
    if (this.#mode.name === "continuous")
      await this.#mode.shipper.finishBase(nowMs + this.closeMaxMs / 2, this.hasSuccessor);
    if (this.#mode.name === "timed") await this.#mode.backups.stop();
  }

  /** Sends the rest of the log, or logs what remains. */
  async close(): Promise<void> {
    const { clock, logger } = this.#environment;
    const { state, settings } = this.#opened;
    const mode = this.#mode;
    if (mode.name === "continuous") {
      const { shipper, backlog } = mode;
      const maxMs = Math.max(this.#closeEndMs - clock.monotonicMs(), this.closeMaxMs / 4);
      await shipper.close(maxMs, this.hasSuccessor);
      const isSound = this.#node.failure === undefined;
      if (isSound) backlog.storeLag();
      const cause = "the time for a stop has run out";
      const rest = this.#restText;
      this.#warnOfRest(cause);
      if (rest !== undefined && settings?.restore === true && isSound && !this.hasSuccessor) {
        const text = `${rest}. The cause: ${this.report?.problem ?? cause}`;
        this.closeError = new TrubaError("NOTARCHIVED", text, { retryable: false });
      }
      if (rest === undefined && !state.current.awaitsBase && shipper.baseAgeRatio >= 2) {
        const text = `a new base is overdue, so the archive keeps growing; keep the database open until "truba status" shows one`;
        logger.warn({ cause: this.report?.problem ?? cause }, text);
      }
    }
    this.#offExit?.();
    this.#offExit = undefined;
    await this.#bases?.settled();
    await state.settled();
  }

  /** A refusal has been logged already. */
  #warnOfRest(usualCause: string): void {
    const text = this.#restText;
    const { state, problem = usualCause } = this.report ?? {};
    if (text !== undefined && state !== "refused")
      this.#environment.logger.warn({ cause: problem }, text);
  }

  /** `undefined` if the archive has every write that a client has made. */
  get #restText(): string | undefined {
    const { directory, state } = this.#opened;
    if (this.#mode.name !== "continuous" || state.current.awaitsBase) return undefined;
    const { shipper, backlog } = this.#mode;
    backlog.noteWrites();
    if (backlog.sinceMs === undefined) return undefined;
    const text = `the writes since ${timeText(backlog.sinceMs)} are not archived; they are only in ${directory} until it is opened with the archive again`;
    const advice = ". The archive has no base, so keep it open once until db.archived() resolves";
    return shipper.baseAgeRatio === Infinity ? text + advice : text;
  }

  get #otherProblem(): string | undefined {
    if (this.#mode.name === "timed") return this.#mode.backups.problem;
    return this.#mode.name === "off" ? this.#offText : this.#bases?.problem;
  }

  get #offText(): string {
    const { directory, state } = this.#opened;
    return `${directory} has the archive ${state.current.url}, but was opened without that option; set it again, or delete ${directory}/${stateName} to end the archive`;
  }

  #clusterMode(): Mode {
    const { settings, state, writer } = this.#opened;
    if (settings === undefined || this.#bases === undefined) return { name: "none" };
    const parts = { settings, state, writer, node: this.#node };
    return { name: "timed", backups: new TimedBackups(this.#environment, parts, this.#bases) };
  }

  #joinCluster(): void {
    const { settings } = this.#opened;
    if (this.#mode.name === "continuous") this.#mode.shipper.stop(onlyTimed());
    this.#node.wal.holdFrom(Infinity);
    this.#mode = this.#clusterMode();
    if (settings === undefined) return;
    const text = `another node has joined, so the archive no longer gets the log, but a backup every ${durationText(settings.backupEveryMs)}; give all members the same archive`;
    this.#environment.logger.warn({ url: settings.store.name }, text);
  }
}

function onlyTimed(): TrubaError {
  return new TrubaError("NOTSUPPORTED", "a cluster archives timed backups, and not each write");
}
