/**
 * Bridges a cut between two members through a third member that reaches both.
 *
 *     dialer ── hello { to: callee, relay: R } ──► R ── the same hello ──► callee
 *
 * The relay passes the welcome back, and then copies bytes in both directions. So the callee checks
 * the hello as usual, and Raft, forwarding and checkpoints use the link like any other.
 */
import type { Environment } from "../../base/environment.ts";
import { errorText } from "../../base/errors.ts";
import type { Address } from "../../base/network/network.ts";
import { type Link, dial } from "./link.ts";
import { type PeerHello, PeerRefusal } from "./messages.ts";

export interface RelayedHello extends PeerHello {
  /** The id of the member in between. Absent on a direct connection. */
  readonly relay?: number | undefined;
}

export class Relay {
  readonly #environment: Environment;
  /** The dialers' ends of the relayed connections. */
  readonly #links = new Set<Link>();

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  /** Connects an admitted dialer to the member at `address`. Rejects with {@link PeerRefusal}. */
  async connect(dialer: Link, hello: RelayedHello, address: Address): Promise<void> {
    for (const link of this.#links) if (link.isClosed) this.#links.delete(link);
    this.#links.add(dialer);
    try {
      const { link: callee, welcome } = await dial(this.#environment, address, hello);
      dialer.sendLine(`OK ${JSON.stringify(welcome)}`);
      callee.pipeTo(dialer);
      dialer.pipeTo(callee);
    } catch (error) {
      throw new PeerRefusal("BUSY", `the relay cannot connect either: ${errorText(error)}`);
    }
  }

  stop(): void {
    for (const link of this.#links) link.close("this node is stopping");
  }
}
