/**
 * The addresses that a client tries: those configured, and those discovered from the cluster.
 *
 * A node's member list is trusted only if it contains the address at which that node was reached.
 * Behind a proxy, a load balancer or a mapped port it does not. The listed addresses then belong to
 * another network, and neither requests nor the token are sent there.
 *
 * The client stays with the first cluster that it reaches. The exception is a single node at a
 * single address: it may restart with an empty or restored data directory, and no other node holds
 * data.
 */
import { type ErrorCode, TrubaError } from "../base/errors.ts";

/** Errors that may affect only one node, so the client asks whether its node is ready. */
export const nodeLocalErrors: ReadonlySet<string> = new Set<ErrorCode>([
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
  /** Newest member first, as in Warehouse, followed by nodes that have left the member list. */
  #learned: readonly string[] = [];
  /** Ordered by the time of failure, oldest first. */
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
   * Records the current node's member list and returns the addresses that may be trusted. `reached`
   * holds the spellings of that node's address.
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
    // Another machine's loopback addresses are unreachable from here.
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

  /** Returns an error if the node belongs to another cluster, as when an address is reused. */
  refusal(address: string, clusterId: string | undefined): TrubaError | undefined {
    if (clusterId !== undefined && clusterId === this.#clusterId) return undefined;
    if (!this.isPinned && this.isGiven(address)) return undefined;
    return new TrubaError(
      "NOCONNECTION",
      `${address} belongs to cluster ${clusterId ?? "(no id)"}, but this client uses cluster ${this.#clusterId}; if the cluster was replaced on purpose, connect again`,
    );
  }

  /**
   * The first node that a client reaches may have lost its disk and founded a new cluster. It then
   * lists no other node, so the other configured addresses are asked for their cluster ids. Returns
   * an error if one differs.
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

  /** Moves these addresses to the end of the candidate list. */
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
