/**
 * Owns a node's routes, its links to hosts, and its role as a host. In a cluster that has never
 * been spread, every route is local and nothing is forwarded. See docs/inside/cluster.md#forwarding.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { Link } from "../../cluster/links/link.ts";
import { OperationWriter } from "../../machines/operation.ts";
import { errorOutcome } from "../../machines/outcome.ts";
import type { Owner } from "../../machines/owner.ts";
import type { Notice } from "../../protocol/notice.ts";
import { ForwardLink } from "./forward-link.ts";
import { Hosting } from "./hosting.ts";
import type { ForwardingCounters, RoutedNode } from "./route-parts.ts";
import { PartitionRoute, type RouteParts } from "./route.ts";
import { malformed } from "./value-codec.ts";
import { WaitingReads } from "./waiting-reads.ts";

const ticksPerSweep = 20;

export class Routing {
  readonly routes: readonly PartitionRoute[];
  readonly hosting: Hosting;
  readonly counters: ForwardingCounters = { writes: 0, queries: 0, switches: 0 };
  readonly #node: RoutedNode;
  readonly #dial: (node: number) => Promise<Link>;
  /** Keyed by node. The value is `undefined` while dialing, and briefly after a failed dial. */
  readonly #links = new Map<number, ForwardLink | undefined>();
  #marked = new Set<PartitionRoute>();
  #ticks = 0;
  #tickAtMs: number | undefined;
  #isFlushing = false;
  #isStopped = false;

  /** `dial` opens a forwarding connection to a member. */
  constructor(node: RoutedNode, dial: (node: number) => Promise<Link>) {
    this.#node = node;
    this.#dial = dial;
    const parts: RouteParts = {
      node,
      counters: this.counters,
      waitingReads: new WaitingReads(node.clock),
      writer: new OperationWriter(),
      linkTo: (host) => this.#linkTo(host),
      mark: (route) => {
        this.#marked.add(route);
        node.wake();
      },
    };
    this.routes = node.partitions.map(({ id }) => new PartitionRoute(id, parts));
    this.hosting = new Hosting(this.routes, () => this.#wake());
  }

  /** Called on every Raft tick. */
  tick(passedMs: number): void {
    const nowMs = this.#node.clock.monotonicMs();
    const sinceMs = nowMs - (this.#tickAtMs ?? nowMs);
    this.#tickAtMs = nowMs;
    // After a pause this long, peers have closed their links and a leader is timing this node out.
    const stalledMs = sinceMs > limits.peerSilenceMaxMs ? sinceMs : 0;
    for (const route of this.routes) route.tick(passedMs, stalledMs);
    if (!this.#node.directory.forwards) return;
    this.hosting.tick();
    for (const link of this.#links.values()) if (link?.isDetour === true) this.#retire(link);
    if (++this.#ticks % ticksPerSweep !== 0) return;
    for (const { forwarder, waiters } of this.routes)
      forwarder.hints.sweep((source) => waiters.isAwaited(source));
  }

  /** Called at the end of every turn. */
  flush(): void {
    this.#isFlushing = true;
    if (this.#marked.size > 0) {
      const marked = this.#marked;
      this.#marked = new Set();
      for (const route of marked) if (route.flush()) this.#marked.add(route);
    }
    this.hosting.flush();
    for (const link of this.#links.values()) link?.flush();
    this.#isFlushing = false;
  }

  /** Delivers a notice from a local replica to an owner on this node or on a gateway. */
  notice(partition: number, owner: Owner, notice: Notice): void {
    if (owner.incarnation !== this.#node.incarnation) this.hosting.notice(partition, owner, notice);
    else if (this.routes[partition]?.local !== undefined) this.#node.notice(owner, notice);
  }

  /** Fails all forwarded requests and closes the links. */
  stop(): void {
    const stopped = errorOutcome("STOPPED", "the node has stopped; the operation was not applied");
    this.#isStopped = true;
    this.hosting.stop();
    for (const link of this.#links.values()) link?.close("this node is stopping");
    for (const route of this.routes) route.refuse(stopped);
  }

  /** Messages started during a flush are sent by that flush and need no further turn. */
  #wake(): void {
    if (!this.#isFlushing) this.#node.wake();
  }

  /** Closes a link once all its writes are answered, so that the next one is dialed anew. */
  #retire(link: ForwardLink): void {
    for (const { forwarder } of this.routes) if (forwarder.uses(link)) forwarder.leave();
    if (!this.routes.some(({ forwarder }) => forwarder.uses(link))) link.close("no longer needed");
  }

  #linkTo(node: number): ForwardLink | undefined {
    const known = this.#links.get(node);
    if (known?.isDetour === true) return undefined;
    if (this.#links.has(node) || this.#isStopped) return known;
    this.#links.set(node, undefined);
    this.#dial(node).then(
      (link) => this.#install(node, link),
      () => this.#node.clock.after(limits.forwardRetryMs, () => this.#links.delete(node)),
    );
    return undefined;
  }

  #install(node: number, dialed: Link): void {
    if (this.#isStopped) return dialed.close("this node is stopping");
    const link: ForwardLink = new ForwardLink(dialed, {
      message: (kind, partition, id, body) => {
        if (partition >= this.routes.length) throw malformed(`the unknown partition ${partition}`);
        const route = must(this.routes[partition]);
        route.forwarder.receive(link, kind, id, body);
        this.#marked.add(route);
      },
      closed: () => {
        this.#links.delete(node);
        for (const route of this.routes) {
          route.forwarder.linkClosed(link);
          if (route.local === undefined) route.wake();
        }
      },
      wake: () => this.#wake(),
    });
    this.#links.set(node, link);
    link.open();
    for (const route of this.routes) route.steer();
  }
}
