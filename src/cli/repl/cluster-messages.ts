/** The REPL's messages on connecting, reconnecting and cluster warnings, in Warehouse's wording. */
import { addressText } from "../../base/network/addresses.ts";
import type { RespLink } from "../../client/resp/resp-link.ts";
import { sizeWarning } from "../../protocol/heartbeat.ts";
import { cellText } from "../output.ts";

/** How long to hide a disconnected node, which other nodes may still list for a few seconds. */
const lostForMs = 5_000;

export class ClusterMessages {
  /** The message for the first connection. */
  greeting = "";
  /** Receives every message after the greeting. */
  print: (text: string) => void = () => {};
  /** When the connection to each address was lost. */
  readonly #lost = new Map<string, number>();
  #warning: string | undefined;

  connected(link: RespLink): void {
    for (const address of link.spellings) this.#lost.delete(address);
    const { nodes, warning } = this.#currentNodes(link);
    const place = `${link.heartbeat?.cluster} at ${addressText(link.address)}`;
    const text = [
      `${this.greeting === "" ? "Connected" : "Reconnected"} to a database of ${place}`,
      "Known nodes:",
      ...nodes,
      ...(warning === undefined ? [] : [`WARNING: ${warning}`]),
    ]
      .map(cellText)
      .join("\n");
    this.#warning = warning;
    if (this.greeting === "") this.greeting = text;
    else this.print(text);
  }

  beat(link: RespLink): void {
    const { warning } = this.#currentNodes(link);
    if (warning !== undefined && warning !== this.#warning)
      this.print(cellText(`WARNING: ${warning}`));
    this.#warning = warning;
  }

  lost(link: RespLink): void {
    for (const address of link.spellings) this.#lost.set(address, performance.now());
  }

  #currentNodes({ heartbeat }: RespLink): {
    nodes: readonly string[];
    warning: string | undefined;
  } {
    const listed = heartbeat?.nodes.map(({ address, name }) => address || name) ?? [];
    // Stop hiding a node once the cluster has dropped it, so that it shows up if it rejoins.
    for (const [address, lostMs] of this.#lost)
      if (!listed.includes(address) || performance.now() - lostMs > lostForMs)
        this.#lost.delete(address);
    const nodes = listed.filter((address) => !this.#lost.has(address));
    const warning = sizeWarning(nodes.length, heartbeat?.replicationFactor ?? 0);
    return { nodes, warning: warning ?? heartbeat?.warning };
  }
}
