/**
 * Transfers a checkpoint from a leader to a replica that needs entries the log has already dropped.
 * The transfer uses a dedicated connection, so it cannot delay heartbeats. The receiver
 * acknowledges each section with `taken`, which provides flow control. Any failure closes the
 * connection, and Raft starts the transfer again.
 *
 *     raft (the snapshot message)   manifest   { file (its name)   piece … } …   values …   end
 *
 * Two acknowledgements carry a position, with which a transfer resumes. That of the message has the
 * oldest checkpoint that the receiver accepts. That of the manifest says up to where it has values.
 */
import { must } from "../../base/assert.ts";
import { delay } from "../../base/time/clock.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError, errorText, isOutOfSpace } from "../../base/errors.ts";
import { exportedBytesOf } from "../../partition/exported-partition.ts";
import { stateOfManifest } from "../../partition/manifest-state.ts";
import { decodeMessage } from "../../raft/message-codec.ts";
import type { Message, ReplicaId } from "../../raft/vocabulary.ts";
import type { ValueReceiver } from "../../values/files/incoming-values.ts";
import type { ClusterNode } from "../cluster-parts.ts";
import { sectionKinds } from "../links/frames.ts";
import type { Link } from "../links/link.ts";
import type { LogRetention } from "./log-retention.ts";

const pieceBytes = 1_048_576;
/** A failure is reported after this delay, or Raft would retry in a tight loop. */
const failureReportDelayMs = 500;
const failureSeriesGapMs = 60_000;

interface Section {
  readonly kind: number;
  readonly partition: number;
  readonly body: Buffer;
}

interface Recipient {
  readonly name: string;
  readonly dial: () => Promise<Link>;
}

export class Checkpoints {
  /** How many checkpoints from other nodes have been installed here. */
  installed = 0;
  readonly #environment: Environment;
  readonly #node: ClusterNode;
  readonly #retention: LogRetention;
  /** The fraction sent so far (0 to 1) of each transfer, by partition and receiving replica. */
  readonly #sending = new Map<string, number>();
  readonly #receiving = new Set<number>();
  readonly #links = new Set<Link>();
  /** When each kind of failure last happened, on the monotonic clock. */
  readonly #failedAtMs = new Map<string, number>();
  /** By partition: the replica's position when a checkpoint for it did not fit the disk. */
  readonly #unfitAt = new Map<number, number>();

  constructor(environment: Environment, node: ClusterNode, retention: LogRetention) {
    this.#environment = environment;
    this.#node = node;
    this.#retention = retention;
  }

  get isReceiving(): boolean {
    return this.#receiving.size > 0;
  }

  /** Whether a replica still needs a checkpoint that did not fit the disk. */
  get lacksSpace(): boolean {
    for (const [id, position] of this.#unfitAt) {
      const partition = must(this.#node.partitions[id]);
      if (partition.isAbsent || partition.position !== position) this.#unfitAt.delete(id);
    }
    return this.#unfitAt.size > 0;
  }

  forgetLackOfSpace(): void {
    this.#unfitAt.clear();
  }

  /** The fraction sent so far; `undefined` if no checkpoint is being sent to the replica. */
  sentShare(partition: number, replica: ReplicaId): number | undefined {
    return this.#sending.get(keyOf(partition, replica));
  }

  /**
   * Sends the checkpoint that `message` announces and reports the result to Raft. Never rejects.
   */
  async send(partition: number, message: Message, { name, dial }: Recipient): Promise<void> {
    const { clock } = this.#environment;
    const key = keyOf(partition, message.to);
    if (this.#sending.has(key)) return;
    this.#sending.set(key, 0);
    let hasArrived = true;
    try {
      const link = await dial();
      await this.#retention.during({ partition, replica: message.to }, () =>
        this.#withLink(link, (next) => this.#write(link, next, partition, message)),
      );
    } catch (error) {
      this.#logFailure(`failed to send a checkpoint to ${name}; retrying`, error, partition);
      hasArrived = false;
      await delay(clock, failureReportDelayMs);
    }
    this.#sending.delete(key);
    this.#node.raftGroups[partition]?.snapshotSent(message.to, hasArrived);
  }

  /** Receives and installs one checkpoint. Never rejects. */
  async receive(link: Link): Promise<void> {
    try {
      await this.#withLink(link, (next) => this.#read(link, next));
    } catch (error) {
      this.#logFailure("failed to receive a checkpoint", error);
    }
  }

  stop(): void {
    for (const link of this.#links) link.close("this node is stopping");
  }

  /** Raft retries without end, so only the first failure of a series is a warning. */
  #logFailure(text: string, error: unknown, partition?: number): void {
    const { clock, logger } = this.#environment;
    const nowMs = clock.monotonicMs();
    const isRepeat = nowMs - (this.#failedAtMs.get(text) ?? -Infinity) < failureSeriesGapMs;
    this.#failedAtMs.set(text, nowMs);
    logger[isRepeat ? "debug" : "warn"]({ partition, why: errorText(error) }, text);
  }

  async #withLink(
    link: Link,
    work: (next: () => Promise<Section>) => Promise<void>,
  ): Promise<void> {
    this.#links.add(link);
    try {
      await work(sectionsOf(link));
    } finally {
      this.#links.delete(link);
      link.close("the checkpoint transfer has ended");
    }
  }

  async #write(
    link: Link,
    awaitAck: () => Promise<Section>,
    partition: number,
    message: Message,
  ): Promise<void> {
    const sendSection = (kind: number, body?: Uint8Array | string): Promise<Section> => {
      link.send(kind, body);
      return awaitAck();
    };
    link.enqueue(partition, message);
    link.flush();
    const exported = await this.#node.replicaChanges.exportCheckpoint(
      partition,
      positionIn(await awaitAck()),
    );
    let sentBytes = 0;
    const sendBytes = async (kind: number, body: Buffer): Promise<void> => {
      await sendSection(kind, body);
      sentBytes += body.length;
      const share = Math.min(1, sentBytes / exportedBytesOf([exported]));
      this.#sending.set(keyOf(partition, message.to), share);
    };
    try {
      const after = positionIn(await sendSection(sectionKinds.manifest, exported.manifest));
      for (const { name, bytes } of exported.files) {
        await sendSection(sectionKinds.file, name);
        for (let at = 0; at < bytes; at += pieceBytes)
          await sendBytes(sectionKinds.piece, await exported.read(name, at, pieceBytes));
      }
      for await (const block of exported.values(after)) await sendBytes(sectionKinds.values, block);
    } finally {
      exported.release();
    }
    await sendSection(sectionKinds.end);
  }

  async #read(link: Link, next: () => Promise<Section>): Promise<void> {
    const node = this.#node;
    const { incoming } = node.values.files;
    const more = (position?: number): Promise<Section> => {
      link.send(sectionKinds.taken, position?.toString());
      return next();
    };
    const { partition, body } = await next();
    const message = decodeMessage(body);
    // A checkpoint addressed to another replica id must not replace this replica's state, and two
    // transfers must not write the same partition's files at once.
    if (node.raftGroups[partition]?.replica !== message.to || this.#receiving.has(partition))
      return;
    // The log could not record the installation.
    if (node.isLogFull) return;
    const receiver = node.replicaChanges.receiveCheckpoint(partition);
    this.#receiving.add(partition);
    let values: ValueReceiver | undefined;
    try {
      const manifest = (await more(incoming.minPosition(partition))).body;
      await receiver.begin(manifest);
      const { position } = stateOfManifest(manifest, "the received manifest", partition);
      // Raft rejects a checkpoint that the replica has passed, so it needs no values.
      if (position > must(node.partitions[partition]).position)
        values = incoming.receive(partition, position);
      let name = "";
      let part = await more(values?.after ?? position);
      for (; part.kind !== sectionKinds.end; part = await more()) {
        if (part.kind === sectionKinds.file) name = part.body.toString();
        else if (part.kind === sectionKinds.values) await values?.write(part.body);
        else await receiver.write(name, part.body);
      }
      await values?.finish();
      if (
        await node.replicaChanges.installCheckpoint(partition, await receiver.finish(), message)
      ) {
        this.installed++;
        this.#environment.logger.debug({ partition }, "installed checkpoint from the leader");
      }
      link.send(sectionKinds.taken);
    } catch (error) {
      if (isOutOfSpace(error) || (error instanceof TrubaError && error.code === "DISKFULL"))
        this.#unfitAt.set(partition, must(node.partitions[partition]).position);
      throw error;
    } finally {
      await values?.end();
      await receiver.abandon();
      this.#receiving.delete(partition);
    }
  }
}

function positionIn({ body }: Section): number {
  return Number(body.toString());
}

function keyOf(partition: number, replica: ReplicaId): string {
  return `${partition} ${replica}`;
}

/** Opens a link on which the sides alternate. The returned function awaits the next section. */
export function sectionsOf(link: Link): () => Promise<Section> {
  let arrived: Section | undefined;
  let failure: Error | undefined;
  let wake: (() => void) | undefined;
  link.open({
    section: (kind, partition, body) => {
      if (arrived !== undefined)
        throw new TrubaError("DATADAMAGED", "the peer sent a section before the last one was read");
      arrived = { kind, partition, body };
      wake?.();
    },
    closed: (why) => {
      failure = new Error(why);
      wake?.();
    },
  });
  return async () => {
    for (;;) {
      const section = arrived;
      arrived = undefined;
      if (section !== undefined) return section;
      if (failure !== undefined) throw failure;
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
    }
  };
}
