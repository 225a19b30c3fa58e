/**
 * Multiplexes event streams on one connection. Browsers allow six connections per host across all
 * tabs, and an unshared stream occupies one permanently.
 *
 * The connection is itself an event stream. The client numbers each inner stream, whose events are
 * named `NUMBER NAME`; `NUMBER closed` is the last.
 */
import { randomUUID } from "node:crypto";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Access, Grant } from "../access.ts";
import type { EventOutput } from "./event-output.ts";

export class StreamRegistry {
  readonly #open = new Map<string, SharedConnection>();

  open(output: EventOutput): void {
    const id = randomUUID();
    const connection = new SharedConnection(output);
    this.#open.set(id, connection);
    output.onClosed(() => {
      this.#open.delete(id);
      connection.closed();
    });
    output.send("connection", { id });
  }

  /** Throws TrubaError NOSUBSCRIPTION. */
  at(id: string): SharedConnection {
    const connection = this.#open.get(id);
    if (connection !== undefined) return connection;
    throw new TrubaError("NOSUBSCRIPTION", `there is no connection ${JSON.stringify(id)}`);
  }

  /** Ends the streams whose token has lost a right. It may differ from the connection's token. */
  endRevoked(access: Access): void {
    for (const connection of this.#open.values()) connection.endRevoked(access);
  }

  /** Ends all connections; their streams have ended already. */
  end(): void {
    for (const connection of this.#open.values()) connection.end();
  }
}

export class SharedConnection {
  readonly #output: EventOutput;
  readonly #streams = new Map<number, SharedStream>();

  constructor(output: EventOutput) {
    this.#output = output;
    output.onDrained(() => {
      for (const stream of this.#streams.values()) stream.drained();
    });
  }

  /** Starts a stream, or throws: TrubaError BADVALUE, TOOLARGE, or the error of `open`. */
  add(number: number, grant: Grant, open: (output: EventOutput) => void): void {
    if (this.#streams.has(number))
      throw new TrubaError("BADVALUE", `stream ${number} already exists on this connection`);
    const max = limits.sharedStreamsMaxCount;
    if (this.#streams.size >= max)
      throw new TrubaError("TOOLARGE", `the connection has ${max} streams, which is the limit`);
    const stream = new SharedStream({ number, grant }, this.#output, () =>
      this.#streams.delete(number),
    );
    this.#streams.set(number, stream);
    try {
      open(stream);
    } catch (error) {
      this.#streams.delete(number);
      throw error;
    }
  }

  /** Ends a stream as if its client had disconnected. Does nothing if it has already ended. */
  remove(number: number): void {
    this.#streams.get(number)?.closed();
  }

  endRevoked(access: Access): void {
    for (const stream of this.#streams.values())
      if (access.renewed(stream.grant) === undefined) stream.end();
  }

  end(): void {
    this.#output.end();
  }

  /** Called when the client disconnects. */
  closed(): void {
    for (const stream of this.#streams.values()) stream.closed();
  }
}

class SharedStream implements EventOutput {
  readonly grant: Grant;
  readonly #number: number;
  readonly #output: EventOutput;
  readonly #over: () => void;
  #isOver = false;
  #drained: () => void = () => {};
  #closed: () => void = () => {};

  constructor(
    { number, grant }: { number: number; grant: Grant },
    output: EventOutput,
    over: () => void,
  ) {
    this.grant = grant;
    this.#number = number;
    this.#output = output;
    this.#over = over;
  }

  get full(): boolean {
    return this.#output.full;
  }

  send(event: string, data: unknown): void {
    this.sendText(event, JSON.stringify(data));
  }

  sendText(event: string, json: string): void {
    if (!this.#isOver) this.#output.sendText(`${this.#number} ${event}`, json);
  }

  end(): void {
    this.sendText("closed", "{}");
    this.closed();
  }

  onDrained(listener: () => void): void {
    this.#drained = listener;
  }

  onClosed(listener: () => void): void {
    this.#closed = listener;
    if (this.#isOver) queueMicrotask(listener);
  }

  drained(): void {
    this.#drained();
  }

  closed(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#over();
    queueMicrotask(this.#closed);
  }
}
