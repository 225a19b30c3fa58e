/**
 * An owner holds leased tasks and active sessions. It is a connection of one run of one node
 * (docs/reference/queues-and-sessions.md#holders). When the connection ends or the node restarts,
 * its work goes back at once. *Detached* work has no owner and goes back only when its time is
 * over.
 */
import { must } from "../base/assert.ts";
import type { Moment } from "./machine.ts";
import { NumberSet } from "./number-set.ts";
import type { OperationReader, OperationWriter } from "./operation.ts";

export interface Owner {
  readonly node: number;
  /** No other run of any node has the same. */
  readonly run: number;
  /** From 1 on within the run. */
  readonly connection: number;
}

/** No run has this number, so beside it every run counts as an earlier one. */
export const noRun = 0;

export const detached: Owner = { node: 0, run: 0, connection: 0 };

export function isDetached(owner: Owner): boolean {
  return owner.connection === 0;
}

/** Bytes of {@link writeOwner}. */
export const ownerBytes = 24;

/** f64 node, f64 run, f64 connection. */
export function writeOwner(writer: OperationWriter, owner: Owner): void {
  writer.f64(owner.node);
  writer.f64(owner.run);
  writer.f64(owner.connection);
}

export function readOwner(reader: OperationReader): Owner {
  return { node: reader.f64(), run: reader.f64(), connection: reader.f64() };
}

/** A machine of which owners hold rows. */
export interface Holder {
  /** How many rows an owner holds. */
  heldBy(owner: Owner): number;
  /** How many rows the owners of a node hold. */
  heldOn(node: number): number;
  /** Nodes whose owners hold rows. */
  holdingNodes(): number[];
  /** Gives back up to `maxRows` of an owner's rows, lowest numbers first; returns how many. */
  release(owner: Owner, release: Release): number;
  /** As {@link release}, for all owners of a node but those of `run`. */
  releaseEarlier(node: number, run: number, release: Release): number;
}

export interface Release {
  readonly moment: Moment;
  readonly maxRows: number;
  /** The owners have stopped in order, so the deliveries do not count. */
  readonly isOrderly: boolean;
}

/** The numbers held by each owner: an index that a table's hook maintains. */
export class Holdings {
  /** Node → run. */
  readonly #nodes = new Map<number, Map<number, HeldByRun>>();
  /** The last owner left with nothing keeps its entries: it usually takes more at once. */
  #emptied: { readonly owner: Owner; readonly numbers: NumberSet } | undefined;

  add(owner: Owner, number: number): void {
    const runs = getOrMake(this.#nodes, owner.node, () => new Map<number, HeldByRun>());
    const run = getOrMake(runs, owner.run, newRun);
    run.all.add(number);
    getOrMake(run.connections, owner.connection, newNumbers).add(number);
  }

  remove(owner: Owner, number: number): void {
    const run = this.#nodes.get(owner.node)?.get(owner.run);
    const numbers = run?.connections.get(owner.connection);
    if (run === undefined || numbers === undefined) return;
    run.all.delete(number);
    numbers.delete(number);
    if (numbers.size > 0 || numbers === this.#emptied?.numbers) return;
    if (this.#emptied?.numbers.size === 0) this.#forget(this.#emptied.owner);
    this.#emptied = { owner, numbers };
  }

  #forget(owner: Owner): void {
    const runs = must(this.#nodes.get(owner.node));
    const run = must(runs.get(owner.run));
    run.connections.delete(owner.connection);
    if (run.connections.size > 0) return;
    runs.delete(owner.run);
    if (runs.size === 0) this.#nodes.delete(owner.node);
  }

  /** An owner's numbers, ascending, at most `maxCount`. */
  of(owner: Owner, maxCount: number): number[] {
    return this.#of(owner)?.lowest(maxCount) ?? [];
  }

  /** How many numbers an owner holds. */
  countOf(owner: Owner): number {
    return this.#of(owner)?.size ?? 0;
  }

  /** How many numbers the owners of a node hold. */
  countOn(node: number): number {
    let count = 0;
    for (const { all } of this.#nodes.get(node)?.values() ?? []) count += all.size;
    return count;
  }

  /** The nodes whose owners hold numbers. */
  get nodes(): number[] {
    return [...this.#nodes.keys()].filter((node) => this.countOn(node) > 0);
  }

  /** The numbers held by a node's runs other than `run`; ascending, at most `maxCount`. */
  ofEarlier(node: number, run: number, maxCount: number): number[] {
    const found: number[] = [];
    for (const [each, { all }] of this.#nodes.get(node) ?? [])
      if (each !== run) found.push(...all.lowest(maxCount));
    return found.sort((a, b) => a - b).slice(0, maxCount);
  }

  #of({ node, run, connection }: Owner): NumberSet | undefined {
    return this.#nodes.get(node)?.get(run)?.connections.get(connection);
  }
}

/** The numbers held by one run, in total and per connection. */
interface HeldByRun {
  readonly all: NumberSet;
  readonly connections: Map<number, NumberSet>;
}

function newRun(): HeldByRun {
  return { all: new NumberSet(), connections: new Map() };
}

function newNumbers(): NumberSet {
  return new NumberSet();
}

function getOrMake<Key, Value>(map: Map<Key, Value>, key: Key, make: () => Value): Value {
  const known = map.get(key);
  if (known !== undefined) return known;
  const made = make();
  map.set(key, made);
  return made;
}
