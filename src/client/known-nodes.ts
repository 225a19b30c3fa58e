/**
 * The addresses that a client tries: the given ones, and those learned from the cluster.
 *
 * A node's list is believed only if it has the address by which that node was reached. Behind a
 * proxy, a load balancer or a mapped port it does not. The listed addresses then belong to another
 * network, and neither requests nor the token go there.
 *
 * The client stays with the cluster that it reached first. The exception is one address with one
 * node: that server may be restarted with an empty or restored folder, and nothing else holds data.
 */
import { type ErrorCode, TrubaError } from "../base/errors.ts";

/** Refusals that may concern one node alone: the client looks for a node that is ready. */
export const nodeTroubles: ReadonlySet<string> = new Set<ErrorCode>([
  "NOQUORUM",
  "LOADING",
  "DISKFULL",
]);

/** Addresses change, and old ones must not pile up. */
const learnedMaxCount = 32;

const loopback = /^(?:\w+:\/\/)?(?:localhost|127\.[\d.]+|\[::1\])(?::|$)/i;
const wildcard = /^(?:\w+:\/\/)?(?:0\.0\.0\.0|\[::\])(?::|$)/;

/** Addresses are HOST:PORT, or URLs. */
export class KnownNodes {
  readonly #given: readonly string[];
  readonly #discovers: boolean;
  /** The last to join first, as in Warehouse; then nodes that are listed no more. */
  #learned: readonly string[] = [];
  /** The latest failure last. */
  readonly #failed = new Set<string>();
  #clusterId: string | undefined;
  #hasSeveralNodes: boolean;

  constructor(given: readonly string[], discovers = true) {
    this.#given = given;
    this.#discovers = discovers;
    this.#hasSeveralNodes = given.length > 1;
  }

  /** Whether only nodes with the known cluster id get requests. */
  get isPinned(): boolean {
    return this.#hasSeveralNodes && this.#clusterId !== undefined;
  }

  /**
   * Takes the list of the node in use, and returns the addresses that may be trusted. `reached` are
   * the spellings of that node's address.
   */
  learn(list: {
    clusterId: string | undefined;
    listed: readonly string[];
    reached: readonly string[];
  }): readonly string[] {
    const { clusterId, listed, reached } = list;
    if (clusterId !== this.#clusterId) this.#learned = [];
    this.#clusterId = clusterId;
    this.#hasSeveralNodes ||= listed.length > 1;
    const own = listed.find((address) => reached.includes(address));
    if (!this.#discovers || own === undefined) return [];
    // The loopback of another machine is not ours.
    const usable = listed.filter(
      (address) => !wildcard.test(address) && (loopback.test(own) || !loopback.test(address)),
    );
    const all = new Set([...usable.toReversed(), ...this.#learned]);
    this.#learned = [...all].slice(0, learnedMaxCount);
    return usable;
  }

  isGiven(address: string): boolean {
    return this.#given.includes(address);
  }

  /** Why the node at `address` gets no requests, if so: an address may pass to another cluster. */
  refusal(address: string, clusterId: string | undefined): TrubaError | undefined {
    if (clusterId !== undefined && clusterId === this.#clusterId) return undefined;
    if (!this.isPinned && this.isGiven(address)) return undefined;
    return new TrubaError(
      "NOCONNECTION",
      `${address} belongs to cluster ${clusterId ?? "(no id)"}, but this client uses cluster ${this.#clusterId}; if the cluster was replaced on purpose, connect again`,
    );
  }

  /**
   * The first node that a client reaches may have lost its disk and founded another cluster. It
   * then lists no other node, and the other given addresses are asked for their ids. Gives the
   * refusal if one differs.
   */
  async checkFirst(
    address: string,
    { clusterId, nodes = [] }: { clusterId?: string; nodes?: readonly unknown[] },
    idAt: (other: string) => Promise<string | undefined>,
  ): Promise<TrubaError | undefined> {
    if (this.#clusterId !== undefined || clusterId === undefined || nodes.length > 1)
      return undefined;
    const others = this.#given.filter((other) => other !== address);
    const ids = await Promise.all(others.map((other) => idAt(other).catch(() => undefined)));
    const at = ids.findIndex((id) => id !== undefined && id !== clusterId);
    if (at < 0) return undefined;
    return new TrubaError(
      "NOCONNECTION",
      `${address} belongs to cluster ${clusterId}, but ${others[at]} to cluster ${ids[at]}; give the addresses of one cluster only`,
    );
  }

  /** These are tried last from now on. */
  failed(addresses: readonly string[]): void {
    for (const address of addresses) {
      this.#failed.delete(address);
      this.#failed.add(address);
    }
  }

  /** All addresses, in the order in which to try them. */
  candidates(): readonly string[] {
    const all = new Set([...this.#given, ...this.#learned]);
    for (const address of this.#failed) if (!all.delete(address)) this.#failed.delete(address);
    return [...all, ...this.#failed];
  }
}
