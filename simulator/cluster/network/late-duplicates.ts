/**
 * Duplicates of Raft's messages that arrive at the worst moment, which chance would seldom pick:
 *
 *     the first answer to a host's read    when a later process there asks with the same token
 *     the last heartbeat to a replica      when another replica has taken its place on the host
 */
import { type Message, messageTypes } from "../../../src/raft/vocabulary.ts";
import type { Directory } from "../directory.ts";
import type { Host } from "../host.ts";

export class LateDuplicates {
  readonly #directory: Directory;
  /** Both maps are keyed by receiving host and partition. */
  readonly #answers = new Map<string, Message>();
  readonly #heartbeats = new Map<string, Message>();

  constructor(directory: Directory) {
    this.#directory = directory;
  }

  /** Observes a message sent by `host`. */
  sent(host: Host, partition: number, message: Message): void {
    const { type, to, context } = message;
    const receiver = `${this.#directory.copy(partition, to)?.host} ${partition}`;
    if (type === messageTypes.readIndexResponse && !this.#answers.has(receiver))
      this.#answers.set(receiver, message);
    else if (type === messageTypes.readIndex) {
      const answer = this.#answers.get(`${host.number} ${partition}`);
      if (answer?.context === context) deliver(host, partition, answer);
    } else if (type === messageTypes.heartbeat) this.#heartbeats.set(receiver, message);
  }

  /** Called after a host's node may have changed. */
  look(host: Host): void {
    for (const partition of this.#directory.partitions) {
      const key = `${host.number} ${partition}`;
      const heartbeat = this.#heartbeats.get(key);
      const replica = host.group(partition)?.replica;
      if (heartbeat === undefined || replica === undefined || replica === heartbeat.to) continue;
      this.#heartbeats.delete(key);
      deliver(host, partition, heartbeat);
    }
  }
}

function deliver(host: Host, partition: number, message: Message): void {
  host.arrive(() => host.group(partition)?.step(message));
}
