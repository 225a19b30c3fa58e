/**
 * A task broker, used through its usual client in a separate process. All brokers get the same
 * load, defined here: requests in flight, batch size and prefetch.
 */
import { inFlight } from "../callers.ts";

/** Pushes in flight on one connection. */
export const IN_FLIGHT = 64;
/** Tasks per bulk push, and bulk pushes in flight. */
export const BULK = 100;
export const BULKS_IN_FLIGHT = 8;
/** Tasks that a consumer holds. */
export const PREFETCH = 256;
/** Handlers that a worker runs at a time. */
export const HANDLERS = 64;

export interface Tasks {
  readonly queue: string;
  readonly count: number;
  /** The size of each payload. */
  readonly bytes: number;
}

export interface JobData {
  readonly payload: string;
}

/** A queue of JSON jobs with a running worker. The worker's errors end the process. */
export interface Jobs {
  push(data: JobData): Promise<unknown>;
  /** Resolves when the handled jobs are acknowledged. */
  stop(): Promise<void>;
}

/**
 * All but `make`, `close`, `jobs` and `popOne` resolve to the milliseconds that the load took,
 * connections and preparations not counted.
 */
export interface Broker {
  /** Creates a queue. */
  make(queue: string): Promise<void>;
  /** Pushes tasks one by one, {@link IN_FLIGHT} at a time. Each is durable when it is answered. */
  push(tasks: Tasks): Promise<number>;
  /** Pushes tasks in bulks of {@link BULK}, {@link BULKS_IN_FLIGHT} bulks at a time. */
  pushBulk(tasks: Tasks): Promise<number>;
  /** Takes and durably acknowledges `count` waiting tasks, {@link PREFETCH} at a time. */
  consume(queue: string, count: number): Promise<number>;
  /** Like `consume`, but through the client's worker with {@link HANDLERS} no-op handlers. */
  work?(queue: string, count: number): Promise<number>;
  /** Starts a worker with {@link HANDLERS} handlers, on a connection of its own. */
  jobs?(queue: string, handle: (data: JobData) => void): Promise<Jobs>;
  /** Opens, appends to and deletes `count` sessions, {@link IN_FLIGHT} at a time. */
  sessions?(count: number, bytes: number): Promise<number>;
  /** Takes one task and acknowledges it; rejects if there is none. */
  popOne?(queue: string): Promise<void>;
  close(): Promise<void>;
}

/** Like {@link inFlight}, for bulks. `bulk` receives its start index and size. */
export function bulksInFlight(
  count: number,
  bulk: (from: number, size: number) => Promise<unknown>,
): Promise<number> {
  return inFlight(Math.ceil(count / BULK), BULKS_IN_FLIGHT, (index) =>
    bulk(index * BULK, Math.min(BULK, count - index * BULK)),
  );
}

/** Ends the client's process, and so fails the benchmark. */
export function crash(error: unknown): void {
  console.error(error);
  process.exit(1);
}

/** Letters and digits without a pattern. */
export function payloadText(bytes: number): string {
  let text = "";
  for (
    let state = 1;
    text.length < bytes;
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
  )
    text += state.toString(36);
  return text.slice(0, bytes);
}
