/** Minimal nodes that consist only of links and share one virtual clock. */
import { must } from "../../../src/base/assert.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import type { Logger } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";
import { Links } from "../../../src/documents/links/links.ts";
import type { PeerAddress } from "../../../src/documents/links/message-link.ts";
import type { VectorClock } from "../../../src/documents/vocabulary.ts";
import { MemoryExchange } from "./memory-exchange.ts";
import { MemoryLink, MemoryNetwork } from "./memory-links.ts";

type LinkedNode = ReturnType<LinkedNodes["node"]>;

export interface NodeParts {
  readonly peers?: readonly string[];
  /** Default: the node's name. */
  readonly source?: string;
  readonly nodeId?: number;
  readonly exchange?: MemoryExchange;
  readonly logger?: Logger;
}

export class LinkedNodes {
  readonly clock = new VirtualClock();
  readonly network = new MemoryNetwork(this.clock);
  #nodeIds = 0;
  #seeds = 0;

  /** Starts a node that listens at its name and dials its peers. */
  node(name: string, parts: NodeParts = {}) {
    const { clock, network } = this;
    const { peers = [], source = name, nodeId = ++this.#nodeIds, logger = silentLogger } = parts;
    const exchange = parts.exchange ?? new MemoryExchange(clock, source, nodeId);
    const links = new Links({
      exchange,
      dialer: network.dialer(name),
      clock,
      random: new SeededRandom(++this.#seeds),
      logger,
      peers: peers.map(peerAt),
    });
    network.listen(name, {
      version: 1,
      accept: (link, query) => {
        if (query.has("truba")) links.acceptTruba(link);
        else links.acceptPlain(link, "default", {});
      },
    });
    links.start();
    return {
      name,
      exchange,
      links,
      status: () => links.status(),
      /** The status of the node's only link. */
      get only() {
        return must(links.status()[0], `${name} has no link`);
      },
    };
  }

  /** Connects a silent listener to a node. */
  listen(node: LinkedNode, since: VectorClock = {}, document = "default"): PlainListener {
    const [near, far] = MemoryLink.pair(this.clock, { from: "somebody", to: node.name });
    const listener = new PlainListener(near, far);
    node.links.acceptPlain(far, document, since);
    return listener;
  }

  async pass(ms: number): Promise<void> {
    await this.clock.advance(ms);
  }
}

/** Starts the named nodes in order. Each dials the peers in its list. */
export function linked<Name extends string>(dials: Record<Name, string[]>) {
  const nodes = new LinkedNodes();
  const started = {} as Record<Name, LinkedNode>;
  for (const name in dials) started[name] = nodes.node(name, { peers: dials[name] });
  return { nodes, ...started };
}

export const pair = () => linked({ a: ["b"], b: [] });

/** A pair whose link is up, with the link's ends: `near` at `a`, `far` at `b`. */
export async function linkedPair() {
  const made = pair();
  await made.nodes.pass(100);
  const { near, far } = must(made.nodes.network.links[0]);
  return { ...made, near, far };
}

/** A plain peer that records messages and sends none. */
export class PlainListener {
  readonly texts: string[] = [];
  readonly link: MemoryLink;
  /** The node's end of the link. */
  readonly far: MemoryLink;
  closedReason: string | undefined;

  constructor(link: MemoryLink, far: MemoryLink) {
    this.link = link;
    this.far = far;
    link.bind({
      message: (text) => this.texts.push(text),
      binary: () => {},
      drained: () => {},
      closed: (reason) => {
        this.closedReason = reason;
      },
    });
  }

  /** The received transactions, as `source:id`. */
  get ids(): readonly string[] {
    return this.texts.map((text) => {
      const { Source, Id } = JSON.parse(text) as { Source: string; Id: number };
      return `${Source}:${Id}`;
    });
  }
}

export function peerAt(text: string): PeerAddress {
  const [host = "", document = "default"] = text.split("/d/");
  return { host, port: 1, tls: false, document, text };
}

/** `a:1`, `a:2`, … */
export function idsOf(source: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, at) => `${source}:${at + 1}`);
}
