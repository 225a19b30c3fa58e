/**
 * Stored responses to the library's requests, whose ids consist of a client id and a counter
 * (request-id.ts). Each id also acknowledges the responses that the client has received, so these
 * can be dropped without a clock. A client uses one row, plus one per pending or recent request.
 * Its row is removed when its last write expires.
 *
 *     client    key   16 characters
 *               body  f64 number, f64 floor
 *     answer    key   f64 client's number, f64 number of the request
 *               body  u32 checksum of the operation, f64 number of the operation, answer
 *
 * A client's number is the number of its first operation in this partition. Requests below the
 * floor are rejected, because the client has received their responses or has given up on them.
 */
import { must } from "../../base/assert.ts";
import { type Steps, eachInSteps } from "../../base/time/steps.ts";
import { CountedMap } from "../../state/heap-meter.ts";
import { OrderedMap } from "../../state/ordered-map.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import { eachByRank } from "../../state/ranked-rows.ts";
import { type TableSlots, inAllPartitions } from "../row-slots.ts";
import type { StoredOutcome } from "./stored-outcomes.ts";
import type { RequestIdReader } from "./request-id.ts";
import { memoryOf } from "./row-memory.ts";

const clientTableId = 11;
const answerTableId = 12;
const clientKeyBytes = 16;
const answerHeaderBytes = 12;
/** Acknowledged responses are dropped in batches, since each drop rewrites the client's row. */
const dropCount = 16;
/** The maximum number of responses that one operation drops. */
const dropMaxRows = 64;
/** Estimated memory per client, in addition to its rows. */
const clientOverheadBytes = 160;
/** The memory of a {@link Client}, and of each of its counters. */
const clientBytes = 250;
const counterBytes = 12;

interface Client {
  readonly number: number;
  /** The address of the client's row. */
  address: number;
  floor: number;
  /** The number of the client's last operation. */
  last: number;
  /** The value of `last` under which {@link ClientOutcomes} has indexed the client. */
  indexedLast: number;
  /** The request counters of the stored responses, ascending. Those before `head` are dropped. */
  counters: number[];
  head: number;
}

export class ClientOutcomes {
  readonly #clients: Table;
  readonly #answers: Table;
  readonly #byNumber: Map<number, Client>;
  /**
   * Maps (last operation, client number) to the client number. Stale entries are updated lazily.
   */
  readonly #byLast: OrderedMap;
  readonly #key = Buffer.alloc(16);
  /** The client last found by {@link find}, cached for the {@link keep} that follows. */
  #found: Client | undefined;

  constructor(state: State) {
    this.#byNumber = new CountedMap(state.heap, clientBytes);
    this.#byLast = new OrderedMap(state.heap);
    this.#clients = state.addTable(clientTableId);
    this.#answers = state.addTable(answerTableId);
    this.#answers.onCount = (_, sign) => (state.heap.bytes += sign * counterBytes);
  }

  /** The total number of client rows and response rows. */
  get count(): number {
    return this.#clients.count + this.#answers.count;
  }

  get bytes(): number {
    return (
      memoryOf(this.#clients) + memoryOf(this.#answers) + this.#clients.count * clientOverheadBytes
    );
  }

  rowSlots(): TableSlots[] {
    return [this.#clients, this.#answers].map(inAllPartitions);
  }

  *loaded(): Steps {
    yield* this.#clients.eachInSteps((address) => {
      const buffer = this.#clients.slab.buffer(address);
      const at = this.#clients.bodyStart(address);
      const number = buffer.readDoubleLE(at);
      this.#byNumber.set(number, newClient(number, buffer.readDoubleLE(at + 8), address));
    });
    const counterOf = (address: number): number =>
      this.#answers.slab.buffer(address).readDoubleLE(this.#answers.keyStart(address) + 8);
    const visit = (address: number): void => {
      const buffer = this.#answers.slab.buffer(address);
      const key = this.#answers.keyStart(address);
      const client = must(this.#byNumber.get(buffer.readDoubleLE(key)));
      client.counters.push(counterOf(address));
      const number = buffer.readDoubleLE(this.#answers.bodyStart(address) + 4);
      client.last = Math.max(client.last, number);
    };
    yield* eachByRank(this.#answers, { rankOf: counterOf, visit });
    yield* eachInSteps(this.#byNumber.values(), (client) => this.#reindex(client));
  }

  /**
   * Returns the stored response, `below` if the request is below the client's floor, or `undefined`
   * if the request is new.
   */
  find(id: RequestIdReader): StoredOutcome | "below" | undefined {
    const client = this.#clientOf(id);
    this.#found = client;
    if (client === undefined) return undefined;
    if (id.counter < client.floor) return "below";
    if (id.counter > (client.counters.at(-1) ?? 0)) return undefined;
    const address = this.#answers.find(this.#keyOf(client, id.counter), 0, 16);
    if (address === 0) return undefined;
    const buffer = this.#answers.slab.buffer(address);
    const at = this.#answers.bodyStart(address);
    return {
      checksum: buffer.readUInt32LE(at),
      number: buffer.readDoubleLE(at + 4),
      answer: Buffer.from(buffer.subarray(at + answerHeaderBytes, this.#answers.bodyEnd(address))),
    };
  }

  /**
   * Whether the earlier requests that an id names are applied, or abandoned by their client. Call it
   * after {@link find}.
   */
  hasEarlier({ earlier }: RequestIdReader): boolean {
    const client = this.#found;
    for (const counter of earlier) {
      if (client === undefined) return false;
      if (counter < client.floor || counter === client.counters.at(-1)) continue;
      if (this.#answers.find(this.#keyOf(client, counter), 0, 16) === 0) return false;
    }
    return true;
  }

  /** Stores the response to a request that {@link find} has just reported as new. */
  keep(id: RequestIdReader, { checksum, number, answer }: StoredOutcome): void {
    const client = this.#found ?? this.#addClient(id, number);
    client.last = number;
    const table = this.#answers;
    const key = this.#keyOf(client, id.counter);
    const address = table.prepare(key, 0, 16, answerHeaderBytes + answer.length);
    const buffer = table.slab.buffer(address);
    const at = table.bodyStart(address);
    buffer.writeUInt32LE(checksum, at);
    buffer.writeDoubleLE(number, at + 4);
    for (let i = 0; i < answer.length; i++)
      buffer[at + answerHeaderBytes + i] = answer[i] as number;
    table.put(address);
    insert(client.counters, id.counter);
    const sixteenth = client.counters[client.head + dropCount - 1];
    if (sixteenth === undefined || sixteenth >= id.floor) return;
    this.#drop(client, id.floor, dropMaxRows);
    this.#write(client);
  }

  /** Whether a client has no operation after `upTo`. If so, it is the first in the index. */
  hasUpTo(upTo: number): boolean {
    while (this.#byLast.lowest() <= upTo) {
      const client = this.#oldest;
      if (client.last === client.indexedLast) return true;
      this.#byLast.delete(client.indexedLast, client.number);
      this.#reindex(client);
    }
    return false;
  }

  /** Drops clients with no operation after `upTo`, at most `maxRows` rows; returns how many. */
  forget(upTo: number, maxRows: number): number {
    let rows = 0;
    while (rows < maxRows && this.hasUpTo(upTo)) {
      const client = this.#oldest;
      rows += this.#drop(client, Infinity, maxRows - rows);
      if (client.head < client.counters.length) {
        // Store the floor, so that a returning client cannot repeat a dropped request.
        this.#write(client);
        break;
      }
      this.#clients.removeAt(client.address);
      this.#byNumber.delete(client.number);
      this.#byLast.delete(client.indexedLast, client.number);
      rows++;
    }
    return rows;
  }

  get #oldest(): Client {
    return must(this.#byNumber.get(must(this.#byLast.lowestValue())));
  }

  #clientOf({ key }: RequestIdReader): Client | undefined {
    const address = this.#clients.find(key, 0, clientKeyBytes);
    if (address === 0) return undefined;
    const at = this.#clients.bodyStart(address);
    return this.#byNumber.get(this.#clients.slab.buffer(address).readDoubleLE(at));
  }

  #addClient(id: RequestIdReader, number: number): Client {
    const client = newClient(number, id.floor, 0);
    this.#put(client, id.key, 0);
    this.#byNumber.set(number, client);
    this.#reindex(client);
    return client;
  }

  #reindex(client: Client): void {
    client.indexedLast = client.last;
    this.#byLast.set(client.indexedLast, client.number, client.number);
  }

  /** Drops up to `maxRows` responses below `floor`, and returns their number. */
  #drop(client: Client, floor: number, maxRows: number): number {
    const { counters } = client;
    let rows = 0;
    while (rows < maxRows) {
      const counter = counters[client.head];
      if (counter === undefined || counter >= floor) break;
      this.#answers.remove(this.#keyOf(client, counter), 0, 16);
      client.floor = counter + 1;
      client.head++;
      rows++;
    }
    const next = counters[client.head];
    if (floor !== Infinity && (next === undefined || next >= floor))
      client.floor = Math.max(client.floor, floor);
    if (client.head * 2 > counters.length) {
      client.counters = counters.slice(client.head);
      client.head = 0;
    }
    return rows;
  }

  /** Rewrites the row of an existing client. */
  #write(client: Client): void {
    const before = client.address;
    const start = this.#clients.keyStart(before);
    this.#put(client, this.#clients.slab.buffer(before), start);
  }

  #put(client: Client, keySource: Buffer, keyStart: number): void {
    const table = this.#clients;
    client.address = table.prepare(keySource, keyStart, clientKeyBytes, 16);
    const buffer = table.slab.buffer(client.address);
    const at = table.bodyStart(client.address);
    buffer.writeDoubleLE(client.number, at);
    buffer.writeDoubleLE(client.floor, at + 8);
    table.put(client.address);
  }

  #keyOf(client: Client, counter: number): Buffer {
    this.#key.writeDoubleLE(client.number, 0);
    this.#key.writeDoubleLE(counter, 8);
    return this.#key;
  }
}

function newClient(number: number, floor: number, address: number): Client {
  return { number, address, floor, last: number, indexedLast: number, counters: [], head: 0 };
}

/** Usually appends: only resent requests arrive out of order. */
function insert(counters: number[], counter: number): void {
  let at = counters.length;
  while (at > 0 && (counters[at - 1] as number) > counter) at--;
  if (at === counters.length) counters.push(counter);
  else counters.splice(at, 0, counter);
}
