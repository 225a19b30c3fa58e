/**
 * One connection of the line protocol: `VERB key rest-of-line` in, one line out. The value of SET
 * is the raw rest of its line.
 *
 *     SET key value    Created (n replicas) | Updated (n replicas)
 *     GET key          the value | Not found
 *     DELETE key       Deleted (n replicas) | Not found
 *     HEARTBEAT        one line of JSON
 *     PING             PONG
 *     AUTH token       OK
 *
 * A verb that writes may follow `REQUEST id `. Errors are `Error: text`.
 */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Connection } from "../../base/network/network.ts";
import { checkRequestId } from "../../machines/once/request-id.ts";
import type { Operation } from "../../machines/operation.ts";
import {
  type ErrorOutcome,
  type Outcome,
  type ValueOutcome,
  errorOutcome,
  outcomeOf,
} from "../../machines/outcome.ts";
import { isWritten, recordKey } from "../../machines/records/record-request.ts";
import { replicasWaitMs } from "../../protocol/heartbeat.ts";
import { withRetryAfter } from "../../protocol/resp/error-details.ts";
import { LineDecoder } from "../../protocol/resp/line-decoder.ts";
import { LineRequest } from "../../protocol/resp/line-request.ts";
import { byteText } from "../../protocol/resp/resp-writer.ts";
import { cacheMiss } from "../../values/answer-values.ts";
import type { NeededRole } from "../access.ts";
import { ClientConnection } from "./client-connection.ts";
import { unconfirmedWrite } from "./reply-deadline.ts";
import { heartbeatOf } from "../status/heartbeat.ts";
import { queryRecords } from "../record-query.ts";
import { missesCache, viewRecord } from "../record-read.ts";

/** Bytes `start` to `end` of a buffer, without the end of line. */
interface Line {
  readonly buffer: Buffer;
  readonly start: number;
  readonly end: number;
}

const lineFeed = 0x0a;
const blank = 0x20;
const statusWords = { created: "Created", updated: "Updated", deleted: "Deleted" };

const invalidCommand = errorOutcome("ERR", "invalid command");

export class LineConnection extends ClientConnection {
  readonly respVersion = 0;
  readonly reply = new LineWriter();
  protected readonly decoder = new LineDecoder();
  readonly #request = new LineRequest();

  override data(chunk: Uint8Array): void {
    super.data(Buffer.from(chunk));
  }

  writeError({ text, retryAfterMs }: ErrorOutcome): void {
    this.context.counters.errorsAnswered++;
    this.reply.line(`Error: ${withRetryAfter(text, retryAfterMs)}`);
  }

  protected takeNext(): boolean {
    const event = this.decoder.next();
    if (event === "none") return false;
    if (event === "toolong")
      this.refuse(errorOutcome("TOOLARGE", `the line is longer than ${limits.lineMaxBytes} bytes`));
    else {
      this.context.counters.commandsProcessed++;
      this.context.counters.lineCommandsProcessed++;
      this.#take(this.decoder);
    }
    return true;
  }

  /** `hasWaited`: the request has already waited for space to store its request id. */
  #take(line: Line, hasWaited = false): void {
    const request = this.#request;
    const shape = request.split(line.buffer, line.start, line.end);
    if (shape === "empty") return;
    const { verb } = request;
    const refused =
      this.admission.refusalOf(neededBy(verb), verb) ??
      (shape === "malformed" || !hasArguments(line.buffer, request) ? invalidCommand : undefined);
    this.lastCommand = verb;
    if (refused !== undefined) this.refuse(refused);
    if (this.admission.exhausted) this.closeAfterAnswers();
    try {
      if (refused === undefined) this.#run(line, hasWaited);
    } catch (error) {
      this.refuse(outcomeOf(error));
    }
  }

  /** Throws TrubaError. */
  #run(line: Line, hasWaited: boolean): void {
    const { verb, keyStart, keyEnd } = this.#request;
    switch (verb) {
      case "SET":
      case "DELETE":
        return this.#write(line, hasWaited);
      case "GET":
        return this.#get(line.buffer.subarray(keyStart, keyEnd));
      case "HEARTBEAT":
        return this.#answer(() => JSON.stringify(heartbeatOf(this.context, this.local)));
      case "PING":
        return this.#answer(() => "PONG");
      case "AUTH":
        if (this.authenticate(line.buffer.subarray(keyStart, keyEnd))) this.#answer(() => "OK");
        return;
      case "QUIT":
        return this.closeAfterAnswers();
      default:
        throw new TrubaError("ERR", "unknown command");
    }
  }

  #answer(text: () => string): void {
    this.queue.inTurn(() => this.reply.line(text()));
  }

  #get(given: Buffer): void {
    const { key, node } = this.context;
    const failed = key.parseUuidOnly(given, 0, given.length);
    if (failed !== undefined) return this.refuse(failed);
    try {
      if (this.queue.length === 0 && node.requests.isAlone)
        return this.#writeValue(viewRecord(key, node));
    } catch (error) {
      if (error !== cacheMiss) throw error;
    }
    const { slot } = key;
    const kept = Buffer.from(given);
    const read = { keys: [{ key: kept, slot }], withValues: true, isLocal: false };
    const render = ([record]: readonly ValueOutcome[]): void => this.#writeValue(must(record));
    if (!this.readsRecordsHere(slot) || missesCache(key, node))
      return this.forwardedReads.add(slot, read, render);
    this.readInTurn(slot, node.requests.barrier(slot), {
      read: () => this.#writeValue(viewRecord(recordKey(kept), node)),
      query: () => queryRecords(node, read).then((records) => () => render(records)),
    });
  }

  #writeValue({ value }: ValueOutcome): void {
    if (value === undefined) this.reply.line("Not found");
    else if (value.includes(lineFeed))
      this.writeError(errorOutcome("ERR", "the value holds a line break; read it over RESP"));
    else this.reply.bytes(value);
  }

  #write(line: Line, hasWaited: boolean): void {
    const { verb, idStart, idEnd, keyStart, keyEnd, restStart, restEnd } = this.#request;
    const { buffer } = line;
    const record = this.context.operation.atUuid(buffer, keyStart, keyEnd);
    const operation = verb === "SET" ? record.set(buffer, restStart, restEnd) : record.delete();
    const requestId = idEnd > idStart ? Buffer.from(buffer.subarray(idStart, idEnd)) : undefined;
    if (requestId !== undefined) checkRequestId(requestId);
    if (this.maybeRefuseWrite(requestId === undefined)) return;
    const { idRoom } = this.context.node.requests;
    if (this.order.blocksWrite(operation.slot) || !this.admits(operation.slot))
      this.holdWrite(this.#retry(line, hasWaited), operation.slot);
    else if (requestId !== undefined && idRoom.isFull(requestId) && !hasWaited)
      this.holdUntil(idRoom.wait(), this.#retry(line, true));
    else this.#submit(operation, requestId);
  }

  /** Copies the line and returns a function that processes it again. */
  #retry({ buffer, start, end }: Line, hasWaited: boolean): () => void {
    const copy = Buffer.from(buffer.subarray(start, end));
    return () => this.#take({ buffer: copy, start: 0, end: copy.length }, hasWaited);
  }

  #submit(operation: Operation, requestId: Buffer | undefined): void {
    const { queue } = this;
    this.order.write(operation.slot, queue.length);
    const route = this.context.node.routeOf(operation.slot);
    const { cluster, requests } = this.context.node;
    let { replicas } = cluster;
    const tag = queue.expect((outcome) => this.#render(outcome, replicas), unconfirmedWrite);
    // The reply reports the replica count, so wait briefly for replicas beyond the majority.
    const counting = {
      settle: (_tag: number, outcome: Outcome): void => {
        const count = cluster.holders(route.id).length;
        void cluster.replicated({ count, timeoutMs: replicasWaitMs }).then((held) => {
          replicas = Math.max(replicas, Math.min(count, held));
          queue.settle(tag, outcome);
          this.flush();
        });
      },
    };
    const isCounted =
      replicas >= cluster.replicationFactor || replicas >= cluster.holders(route.id).length;
    requests.submitOperation(operation, isCounted ? queue : counting, tag, requestId);
  }

  #render(outcome: Outcome, replicas: number): void {
    if (outcome.kind === "error") this.writeError(outcome);
    else if (!isWritten(outcome)) this.reply.line("Not found");
    else this.reply.line(`${statusWords[outcome.status]} (${replicas} replicas)`);
  }
}

/** The role that a verb requires. Unknown verbs require `read`. */
function neededBy(verb: string): NeededRole | "none" {
  if (verb === "AUTH" || verb === "QUIT") return "none";
  return verb === "SET" || verb === "DELETE" ? "write" : "read";
}

/** SET needs a value; GET, DELETE and AUTH need exactly one argument. */
function hasArguments(line: Buffer, request: LineRequest): boolean {
  if (request.verb === "SET") return request.hasRest;
  if (!["GET", "DELETE", "AUTH"].includes(request.verb)) return true;
  if (request.keyEnd === request.keyStart) return false;
  for (let at = request.restStart; at < request.restEnd; at++) if (line[at] !== blank) return false;
  return true;
}

/** Buffers replies in a latin1 string. */
class LineWriter {
  #text = "";

  get bufferedBytes(): number {
    return this.#text.length;
  }

  line(text: string): void {
    this.#text += `${byteText(text)}\n`;
  }

  /** Writes raw bytes as a line. They must not contain a line feed. */
  bytes(line: Buffer): void {
    this.#text += `${line.toString("latin1")}\n`;
  }

  flushTo(connection: Connection): void {
    if (this.#text === "") return;
    const text = this.#text;
    this.#text = "";
    connection.writeText(text);
  }
}
