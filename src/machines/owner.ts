/**
 * An owner holds leased tasks and active sessions. It identifies a client connection by node, node
 * incarnation and connection number (docs/reference/queues-and-sessions.md#holders). When the
 * connection ends, its work is released immediately. *Detached* work has no owner, and is released
 * only when it times out.
 *
 * If the client reclaims, its work passes to a *reservation* instead: an owner without a
 * connection. Leases and epochs stay valid, so the client can move the work to its next
 * connection. The leader releases what is left after the grace period (partition/reservations.ts).
 *
 *                     node  incarnation                         connection
 *     connection      id    the node's incarnation              from 1; negated if it reclaims
 *     reservation     0     the operation that made it          1 after a crash, 2 if orderly
 *     detached        0     0                                   0
 */
import { must } from "../base/assert.ts";
import { CountedMap, type HeapMeter } from "../state/heap-meter.ts";
import type { Moment } from "./machine.ts";
import { NumberSet, numberSetBytes } from "./number-set.ts";
import type { OperationReader, OperationWriter } from "./operation.ts";

export interface Owner {
  readonly node: number;
  /** Identifies one start of the node. Unique across all nodes. */
  readonly incarnation: number;
  /** Unique within the incarnation. */
  readonly connection: number;
}

/**
 * A number that no incarnation has. Passing it as the current one selects all incarnations of a
 * node.
 */
export const noIncarnation = 0;

export const detached: Owner = { node: 0, incarnation: 0, connection: 0 };

export function isDetached(owner: Owner): boolean {
  return owner.connection === 0;
}

export function isSameOwner(a: Owner, b: Owner): boolean {
  return a.connection === b.connection && a.incarnation === b.incarnation && a.node === b.node;
}

/** A text that is equal for the same owner. */
export function ownerText({ incarnation, connection }: Owner): string {
  return `${incarnation}:${connection}`;
}

/** The owner as a list of tasks names it. */
export function holderText(owner: Owner): string {
  if (isDetached(owner)) return "detached";
  return isReservation(owner) ? "reserved" : ownerText(owner);
}

export function isReservation(owner: Owner): boolean {
  return owner.node === detached.node && !isDetached(owner);
}

/** Whether the owner's client has announced that it reclaims its work after reconnecting. */
export function isReclaiming(owner: Owner): boolean {
  return owner.connection < 0;
}

const crashed = 1;
const orderly = 2;

/** The reservation that gets this owner's work, or `undefined` if the work is released. */
export function reservationFor(owner: Owner, release: Release): Owner | undefined {
  if (!release.mayReserve || !isReclaiming(owner)) return undefined;
  const connection = release.isOrderly ? orderly : crashed;
  return { node: detached.node, incarnation: release.moment.number, connection };
}

/** Whether the reservation's unclaimed deliveries do not count as attempts. */
export function isOrderlyReservation({ connection }: Owner): boolean {
  return connection === orderly;
}

/** Whether the owner stands for a client whose connection or node has failed. */
export function isCrashReservation(owner: Owner): boolean {
  return isReservation(owner) && !isOrderlyReservation(owner);
}

/** The number of bytes that {@link writeOwner} writes. */
export const ownerBytes = 24;

/** Writes f64 node, f64 incarnation and f64 connection. */
export function writeOwner(writer: OperationWriter, owner: Owner): void {
  writer.f64(owner.node);
  writer.f64(owner.incarnation);
  writer.f64(owner.connection);
}

export function readOwner(reader: OperationReader): Owner {
  return { node: reader.f64(), incarnation: reader.f64(), connection: reader.f64() };
}

/** A machine whose rows (tasks or sessions) can be held by owners. */
export interface Holder {
  /** How many rows an owner holds. */
  heldBy(owner: Owner): number;
  /** How many rows all owners on a node hold. */
  heldOn(node: number): number;
  /** Nodes whose owners hold rows. */
  holdingNodes(): number[];
  /** The reservations that hold rows. */
  reservations(): Owner[];
  /** Releases up to `maxRows` of an owner's rows, lowest numbers first. Returns how many. */
  release(owner: Owner, release: Release): number;
  /** Like {@link release}, but for all owners on a node except those of `incarnation`. */
  releaseOtherIncarnations(node: number, incarnation: number, release: Release): number;
}

export interface Release {
  readonly moment: Moment;
  readonly maxRows: number;
  /** The owners shut down gracefully, so their deliveries do not count as attempts. */
  readonly isOrderly: boolean;
  /** The clients may still be running, so work is reserved for those that reclaim. */
  readonly mayReserve: boolean;
}

/** An index of the task or session numbers that each owner holds, maintained by a table hook. */
export class Holdings {
  /** Maps each node and incarnation to the numbers held. */
  readonly #nodes = new Map<number, Map<number, HeldByIncarnation>>();
  /** The owner that last became empty. Its entries stay, since it usually takes more work soon. */
  #emptied: { readonly owner: Owner; readonly numbers: NumberSet } | undefined;
  readonly #newNumbers: () => NumberSet;
  readonly #newIncarnation: () => HeldByIncarnation;

  constructor(heap: HeapMeter) {
    this.#newNumbers = () => new NumberSet(heap);
    this.#newIncarnation = () => ({
      all: new NumberSet(heap),
      connections: new CountedMap(heap, numberSetBytes),
    });
  }

  add(owner: Owner, number: number): void {
    const incarnations = this.#nodes.getOrInsertComputed(owner.node, newIncarnations);
    const incarnation = incarnations.getOrInsertComputed(owner.incarnation, this.#newIncarnation);
    incarnation.all.add(number);
    incarnation.connections.getOrInsertComputed(owner.connection, this.#newNumbers).add(number);
  }

  remove(owner: Owner, number: number): void {
    const incarnation = this.#nodes.get(owner.node)?.get(owner.incarnation);
    const numbers = incarnation?.connections.get(owner.connection);
    if (incarnation === undefined || numbers === undefined) return;
    incarnation.all.delete(number);
    numbers.delete(number);
    if (numbers.size > 0 || numbers === this.#emptied?.numbers) return;
    if (this.#emptied?.numbers.size === 0) this.#forget(this.#emptied.owner);
    this.#emptied = { owner, numbers };
  }

  #forget(owner: Owner): void {
    const incarnations = must(this.#nodes.get(owner.node));
    const incarnation = must(incarnations.get(owner.incarnation));
    incarnation.connections.delete(owner.connection);
    if (incarnation.connections.size > 0) return;
    incarnations.delete(owner.incarnation);
    if (incarnations.size === 0) this.#nodes.delete(owner.node);
  }

  /** Returns up to `maxCount` of an owner's numbers, in ascending order. */
  of(owner: Owner, maxCount: number): number[] {
    return this.#of(owner)?.lowest(maxCount) ?? [];
  }

  /** How many numbers an owner holds. */
  countOf(owner: Owner): number {
    return this.#of(owner)?.size ?? 0;
  }

  /** How many numbers all owners on a node hold. */
  countOn(node: number): number {
    let count = 0;
    for (const { all } of this.#nodes.get(node)?.values() ?? []) count += all.size;
    return count;
  }

  /** The nodes whose owners hold numbers. */
  get nodes(): number[] {
    return [...this.#nodes.keys()].filter((node) => this.countOn(node) > 0);
  }

  /** The reservations that hold numbers. */
  get reservations(): Owner[] {
    const { node } = detached;
    const found: Owner[] = [];
    for (const [incarnation, { connections }] of this.#nodes.get(node) ?? [])
      for (const [connection, { size }] of connections)
        if (size > 0) found.push({ node, incarnation, connection });
    return found;
  }

  /**
   * Returns the lowest `maxCount` numbers held by the node's incarnations other than `incarnation`,
   * ascending.
   */
  ofOtherIncarnations(node: number, incarnation: number, maxCount: number): number[] {
    const found: number[] = [];
    for (const [each, { all }] of this.#nodes.get(node) ?? [])
      if (each !== incarnation) found.push(...all.lowest(maxCount));
    return found.sort((a, b) => a - b).slice(0, maxCount);
  }

  #of({ node, incarnation, connection }: Owner): NumberSet | undefined {
    return this.#nodes.get(node)?.get(incarnation)?.connections.get(connection);
  }
}

/** The numbers held by one incarnation, in total and per connection. */
interface HeldByIncarnation {
  readonly all: NumberSet;
  readonly connections: Map<number, NumberSet>;
}

function newIncarnations(): Map<number, HeldByIncarnation> {
  return new Map();
}
