/**
 * A checkpoint on its way from a leader to a replica that the log cannot bring up to date. It has a
 * connection of its own, so that no heartbeat waits behind it. The receiver answers each section
 * with `taken`, which is the flow control. Any failure ends the connection, and Raft begins anew.
 *
 *     raft (the snapshot message)   manifest   { file (its name)   piece … } …   end
 */
import { delay } from "../base/time/clock.ts";
import type { Environment } from "../base/environment.ts";
import { TrubaError, errorText } from "../base/errors.ts";
import { decodeMessage } from "../raft/message-codec.ts";
import type { Message, ReplicaId } from "../raft/vocabulary.ts";
import type { ClusterNode } from "./cluster-parts.ts";
import { sectionKinds } from "./frames.ts";
import type { Link } from "./link.ts";

const pieceBytes = 1_048_576;
/** A failure is reported after this delay, or Raft would retry in a tight loop. */
const failureToldAfterMs = 500;

interface Section {
  readonly kind: number;
  readonly partition: number;
  readonly body: Buffer;
}

export class Checkpoints {
  /** Checkpoints of other nodes that took the place of a state here. */
  installed = 0;
  readonly #environment: Environment;
  readonly #node: ClusterNode;
  /** By partition and receiving replica: the share that has been sent, from 0 to 1. */
  readonly #sending = new Map<string, number>();
  readonly #receiving = new Set<number>();
  readonly #links = new Set<Link>();

  constructor(environment: Environment, node: ClusterNode) {
    this.#environment = environment;
    this.#node = node;
  }

  get isSending(): boolean {
    return this.#sending.size > 0;
  }

  /** `undefined` unless a checkpoint is on its way to the replica. */
  sentShare(partition: number, replica: ReplicaId): number | undefined {
    return this.#sending.get(keyOf(partition, replica));
  }

  /** Sends the checkpoint that `message` announces, and tells Raft the end. Never rejects. */
  async send(partition: number, message: Message, dial: () => Promise<Link>): Promise<void> {
    const { clock, logger } = this.#environment;
    const key = keyOf(partition, message.to);
    if (this.#sending.has(key)) return;
    this.#sending.set(key, 0);
    let hasArrived = true;
    try {
      const link = await dial();
      await this.#over(link, (next) => this.#write(link, next, partition, message));
    } catch (error) {
      logger.info({ partition, why: errorText(error) }, "a checkpoint was not sent");
      hasArrived = false;
      await delay(clock, failureToldAfterMs);
    }
    this.#sending.delete(key);
    this.#node.groups[partition]?.snapshotSent(message.to, hasArrived);
  }

  /** Never rejects. */
  async receive(link: Link): Promise<void> {
    try {
      await this.#over(link, (next) => this.#read(link, next));
    } catch (error) {
      this.#environment.logger.warn({ why: errorText(error) }, "a checkpoint was not received");
    }
  }

  stop(): void {
    for (const link of this.#links) link.close("this node stops");
  }

  async #over(link: Link, work: (next: () => Promise<Section>) => Promise<void>): Promise<void> {
    this.#links.add(link);
    try {
      await work(sectionsOf(link));
    } finally {
      this.#links.delete(link);
      link.close("the transfer is over");
    }
  }

  async #write(
    link: Link,
    taken: () => Promise<Section>,
    partition: number,
    message: Message,
  ): Promise<void> {
    const hand = (kind: number, body?: Uint8Array | string): Promise<Section> => {
      link.send(kind, body);
      return taken();
    };
    link.gather(partition, message);
    link.flush();
    await taken();
    const exported = await this.#node.exportCheckpoint(partition);
    const totalBytes = exported.files.reduce((sum, { bytes }) => sum + bytes, 0);
    let sentBytes = 0;
    try {
      await hand(sectionKinds.manifest, exported.manifest);
      for (const { name, bytes } of exported.files) {
        await hand(sectionKinds.file, name);
        for (let at = 0; at < bytes; at += pieceBytes) {
          await hand(sectionKinds.piece, await exported.read(name, at, pieceBytes));
          sentBytes += Math.min(pieceBytes, bytes - at);
          this.#sending.set(keyOf(partition, message.to), sentBytes / totalBytes);
        }
      }
    } finally {
      exported.release();
    }
    await hand(sectionKinds.end);
  }

  async #read(link: Link, next: () => Promise<Section>): Promise<void> {
    const node = this.#node;
    const more = (): Promise<Section> => {
      link.send(sectionKinds.taken);
      return next();
    };
    const { partition, body } = await next();
    const message = decodeMessage(body);
    if (node.groups[partition]?.replica !== message.to || this.#receiving.has(partition)) return;
    const receiver = node.receiveCheckpoint(partition);
    this.#receiving.add(partition);
    try {
      await receiver.begin((await more()).body);
      let name = "";
      for (let part = await more(); part.kind !== sectionKinds.end; part = await more()) {
        if (part.kind === sectionKinds.file) name = part.body.toString();
        else await receiver.write(name, part.body);
      }
      if (await node.installCheckpoint(partition, await receiver.finish(), message)) {
        this.installed++;
        this.#environment.logger.info({ partition }, "a checkpoint of the leader was installed");
      }
      link.send(sectionKinds.taken);
    } finally {
      await receiver.abandon();
      this.#receiving.delete(partition);
    }
  }
}

function keyOf(partition: number, replica: ReplicaId): string {
  return `${partition} ${replica}`;
}

/** Opens a link on which the two sides take turns. The function gives the peer's next section. */
export function sectionsOf(link: Link): () => Promise<Section> {
  let arrived: Section | undefined;
  let failure: Error | undefined;
  let wake: (() => void) | undefined;
  link.open({
    section: (kind, partition, body) => {
      if (arrived !== undefined) throw new TrubaError("DATADAMAGED", "a node speaks out of turn");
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
