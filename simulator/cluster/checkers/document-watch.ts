/**
 * Polls the documents of all nodes during a run. Two nodes with the same transactions must have the
 * same document (P6). A final position and verdict never change, on any node or after any restart
 * (I6).
 *
 * An unknown author can insert a write before all others (docs/reference/documents.md), so finality
 * is checked only on nodes that know every other node. The check restarts when a new author
 * appears: a node with a new disk, or with a new name after its eviction.
 */
import type { Clock } from "../../../src/base/time/clock.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import type { MemberStatus, PlacedTransaction, Stamp } from "../../../src/documents/vocabulary.ts";
import { SimulationError } from "../../node-state.ts";
import type { DocumentNodes } from "../document-nodes.ts";

const pageCount = 200;

export class DocumentWatch {
  /** Number of successful polls. */
  looks = 0;
  readonly #clock: Clock;
  readonly #nodes: DocumentNodes;
  readonly #names: readonly string[];
  readonly #everyMs: number;
  readonly #violate: (error: SimulationError) => void;
  /** Document and vector clock → the first state seen there. */
  readonly #states = new Map<string, { readonly text: string; readonly host: number }>();
  /** Final transactions, by document and position. */
  readonly #finals = new Map<
    string,
    Map<number, { readonly text: string; readonly host: number }>
  >();
  /** The next position to check, by host and document. */
  readonly #next = new Map<string, number>();
  /**
   * The source name that each node writes under, by host and document. Absent if the node has a new
   * disk and its name is not yet known.
   */
  readonly #authors = new Map<string, string>();
  /** The host and document pairs that knew all other nodes at their last poll. */
  readonly #knowsAllNodes = new Set<string>();
  /** New authors, by document. */
  readonly #newAuthors = new Map<string, number>();
  #stopped = false;

  constructor(parts: {
    clock: Clock;
    nodes: DocumentNodes;
    names: readonly string[];
    everyMs: number;
    violate: (error: SimulationError) => void;
  }) {
    this.#clock = parts.clock;
    this.#nodes = parts.nodes;
    this.#names = parts.names;
    this.#everyMs = parts.everyMs;
    this.#violate = parts.violate;
  }

  start(): void {
    this.#clock.after(this.#everyMs, () => {
      if (this.#stopped) return;
      for (const host of this.#nodes.up)
        for (const name of this.#names) void this.look(host, name).catch(this.#violate);
      this.start();
    });
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Called when a host's process ends, so that the next process is checked from the beginning. */
  hostDown(host: number): void {
    for (const name of this.#names) {
      this.#noteAuthor(host, name);
      this.#next.delete(`${host} ${name}`);
      this.#knowsAllNodes.delete(`${host} ${name}`);
    }
  }

  diskLost(host: number): void {
    for (const name of this.#names) {
      this.#authors.delete(`${host} ${name}`);
      this.#newAuthor(name);
    }
  }

  /**
   * Called before a live node is evicted. All nodes, including that one, reject its writes above
   * the cut.
   */
  evicting(name: string): void {
    this.#newAuthor(name);
  }

  /** Whether the node's final verdicts will hold, barring new members. */
  knowsAll(host: number, name: string): boolean {
    return this.#knowsAllNodes.has(`${host} ${name}`);
  }

  births(name: string): number {
    return this.#newAuthors.get(name) ?? 0;
  }

  /** Throws SimulationError. */
  async look(host: number, name: string): Promise<void> {
    const documents = this.#nodes.on(host);
    if (documents === undefined) return;
    const key = `${host} ${name}`;
    try {
      const { text, vclock } = await documents.read(name);
      this.looks++;
      this.#compareState(host, name, JSON.stringify(sorted(vclock)), text);
      const births = this.births(name);
      const { members } = await documents.status(name);
      const from = this.#next.get(key) ?? 1;
      const { transactions } = await documents.history(name, { from, count: pageCount });
      const clock = this.#clockOfAll(name, members);
      if (this.#nodes.on(host) !== documents) return;
      if (clock !== undefined) this.#knowsAllNodes.add(key);
      else this.#knowsAllNodes.delete(key);
      if (clock === undefined || births !== this.births(name)) return;
      for (const transaction of transactions) {
        const { final, stamp } = transaction;
        if (!final || stamp === null || isLater(stamp, clock)) break;
        this.#compareFinal(host, name, transaction);
        this.#next.set(key, transaction.position + 1);
      }
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
    }
  }

  /**
   * The lowest clock that a node has received from any existing author, or `undefined` if it has
   * received none from some author.
   */
  #clockOfAll(name: string, members: readonly MemberStatus[]): Stamp | undefined {
    let least: Stamp | undefined;
    for (const { number } of this.#nodes.hosts) {
      this.#noteAuthor(number, name);
      const author = this.#authors.get(`${number} ${name}`);
      const clock = members.find(({ kind, source }) => source === author && isMember(kind))?.clock;
      if (clock === undefined || clock === null) return undefined;
      if (least === undefined || isLater(least, clock)) least = clock;
    }
    return least;
  }

  #noteAuthor(host: number, name: string): void {
    const author = this.#nodes.on(host)?.sourceOf(name);
    const known = this.#authors.get(`${host} ${name}`);
    if (author === undefined || author === known) return;
    this.#authors.set(`${host} ${name}`, author);
    if (known !== undefined) this.#newAuthor(name);
  }

  #newAuthor(name: string): void {
    this.#newAuthors.set(name, this.births(name) + 1);
    this.#finals.delete(name);
    for (const { number } of this.#nodes.hosts) this.#next.delete(`${number} ${name}`);
  }

  #compareState(host: number, name: string, vclock: string, text: string): void {
    const key = `${name} ${vclock}`;
    const known = this.#states.get(key);
    if (known === undefined) this.#states.set(key, { text, host });
    else if (known.text !== text)
      throw new SimulationError(
        `P6: ${name} with ${vclock} is ${text} on h${host}, and ${known.text} on h${known.host}`,
      );
  }

  #compareFinal(host: number, name: string, transaction: PlacedTransaction): void {
    const finals = this.#finals.getOrInsertComputed(name, () => new Map());
    const text = placeText(transaction);
    const known = finals.get(transaction.position);
    if (known === undefined) finals.set(transaction.position, { text, host });
    else if (known.text !== text)
      throw new SimulationError(
        `I6: final in ${name} was ${known.text} on h${known.host}; on h${host} it is ${text}`,
      );
  }
}

function isMember(kind: MemberStatus["kind"]): boolean {
  return kind === "self" || kind === "truba";
}

function isLater(a: Stamp, b: Stamp): boolean {
  return a.ms > b.ms || (a.ms === b.ms && a.counter > b.counter);
}

/** Formats the parts of a placed transaction that must never change. */
export function placeText(transaction: PlacedTransaction): string {
  const { source, id, position, stamp, operations, verdict } = transaction;
  const clock = stamp === null ? "none" : `${stamp.ms}+${stamp.counter}`;
  return `#${position} ${source}:${id} at ${clock} ${JSON.stringify(operations)} ${JSON.stringify(verdict)}`;
}

function sorted(vclock: Readonly<Record<string, number>>): readonly (readonly [string, number])[] {
  return Object.entries(vclock).sort(([a], [b]) => (a < b ? -1 : 1));
}
