/**
 * An empty node that is waiting for its cluster. It answers other nodes, so that nodes with the
 * same `--join` list can discover that no cluster exists yet.
 *
 * Creating a second cluster by mistake would split the data, and both halves would acknowledge
 * writes. So a node creates ("founds") the cluster only if all of these hold:
 *
 * 1. It advertises the first address of the list. At most one node does, so two cannot race.
 * 2. Every other listed node has just answered that it is empty and has the same list. A timeout
 *    never counts, because a node that is down may hold the data.
 * 3. No member of a cluster has contacted it. Such a contact proves that the cluster exists.
 */
import type { Environment } from "../../base/environment.ts";
import { errorText } from "../../base/errors.ts";
import type { Listener } from "../../base/network/network.ts";
import { addressText } from "../../base/network/addresses.ts";
import type { ClusterOptions } from "../cluster-parts.ts";
import type { PeerHello, PeerRefusal } from "../links/messages.ts";
import { emptyAnswer, readEmptyAnswer } from "./waiting-answers.ts";
import { listenWhileWaiting } from "./waiting-port.ts";

const waitingText = "the node is empty and is waiting for the nodes listed in --join";

export class Bootstrap {
  /** How often this node has told the node at the first address that it is empty. */
  answersToFounder = 0;
  readonly #environment: Environment;
  readonly #options: ClusterOptions;
  readonly #list: readonly string[];
  readonly #own: string | undefined;
  #listener: Listener | undefined;
  #wasContacted = false;
  #isClosed = false;

  constructor(environment: Environment, options: ClusterOptions) {
    this.#environment = environment;
    this.#options = options;
    this.#list = [...new Set(options.join.map(addressText))];
    this.#own = options.port && addressText(options.port.advertised);
  }

  /** Listens on the client port. Rejects with the system's error. */
  async listen(): Promise<void> {
    this.#listener = await listenWhileWaiting(this.#environment, this.#options, {
      waitingText,
      answer: (hello) => this.#answer(hello),
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#listener?.close();
  }

  /** Checks the three rules above. `refusals` are the replies from one round of `--join`. */
  mayFound(refusals: readonly PeerRefusal[]): boolean {
    const list = this.#list;
    if (this.#wasContacted || list[0] !== this.#own) return false;
    // Count nodes by the address that they advertise. Two listed addresses may reach the same node,
    // and its reply must not stand in for a node that is down.
    const empty = new Set([this.#own]);
    for (const { message } of refusals) {
      const { address, list: theirs } = readEmptyAnswer(message);
      if (theirs === list.join()) empty.add(address);
    }
    return empty.size === list.length;
  }

  /** Describes another node's reply for the log. */
  explain(error: Error): string {
    const theirs = readEmptyAnswer(error.message).list;
    if (theirs === undefined) return errorText(error);
    if (theirs !== this.#list.join())
      return `that node is also empty, but has a different --join list: ${theirs}`;
    return `that node is also empty; the node that advertises ${this.#list[0]} creates the cluster once all listed nodes are running`;
  }

  #answer(hello: PeerHello): string {
    if (this.#isClosed) return "the node is starting";
    if (hello.cluster !== "" && !this.#wasContacted) {
      this.#wasContacted = true;
      const text =
        "contacted by a member of an existing cluster; this node will not create a new one";
      this.#environment.logger.info({ cluster: hello.cluster, from: hello.address }, text);
    }
    // Once the cluster is known to exist, stop reporting "empty", or the founder could create
    // a second one.
    if (this.#wasContacted) return "that node is waiting to join its cluster";
    if (hello.address === this.#list[0]) this.answersToFounder++;
    return emptyAnswer({ address: this.#own, list: this.#list.join() });
  }
}
