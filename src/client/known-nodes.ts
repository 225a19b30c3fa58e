/**
 * The addresses that a client tries: the given ones, and those learned from the cluster.
 *
 * A node's list is believed only if it has the address by which that node was reached. Behind a
 * proxy, a load balancer or a mapped port it does not. The listed addresses then belong to another
 * network, and neither requests nor the token go there.
 */
import type { ErrorCode } from "../base/errors.ts";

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

  constructor(given: readonly string[], discovers = true) {
    this.#given = given;
    this.#discovers = discovers;
  }

  /** Takes the list of the node in use. `reached` are the spellings of its address. */
  learn(list: {
    clusterId: string | undefined;
    listed: readonly string[];
    reached: readonly string[];
  }): void {
    const { clusterId, listed, reached } = list;
    if (clusterId !== this.#clusterId) this.#learned = [];
    this.#clusterId = clusterId;
    const own = listed.find((address) => reached.includes(address));
    if (!this.#discovers || own === undefined) return;
    // The loopback of another machine is not ours.
    const usable = listed.filter(
      (address) => !wildcard.test(address) && (loopback.test(own) || !loopback.test(address)),
    );
    const all = new Set([...usable.toReversed(), ...this.#learned]);
    this.#learned = [...all].slice(0, learnedMaxCount);
  }

  isGiven(address: string): boolean {
    return this.#given.includes(address);
  }

  /** Whether it is the cluster of the node in use: an address may have passed to another. */
  isSameCluster(clusterId: string | undefined): boolean {
    return clusterId !== undefined && clusterId === this.#clusterId;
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
