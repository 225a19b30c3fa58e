/**
 * Answers to the library's requests, whose ids are a client and a number (request-id.ts). Each id
 * says which answers the client has, so these can be dropped without a clock. A client takes one
 * row, plus one per pending or recent request. It ends when its last write is forgotten.
 *
 *     client    key   16 characters
 *               body  f64 number, f64 floor
 *     answer    key   f64 client's number, f64 number of the request
 *               body  u32 checksum of the operation, f64 number of the operation, answer
 *
 * A client's number is that of its first operation here. Requests below the floor are refused: the
 * client has their answers or has given up.
 */
import { must } from "../../base/assert.ts";
import { OrderedMap } from "../../state/ordered-map.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import { type TableSlots, inAllPartitions } from "../row-slots.ts";
import type { KeptAnswer } from "./kept-answers.ts";
import type { RequestIdReader } from "./request-id.ts";
import { memoryOf } from "./row-memory.ts";

const clientTableId = 11;
const answerTableId = 12;
const clientKeyBytes = 16;
const answerHeaderBytes = 12;
/** Received answers are dropped in batches, since each drop rewrites the client's row. */
const dropCount = 16;
/** Most that one operation drops. */
const dropMaxRows = 64;
/** A client's memory besides its rows. */
const clientBesideBytes = 160;

interface Client {
  readonly number: number;
  /** Of its row. */
  address: number;
  floor: number;
  /** Number of its last operation. */
  last: number;
  /** The same, as {@link ClientAnswers} has noted it. */
  noted: number;
  /** Numbers of the requests whose answers are kept, rising, from `head` on. */
  counters: number[];
  head: number;
}

export class ClientAnswers {
  readonly #clients: Table;
  readonly #answers: Table;
  readonly #byNumber = new Map<number, Client>();
  /** (Last operation, number) → number. A stale entry is updated when it reaches the front. */
  readonly #byLast = new OrderedMap();
  readonly #key = Buffer.alloc(16);
  /** The client that {@link find} has found: nothing comes between it and {@link keep}. */
  #found: Client | undefined;

  constructor(state: State) {
    this.#clients = state.addTable(clientTableId);
    this.#answers = state.addTable(answerTableId);
  }

  /** Clients and answers. */
  get count(): number {
    return this.#clients.count + this.#answers.count;
  }

  get bytes(): number {
    return (
      memoryOf(this.#clients) + memoryOf(this.#answers) + this.#clients.count * clientBesideBytes
    );
  }

  rowSlots(): TableSlots[] {
    return [this.#clients, this.#answers].map(inAllPartitions);
  }

  loaded(): void {
    this.#clients.each((address) => {
      const buffer = this.#clients.slab.buffer(address);
      const at = this.#clients.bodyStart(address);
      const number = buffer.readDoubleLE(at);
      this.#byNumber.set(number, newClient(number, buffer.readDoubleLE(at + 8), address));
    });
    this.#answers.each((address) => {
      const buffer = this.#answers.slab.buffer(address);
      const key = this.#answers.keyStart(address);
      const client = must(this.#byNumber.get(buffer.readDoubleLE(key)));
      client.counters.push(buffer.readDoubleLE(key + 8));
      const number = buffer.readDoubleLE(this.#answers.bodyStart(address) + 4);
      client.last = Math.max(client.last, number);
    });
    for (const client of this.#byNumber.values()) {
      client.counters.sort((a, b) => a - b);
      this.#note(client);
    }
  }

  /** The stored answer; `below`: the client has it or gave up; `undefined`: a new request. */
  find(id: RequestIdReader): KeptAnswer | "below" | undefined {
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

  /** Stores the answer to a request that {@link find} has just reported as new. */
  keep(id: RequestIdReader, { checksum, number, answer }: KeptAnswer): void {
    const client = this.#found ?? this.#begin(id, number);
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

  /** Drops clients with no operation after `upTo`, at most `maxRows` rows; returns how many. */
  forget(upTo: number, maxRows: number): number {
    let rows = 0;
    while (rows < maxRows && this.#byLast.lowest() <= upTo) {
      const client = must(this.#byNumber.get(must(this.#byLast.lowestValue())));
      if (client.last > client.noted) {
        this.#byLast.delete(client.noted, client.number);
        this.#note(client);
        continue;
      }
      rows += this.#drop(client, Infinity, maxRows - rows);
      if (client.head < client.counters.length) {
        // Store the floor, so that a returning client cannot repeat a dropped request.
        this.#write(client);
        break;
      }
      this.#clients.removeAt(client.address);
      this.#byNumber.delete(client.number);
      this.#byLast.delete(client.noted, client.number);
      rows++;
    }
    return rows;
  }

  #clientOf({ key }: RequestIdReader): Client | undefined {
    const address = this.#clients.find(key, 0, clientKeyBytes);
    if (address === 0) return undefined;
    const at = this.#clients.bodyStart(address);
    return this.#byNumber.get(this.#clients.slab.buffer(address).readDoubleLE(at));
  }

  #begin(id: RequestIdReader, number: number): Client {
    const client = newClient(number, id.floor, 0);
    this.#put(client, id.key, 0);
    this.#byNumber.set(number, client);
    this.#note(client);
    return client;
  }

  #note(client: Client): void {
    client.noted = client.last;
    this.#byLast.set(client.noted, client.number, client.number);
  }

  /** Drops answers below `floor`, up to `maxRows`; returns how many. */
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
  return { number, address, floor, last: number, noted: number, counters: [], head: 0 };
}

/** Usually appends: only resent requests arrive out of order. */
function insert(counters: number[], counter: number): void {
  let at = counters.length;
  while (at > 0 && (counters[at - 1] as number) > counter) at--;
  if (at === counters.length) counters.push(counter);
  else counters.splice(at, 0, counter);
}
