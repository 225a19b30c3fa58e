/**
 * Session kinds are replicated state, so that applying depends on the log and not on a node's
 * configuration. A node *names* (declares) the kinds in its configuration. This adds or updates
 * those kinds, and *closes* omitted kinds that no other node has named. A kind that another node
 * has named can be closed only by a command. A closed kind accepts no new sessions, but its
 * existing sessions are still delivered.
 *
 * A client may also *create* a kind. Starting a node never closes such a kind, but while a node
 * names it, that node's settings apply.
 *
 * The key of a row is the number of its kind, as a u32. `rowLayout` has the body.
 *
 * `node` is the only node that has named the kind, or {@link severalNodes}. It is absent from a
 * created kind that no node names. It is also absent from rows written by released versions; the
 * first node that names its kinds adopts those rows.
 *
 * Two rows may share a name: after a renumbering, the closed old kind keeps its sessions.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { Steps } from "../../base/time/steps.ts";
import { workflowOfKind } from "../../protocol/workflow-names.ts";
import { CountedMap } from "../../state/heap-meter.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import { f64, flag, list, optional, rest, struct, text, u16, u32, u8 } from "../layout.ts";
import { putRow, readRow } from "../layout-rows.ts";
import type { Outcome } from "../outcome.ts";
import { type TableSlots, sharedSettings } from "../row-slots.ts";
import type { KindSettings } from "./kinds.ts";
import { numberTaken, tooManyKinds } from "./session-errors.ts";

const tableId = 9;
const keyBytes = 4;
/** The memory of a decoded row. */
const kindBytes = 300;
/** Stored instead of a node id (never 0) when several nodes have named the kind. */
const severalNodes = 0;

export interface Kind extends KindSettings {
  readonly closed: boolean;
}

interface KindRow extends Kind {
  /** The only node that has named the kind, {@link severalNodes}, or `undefined` if none has. */
  readonly node: number | undefined;
  readonly isCreated: boolean;
}

const timing = { delayMs: f64, spreadMs: f64, maxRepeats: f64, maxBytes: f64, silenceMs: f64 };

/** The kinds in the body of an operation. */
export const kindsLayout = list(
  u16,
  struct<KindSettings>({ number: u32, ...timing, name: text(u8, "latin1") }),
);

const rowLayout = struct<Omit<KindRow, "number">>({
  ...timing,
  flags: u8,
  closed: flag(1),
  isCreated: flag(4),
  node: optional(2, f64),
  name: text(rest, "latin1"),
});

export class KindRows {
  readonly #table: Table;
  readonly #byNumber: Map<number, KindRow>;
  /** Maps a name to the numbers of its kinds, in ascending order. */
  readonly #numbers: Map<string, number[]>;
  readonly #key = Buffer.alloc(keyBytes);

  constructor(state: State) {
    this.#byNumber = new CountedMap(state.heap, kindBytes);
    this.#numbers = new CountedMap(state.heap);
    this.#table = state.addTable(tableId);
    this.#table.onChange = (before, after) => {
      if (before !== 0) this.#leave(this.#read(before));
      if (after !== 0) this.#enter(this.#read(after));
    };
  }

  *loaded(): Steps {
    yield* this.#table.eachInSteps((address) => this.#enter(this.#read(address)));
  }

  slots(): TableSlots {
    return sharedSettings(this.#table);
  }

  /** Returns the kind with this number, which must exist. */
  of(number: number): Kind {
    return must(this.#byNumber.get(number), "a session refers to an unknown kind");
  }

  /** Whether the sessions of this kind are the runs of a workflow. */
  isWorkflow(number: number): boolean {
    return workflowOfKind(this.#byNumber.get(number)?.name ?? "") !== undefined;
  }

  /** Returns the numbers of the kinds with this name in ascending order, or an empty list. */
  numbersOf(name: string): readonly number[] {
    return this.#numbers.get(name) ?? [];
  }

  /** Returns the open kind with this name, or a closed one if none is open. */
  forNew(name: string): KindRow | undefined {
    let found: KindRow | undefined;
    for (const number of this.numbersOf(name)) {
      const kind = must(this.#byNumber.get(number));
      if (found === undefined || !kind.closed) found = kind;
    }
    return found;
  }

  /** Returns all kinds, sorted by number. */
  all(): KindRow[] {
    return [...this.#byNumber.values()].sort((a, b) => a.number - b.number);
  }

  /** Whether {@link name} would change anything, apart from pruning closed kinds. */
  differ(node: number, configured: readonly KindSettings[]): boolean {
    const kinds = this.#nameable(configured);
    return (
      this.#omitted(node, kinds).length > 0 ||
      kinds.some((kind) => !this.#has(this.#named(node, kind)))
    );
  }

  /** Applies a node's configured kinds. Prunes unused closed kinds when there are too many. */
  name(
    node: number,
    configured: readonly KindSettings[],
    isUsed: (number: number) => boolean,
  ): void {
    const kinds = this.#nameable(configured);
    const named = kinds.map((kind) => this.#named(node, kind));
    for (const row of this.#omitted(node, kinds)) {
      const successor = kinds.find(({ name }) => name === row.name);
      if (!row.isCreated) this.#put({ ...row, closed: true });
      else if (successor === undefined) this.#put({ ...row, node: undefined });
      // The configuration renumbers this kind. Its settings also apply to the older sessions.
      else this.#put({ ...row, ...successor, number: row.number, closed: true, isCreated: false });
    }
    for (const row of named) if (!this.#has(row)) this.#put(row);
    this.#pruneClosed(isUsed);
  }

  /**
   * Creates a kind for a client, or reopens a closed one. The count is 0 if it was already open.
   */
  create(kind: KindSettings, alters: boolean, isUsed: (number: number) => boolean): Outcome {
    const known = this.forNew(kind.name);
    if (known?.closed === false) {
      const appliesSettings = alters && known.node === undefined;
      const row = {
        ...known,
        ...(appliesSettings ? kind : {}),
        number: known.number,
        isCreated: true,
      };
      if (!this.#has(row)) this.#put(row);
      return { kind: "count", count: 0 };
    }
    const number = known?.number ?? kind.number;
    const other = this.#byNumber.get(number);
    if (other !== undefined && other !== known) return numberTaken(kind.name, other);
    if (this.all().filter(({ closed }) => !closed).length >= limits.kindsMaxCount)
      return tooManyKinds(kind.name);
    this.#put({ ...kind, number, closed: false, node: undefined, isCreated: true });
    this.#pruneClosed(isUsed);
    return { kind: "count", count: 1 };
  }

  /** A kind that a node names keeps that node's settings. */
  alter(kind: KindRow, settings: Partial<KindSettings>): void {
    const row = { ...kind, ...settings };
    if (kind.node === undefined && !this.#has(row)) this.#put(row);
  }

  /** Closes the open kinds of this name; returns whether there was one. */
  close(name: string): boolean {
    const open = this.numbersOf(name).map((number) => must(this.#byNumber.get(number)));
    const closing = open.filter((kind) => !kind.closed);
    for (const kind of closing) this.#put({ ...kind, closed: true, isCreated: false });
    return closing.length > 0;
  }

  /** The kind must have no sessions. */
  remove(number: number): void {
    this.#table.remove(this.#keyOf(number), 0, keyBytes);
  }

  forgetNodes(): void {
    for (const kind of this.all()) this.#put({ ...kind, node: undefined });
  }

  /** Sets these kinds and closes all others. Only used to replay logs of released versions. */
  set(kinds: readonly KindSettings[], isUsed: (number: number) => boolean): void {
    const numbers = new Set(kinds.map(({ number }) => number));
    for (const kind of this.all())
      if (!kind.closed && !numbers.has(kind.number)) this.#put({ ...kind, closed: true });
    for (const kind of kinds) {
      const row = { ...kind, closed: false, node: undefined, isCreated: false };
      if (!this.#has(row)) this.#put(row);
    }
    this.#pruneClosed(isUsed);
  }

  /**
   * Skips kinds that have a workflow's number, which would rename that kind and orphan its runs.
   */
  #nameable(kinds: readonly KindSettings[]): KindSettings[] {
    return kinds.filter(({ number }) => !this.isWorkflow(number));
  }

  /** Open kinds missing from `kinds` that this node alone has named, or has now renumbered. */
  #omitted(node: number, kinds: readonly KindSettings[]): KindRow[] {
    return this.all().filter(
      (row) =>
        !row.closed &&
        !kinds.some(({ number }) => number === row.number) &&
        ((row.node === undefined && !row.isCreated) ||
          row.node === node ||
          kinds.some(({ name }) => name === row.name)),
    );
  }

  /** Returns the row that a kind has after this node names it. */
  #named(node: number, kind: KindSettings): KindRow {
    const known = this.#byNumber.get(kind.number);
    const isNamedByOther =
      known !== undefined && !known.closed && known.node !== undefined && known.node !== node;
    const isCreated = known?.isCreated === true || this.forNew(kind.name)?.isCreated === true;
    return { ...kind, closed: false, node: isNamedByOther ? severalNodes : node, isCreated };
  }

  #pruneClosed(isUsed: (number: number) => boolean): void {
    const closed = this.all().filter((kind) => kind.closed);
    let excess = closed.length - limits.kindsMaxCount;
    for (const { number } of closed) {
      if (excess <= 0) break;
      if (isUsed(number)) continue;
      this.remove(number);
      excess--;
    }
  }

  #has(kind: KindRow): boolean {
    const known = this.#byNumber.get(kind.number);
    return (
      known !== undefined &&
      known.node === kind.node &&
      known.closed === kind.closed &&
      known.isCreated === kind.isCreated &&
      known.name === kind.name &&
      known.delayMs === kind.delayMs &&
      known.spreadMs === kind.spreadMs &&
      known.maxRepeats === kind.maxRepeats &&
      known.maxBytes === kind.maxBytes &&
      known.silenceMs === kind.silenceMs
    );
  }

  #put(kind: KindRow): void {
    putRow(this.#table, this.#keyOf(kind.number), rowLayout, kind);
  }

  #read(address: number): KindRow {
    const number = this.#table.slab.buffer(address).readUInt32LE(this.#table.keyStart(address));
    return { number, ...readRow(this.#table, address, rowLayout) };
  }

  #keyOf(number: number): Buffer {
    this.#key.writeUInt32LE(number);
    return this.#key;
  }

  #enter(kind: KindRow): void {
    this.#byNumber.set(kind.number, kind);
    const numbers = [...this.numbersOf(kind.name), kind.number].sort((a, b) => a - b);
    this.#numbers.set(kind.name, numbers);
  }

  #leave(kind: KindRow): void {
    this.#byNumber.delete(kind.number);
    const numbers = this.numbersOf(kind.name).filter((number) => number !== kind.number);
    if (numbers.length > 0) this.#numbers.set(kind.name, numbers);
    else this.#numbers.delete(kind.name);
  }
}
