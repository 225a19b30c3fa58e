/** The host side of forwarding: links from gateways, and their routes to the local replicas. */
import type { Link } from "../../cluster/links/link.ts";
import { type Growth, growthRanks } from "../../machines/growth.ts";
import type { OperationReader } from "../../machines/operation.ts";
import type { Owner } from "../../machines/owner.ts";
import type { WorkSource } from "../../partition/work-view.ts";
import type { Notice } from "../../protocol/notice.ts";
import { ForwardLink, type NoticeMessage, messageKinds } from "./forward-link.ts";
import { HostedRoute } from "./hosted-route.ts";
import type { QueryCall } from "./queries.ts";
import type { PartitionRoute } from "./route.ts";
import { malformed, readValue } from "./value-codec.ts";

interface Gateway {
  readonly incarnation: number;
  readonly link: ForwardLink;
  /** Keyed by partition. A route exists from the gateway's `open` until its `close`. */
  readonly routes: Map<number, HostedRoute>;
}

export class Hosting {
  readonly #routes: readonly PartitionRoute[];
  readonly #wake: () => void;
  /** The gateways, in the order in which their messages are flushed. */
  readonly #gateways = new Set<Gateway>();
  readonly #marked = new Set<HostedRoute>();
  readonly #watchingKinds = new Set<HostedRoute>();

  constructor(routes: readonly PartitionRoute[], wake: () => void) {
    this.#routes = routes;
    this.#wake = wake;
  }

  /** Whether no gateway has a route to this node, so that no forwarded write is in flight. */
  get isIdle(): boolean {
    return [...this.#gateways].every(({ routes }) => routes.size === 0);
  }

  accept(link: Link, incarnation: number): void {
    const gateway: Gateway = {
      incarnation,
      routes: new Map(),
      link: new ForwardLink(link, {
        message: (kind, partition, id, body) => this.#receive(gateway, kind, partition, id, body),
        closed: () => {
          this.#gateways.delete(gateway);
          for (const partition of gateway.routes.keys()) this.#end(gateway, partition);
        },
        wake: this.#wake,
      }),
    };
    this.#gateways.add(gateway);
    gateway.link.open();
  }

  /** Passes a notice to the owner's gateway, if that gateway uses this node as its host. */
  notice(partition: number, owner: Owner, notice: Notice): void {
    const { node, incarnation: run, connection } = owner;
    const message: NoticeMessage = { owner: { node, run, connection }, notice };
    for (const { incarnation, routes } of this.#gateways)
      if (incarnation === owner.incarnation)
        routes.get(partition)?.send(messageKinds.notice, 0, message);
  }

  tick(): void {
    for (const { routes } of this.#gateways) for (const hosted of routes.values()) hosted.tick();
  }

  flush(): void {
    if (this.#gateways.size === 0) return;
    for (const hosted of this.#watchingKinds) hosted.flush();
    for (const hosted of this.#marked) hosted.flush();
    this.#marked.clear();
    for (const { link } of this.#gateways) link.flush();
  }

  stop(): void {
    for (const { link } of this.#gateways) link.close("this node is stopping");
  }

  #receive(
    gateway: Gateway,
    kind: number,
    partition: number,
    id: number,
    body: OperationReader,
  ): void {
    const hosted = gateway.routes.get(partition);
    if (kind === messageKinds.write) {
      const write = readWrite(body);
      hosted?.write(id, write);
    } else if (kind === messageKinds.open) this.#open(gateway, partition, id, body.u32());
    else if (kind === messageKinds.close) this.#end(gateway, partition);
    else if (kind === messageKinds.cancel) hosted?.cancel(id);
    else if (kind === messageKinds.query) {
      const call = readValue(body) as QueryCall;
      hosted?.query(id, call);
    } else if (kind === messageKinds.watch || kind === messageKinds.unwatch) {
      const source = kind === messageKinds.watch ? (readValue(body) as WorkSource) : undefined;
      if (source === undefined) hosted?.unwatch(id);
      else hosted?.watch(id, source);
      if (hosted?.watchesKinds === true) this.#watchingKinds.add(hosted);
      else if (hosted !== undefined) this.#watchingKinds.delete(hosted);
    } else throw malformed(`the unknown kind ${kind}`);
  }

  #open(gateway: Gateway, partition: number, opening: number, lastId: number): void {
    const route = this.#routes[partition];
    if (route === undefined) throw malformed(`the unknown partition ${partition}`);
    this.#end(gateway, partition);
    const mark = (hosted: HostedRoute): void => {
      this.#marked.add(hosted);
      this.#wake();
    };
    // The first gateway to learn of a task usually gets it, so move the winner to the end.
    const won = (): void => {
      if (this.#gateways.delete(gateway)) this.#gateways.add(gateway);
    };
    const hosted = new HostedRoute(route, gateway.link, { opening, lastId, mark, won });
    gateway.routes.set(partition, hosted);
    route.waiters.onReady = (queue) => {
      for (const { routes } of this.#gateways) routes.get(partition)?.queueChanged(queue);
    };
  }

  #end({ routes }: Gateway, partition: number): void {
    const hosted = routes.get(partition);
    if (hosted === undefined) return;
    hosted.end();
    routes.delete(partition);
    this.#watchingKinds.delete(hosted);
  }
}

function readWrite(body: OperationReader): Parameters<HostedRoute["write"]>[1] {
  const growth = Math.min(body.u8(), growthRanks.data) as Growth;
  const level = body.u8();
  const endsBatch = body.u8() === 1;
  const start = body.skip(4 + body.buffer.readUInt32LE(body.at));
  if (body.at > body.buffer.length) throw malformed("a truncated operation");
  return { bytes: body.buffer.subarray(start, body.at), growth, level, endsBatch };
}
