/** Warehouse's words about the cluster: at the start, after a change of nodes, and as a warning. */
import { addressText } from "../../client/addresses.ts";
import type { RespLink } from "../../client/resp/resp-link.ts";
import { sizeWarning } from "../../protocol/heartbeat.ts";
import { cellText } from "../output.ts";

/** The other nodes may list a lost node for some seconds more. */
const lostForMs = 5_000;

export class ClusterNews {
  /** The text of the first connection. */
  greeting = "";
  /** Told everything after the greeting. */
  print: (text: string) => void = () => {};
  /** When each address was lost. */
  readonly #lost = new Map<string, number>();
  #warning: string | undefined;

  connected(link: RespLink): void {
    for (const address of link.spellings) this.#lost.delete(address);
    const { nodes, warning } = this.#look(link);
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
    const { warning } = this.#look(link);
    if (warning !== undefined && warning !== this.#warning)
      this.print(cellText(`WARNING: ${warning}`));
    this.#warning = warning;
  }

  lost(link: RespLink): void {
    for (const address of link.spellings) this.#lost.set(address, performance.now());
  }

  #look({ heartbeat }: RespLink): { nodes: readonly string[]; warning: string | undefined } {
    const listed = heartbeat?.nodes.map(({ address, name }) => address || name) ?? [];
    // A node that the cluster has dropped is back when it is listed again.
    for (const [address, lostMs] of this.#lost)
      if (!listed.includes(address) || performance.now() - lostMs > lostForMs)
        this.#lost.delete(address);
    const nodes = listed.filter((address) => !this.#lost.has(address));
    const warning = sizeWarning(nodes.length, heartbeat?.replicationFactor ?? 0);
    return { nodes, warning: warning ?? heartbeat?.warning };
  }
}
