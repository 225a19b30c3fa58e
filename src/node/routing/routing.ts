/**
 * All routes of a node, its links to hosts, and its work as a host (docs/inside/forwarding.md). In
 * a cluster that has never been spread, every route is local and nothing else happens here.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { Link } from "../../cluster/link.ts";
import { OperationWriter } from "../../machines/operation.ts";
import { errorOutcome } from "../../machines/outcome.ts";
import type { Owner } from "../../machines/owner.ts";
import type { Notice } from "../../protocol/notice.ts";
import { ForwardLink } from "./forward-link.ts";
import { Hosting } from "./hosting.ts";
import type { ForwardingCounters, RoutedNode } from "./route-parts.ts";
import { Route, type RouteParts } from "./route.ts";
import { malformed } from "./value-codec.ts";
import { WaitingReads } from "./waiting-reads.ts";

const ticksPerSweep = 20;

export class Routing {
  readonly routes: readonly Route[];
  readonly hosting: Hosting;
  readonly counters: ForwardingCounters = { writes: 0, queries: 0, switches: 0 };
  readonly #node: RoutedNode;
  readonly #dial: (node: number) => Promise<Link>;
  /** By node; `undefined` while it is dialed, and for a while after that has failed. */
  readonly #links = new Map<number, ForwardLink | undefined>();
  #marked = new Set<Route>();
  #ticks = 0;
  #tickAtMs: number | undefined;
  #isFlushing = false;
  #isStopped = false;

  /** `dial`: makes a connection for forwarding to a member. */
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
    this.routes = node.partitions.map(({ id }) => new Route(id, parts));
    this.hosting = new Hosting(this.routes, () => this.#wake());
  }

  /** Called with every tick of Raft. */
  tick(passedMs: number): void {
    const nowMs = this.#node.clock.monotonicMs();
    const sinceMs = nowMs - (this.#tickAtMs ?? nowMs);
    this.#tickAtMs = nowMs;
    // After so long the other nodes have ended their links, and a leader has been counting.
    const stalledMs = sinceMs > limits.peerSilenceMaxMs ? sinceMs : 0;
    for (const route of this.routes) route.tick(passedMs, stalledMs);
    if (!this.#node.directory.forwards) return;
    this.hosting.tick();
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

  /** The local replica of a partition has news for a holder, on this node or on a gateway. */
  notice(partition: number, owner: Owner, notice: Notice): void {
    if (owner.run !== this.#node.run) this.hosting.notice(partition, owner, notice);
    else if (this.routes[partition]?.local !== undefined) this.#node.notice(owner, notice);
  }

  /** Answers all forwarded requests, and ends the links. */
  stop(): void {
    const stopped = errorOutcome("STOPPED", "the node has stopped; the operation was not done");
    this.#isStopped = true;
    this.hosting.stop();
    for (const link of this.#links.values()) link?.close("this node stops");
    for (const route of this.routes) route.refuse(stopped);
  }

  /** Messages that are begun during a flush leave with it, and need no further turn. */
  #wake(): void {
    if (!this.#isFlushing) this.#node.wake();
  }

  #linkTo(node: number): ForwardLink | undefined {
    if (this.#links.has(node) || this.#isStopped) return this.#links.get(node);
    this.#links.set(node, undefined);
    this.#dial(node).then(
      (link) => this.#install(node, link),
      () => this.#node.clock.after(limits.forwardRetryMs, () => this.#links.delete(node)),
    );
    return undefined;
  }

  #install(node: number, dialed: Link): void {
    if (this.#isStopped) return dialed.close("this node stops");
    const link: ForwardLink = new ForwardLink(dialed, {
      message: (kind, partition, id, body) => {
        if (partition >= this.routes.length) throw malformed(`the partition ${partition}`);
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
