/**
 * An empty node that waits for its cluster. It answers other nodes, so that nodes with one shared
 * `--join` list can find out that there is no cluster yet. A node founds the cluster only if:
 *
 *     1. it advertises the first address, so no other node can found one;
 *     2. all others have just answered that they are empty and have the same list. Silence never
 *        counts: a node that is down may hold the data;
 *     3. no member of a cluster has called it.
 */
import type { Environment } from "../base/environment.ts";
import { errorText } from "../base/errors.ts";
import type { Listener } from "../base/network/network.ts";
import { addressText } from "../client/addresses.ts";
import type { ClusterOptions } from "./cluster-parts.ts";
import { checkSecret } from "./hello-check.ts";
import { Link, answerHello } from "./link.ts";
import { type PeerHello, PeerRefusal, helloStart } from "./messages.ts";

/** The text of `NO BUSY`, on which nodes of every version ask again. */
const emptyAnswer = /^empty (\S+) (\S+)$/;

const waitingText = "the node is empty, and is waiting for the nodes of --join";

export class Bootstrap {
  /** Times that this node has told the first address that it is empty. */
  answersToFounder = 0;
  readonly #environment: Environment;
  readonly #options: ClusterOptions;
  readonly #list: readonly string[];
  readonly #own: string | undefined;
  #listener: Listener | undefined;
  #wasCalled = false;
  #isClosed = false;

  constructor(environment: Environment, options: ClusterOptions) {
    this.#environment = environment;
    this.#options = options;
    this.#list = [...new Set(options.join.map(addressText))];
    this.#own = options.port && addressText(options.port.advertised);
  }

  /** Throws the system's error. */
  async listen(): Promise<void> {
    this.#listener = await this.#options.port?.listen((connection) => {
      const link = new Link(connection, this.#environment.clock, "hello");
      connection.bind(link);
      const greeted = (line: string): void => {
        if (line.startsWith(helloStart))
          answerHello(link, (hello) => Promise.reject(this.#answer(hello)));
        // A client of the line protocol would read an error of RESP as a value.
        else link.say(`${line.startsWith("*") ? "-LOADING" : "Error:"} ${waitingText}`, true);
      };
      link.line.then(greeted, () => {});
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#listener?.close();
  }

  /** `refusals`: the answers of one round over the other addresses. */
  mayFound(refusals: readonly PeerRefusal[]): boolean {
    const list = this.#list;
    if (this.#wasCalled || list[0] !== this.#own) return false;
    // Two addresses of the list may lead to one node.
    const empty = new Set([this.#own]);
    for (const { message } of refusals) {
      const [, address, theirs] = emptyAnswer.exec(message) ?? [];
      if (theirs === list.join()) empty.add(address);
    }
    return empty.size === list.length;
  }

  /** Another node's answer, for the log. */
  explain(error: Error): string {
    const [, , theirs] = emptyAnswer.exec(error.message) ?? [];
    if (theirs === undefined) return errorText(error);
    if (theirs !== this.#list.join())
      return `it is empty too, but has another --join list: ${theirs}`;
    return `it is empty too; the node that advertises ${this.#list[0]} creates the cluster once all listed nodes are running`;
  }

  /** Throws {@link PeerRefusal} for a wrong secret. */
  #answer(hello: PeerHello): PeerRefusal {
    checkSecret(hello, this.#options);
    if (this.#isClosed) return new PeerRefusal("BUSY", "the node is starting");
    if (hello.cluster !== "" && !this.#wasCalled) {
      this.#wasCalled = true;
      const text = "a member of a cluster has called, so this node will not create a new cluster";
      this.#environment.logger.info({ cluster: hello.cluster, from: hello.address }, text);
    }
    if (this.#wasCalled) return new PeerRefusal("BUSY", "it is waiting to join its cluster");
    if (hello.address === this.#list[0]) this.answersToFounder++;
    return new PeerRefusal("BUSY", `empty ${this.#own} ${this.#list.join()}`);
  }
}
