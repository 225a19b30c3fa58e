/** `truba bench`: sends load to a running node over RESP and measures throughput and latency. */
import { errorText, systemErrorCode } from "../../base/errors.ts";
import { Fifo } from "../../base/fifo.ts";
import type { Network } from "../../base/network/network.ts";
import { randomBelow } from "../../base/random.ts";
import { SeededRandom } from "../../base/seeded-random.ts";
import { addressText } from "../../client/addresses.ts";
import { RespError, type RespReply } from "../../protocol/resp-reply.ts";
import { encodeRequest } from "../../protocol/resp-request-writer.ts";
import {
  type BenchOptions,
  type BenchTest,
  type BenchTexts,
  parseBenchOptions,
} from "./bench-options.ts";
import { CommandFailure } from "../command-failure.ts";
import { LatencyHistogram } from "./latency-histogram.ts";
import { jsonLine, numberColumns, ProgressLine, tableText } from "../output.ts";
import { networkOf, tokenOf } from "../connection-options.ts";
import type { ConnectionFlags } from "../connection-flags.ts";
import { RespSocket } from "../resp-connection.ts";

/** The network and token used to connect to the node. */
interface ConnectionSettings {
  readonly network: Network;
  readonly token: string | undefined;
}

/** The benchmark fails if the node sends no reply for this long. */
const silenceMaxMs = 30_000;
const connectBatchCount = 128;

interface BenchResult {
  readonly test: BenchTest;
  readonly requests: number;
  readonly seconds: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  readonly maxMs: number;
  /** GETs that found no record. */
  readonly misses: number;
  /** Error replies by code. */
  readonly errors: Readonly<Record<string, number>>;
}

/**
 * Sets exit code 1 if the node answered with errors. Throws CommandFailure for bad options, an
 * unreachable node or a lost connection.
 */
export async function runBench(texts: BenchTexts & ConnectionFlags): Promise<void> {
  const options = parseBenchOptions(texts);
  const reach: ConnectionSettings = { network: networkOf(texts), token: tokenOf(texts) };
  const results: BenchResult[] = [];
  for (const test of options.tests) results.push(await new Load(options, test, reach).run());
  if (results.some(({ errors }) => Object.keys(errors).length > 0)) process.exitCode = 1;
  if (!options.json) {
    process.stdout.write(resultsText(results));
    return;
  }
  const { connections, pipeline, valueBytes, keys } = options;
  const address = addressText(options.address);
  process.stdout.write(jsonLine({ address, connections, pipeline, valueBytes, keys, results }));
}

/** One test: each connection keeps up to `pipeline` requests in flight until all are answered. */
class Load {
  readonly #options: BenchOptions;
  readonly #reach: ConnectionSettings;
  readonly #test: BenchTest;
  readonly #histogram = new LatencyHistogram();
  readonly #requests: RequestMaker;
  readonly #errors = new Map<string, number>();
  readonly #connections: BenchConnection[] = [];
  #unsent: number;
  #answered = 0;
  #misses = 0;
  #lastReplyMs = performance.now();
  #finish: (reason?: string) => void = () => {};

  constructor(options: BenchOptions, test: BenchTest, reach: ConnectionSettings) {
    this.#options = options;
    this.#reach = reach;
    this.#test = test;
    this.#unsent = options.requests;
    this.#requests = new RequestMaker(options, test);
  }

  async run(): Promise<BenchResult> {
    const progress = new ProgressLine(this.#test, process.stderr);
    try {
      await this.#connect();
      const started = performance.now();
      this.#lastReplyMs = started;
      await this.#awaitReplies(progress);
      return this.#result((performance.now() - started) / 1_000);
    } finally {
      progress.finish();
      for (const lane of this.#connections) lane.close();
    }
  }

  async #connect(): Promise<void> {
    const { connections, address } = this.#options;
    const end = (reason: string): void => this.#finish(reason);
    try {
      while (this.#connections.length < connections) {
        const count = Math.min(connectBatchCount, connections - this.#connections.length);
        const lanes = Array.from({ length: count }, () => new BenchConnection(this, end));
        this.#connections.push(...lanes);
        await Promise.all(lanes.map((lane) => lane.connect(this.#reach, address)));
      }
    } catch (error) {
      const hint =
        systemErrorCode(error) === "EMFILE"
          ? `; ${connections} connections need a higher open file limit (ulimit -n)`
          : "";
      throw new CommandFailure(`${addressText(address)}: ${errorText(error)}${hint}`);
    }
  }

  #awaitReplies(progress: ProgressLine): Promise<void> {
    const { address, requests } = this.#options;
    return new Promise((resolve, reject) => {
      const watch = setInterval(() => {
        progress.update(this.#answered, requests);
        const silentMs = performance.now() - this.#lastReplyMs;
        if (silentMs > silenceMaxMs) this.#finish(`no reply for ${Math.round(silentMs / 1_000)} s`);
      }, 100);
      this.#finish = (reason) => {
        clearInterval(watch);
        if (reason === undefined) resolve();
        else reject(new CommandFailure(`${addressText(address)}: ${reason}`));
      };
      for (const lane of this.#connections) lane.fill(this.#options.pipeline);
    });
  }

  /**
   * Encodes the next `count` requests, or fewer near the end; `undefined` when all have been sent.
   */
  take(count: number): { readonly bytes: Buffer; readonly count: number } | undefined {
    const taken = Math.min(count, this.#unsent);
    if (taken === 0) return undefined;
    this.#unsent -= taken;
    return { bytes: this.#requests.make(taken), count: taken };
  }

  answered(reply: RespReply, ms: number): void {
    this.#histogram.record(ms);
    this.#answered++;
    if (reply === null) this.#misses++;
    else if (reply instanceof RespError)
      this.#errors.set(reply.code, (this.#errors.get(reply.code) ?? 0) + 1);
  }

  arrived(nowMs: number): void {
    this.#lastReplyMs = nowMs;
    if (this.#answered === this.#options.requests) this.#finish();
  }

  #result(seconds: number): BenchResult {
    const { requests } = this.#options;
    const histogram = this.#histogram;
    return {
      test: this.#test,
      requests,
      seconds: Number(seconds.toFixed(3)),
      perSecond: Math.round(requests / seconds),
      p50Ms: histogram.percentileMs(0.5),
      p99Ms: histogram.percentileMs(0.99),
      p999Ms: histogram.percentileMs(0.999),
      maxMs: histogram.maxMs,
      misses: this.#misses,
      errors: Object.fromEntries(this.#errors),
    };
  }
}

/** One connection. Replies come in order, so a queue of send times gives the latencies. */
class BenchConnection {
  readonly #load: Load;
  readonly #end: (reason: string) => void;
  readonly #sent = new Fifo<number>();
  #answered = 0;
  #connection: RespSocket | undefined;

  constructor(load: Load, end: (reason: string) => void) {
    this.#load = load;
    this.#end = end;
  }

  async connect(
    { network, token }: ConnectionSettings,
    address: BenchOptions["address"],
  ): Promise<void> {
    let nowMs = 0;
    let login: ((answer: RespReply | Error) => void) | undefined;
    this.#connection = await RespSocket.connect(network, address, {
      reply: (value) => {
        if (login !== undefined) {
          login(value);
          login = undefined;
          return;
        }
        nowMs = performance.now();
        this.#load.answered(value, nowMs - (this.#sent.shift() ?? nowMs));
        this.#answered++;
      },
      arrived: () => {
        const freeSlots = this.#answered;
        this.#answered = 0;
        this.fill(freeSlots);
        this.#load.arrived(nowMs);
      },
      closed: (reason) => {
        if (login === undefined) this.#end(reason);
        else login(new Error(reason));
      },
    });
    if (token === undefined) return;
    const answered = new Promise<RespReply | Error>((resolve) => (login = resolve));
    this.#connection.send(encodeRequest(["AUTH", token]));
    const answer = await answered;
    if (answer instanceof RespError) throw new Error(`${answer.code} ${answer.text}`);
    if (answer instanceof Error) throw answer;
  }

  fill(freeSlots: number): void {
    const next = this.#load.take(freeSlots);
    if (next === undefined) return;
    const nowMs = performance.now();
    for (let i = 0; i < next.count; i++) this.#sent.push(nowMs);
    this.#connection?.send(next.bytes);
  }

  close(): void {
    this.#connection?.close();
  }
}

const keyStart = "00000000-0000-4000-8000-";
const keyDigits = 12;

/** Fills keys into request templates. A fixed seed makes the keys and the mix repeatable. */
class RequestMaker {
  readonly #random = new SeededRandom(1);
  readonly #test: BenchTest;
  readonly #keys: number;
  readonly #set: Buffer;
  readonly #get: Buffer;
  readonly #setDigits: number;
  readonly #getDigits: number;

  constructor({ keys, valueBytes }: BenchOptions, test: BenchTest) {
    this.#test = test;
    this.#keys = keys;
    const key = keyStart + "0".repeat(keyDigits);
    this.#set = encodeRequest(["SET", key, Buffer.alloc(valueBytes, "x")]);
    this.#get = encodeRequest(["GET", key]);
    this.#setDigits = this.#set.indexOf(keyStart) + keyStart.length;
    this.#getDigits = this.#get.indexOf(keyStart) + keyStart.length;
  }

  make(count: number): Buffer {
    const pieces: Buffer[] = [];
    for (let i = 0; i < count; i++) {
      const writes =
        this.#test === "set" || (this.#test === "mixed" && randomBelow(this.#random, 2) === 0);
      const request = Buffer.from(writes ? this.#set : this.#get);
      const digits = writes ? this.#setDigits : this.#getDigits;
      const key = randomBelow(this.#random, this.#keys).toString().padStart(keyDigits, "0");
      request.write(key, digits, "latin1");
      pieces.push(request);
    }
    return pieces.length === 1 && pieces[0] !== undefined ? pieces[0] : Buffer.concat(pieces);
  }
}

function resultsText(results: readonly BenchResult[]): string {
  const numbers = ["requests", "seconds", "per second", "p50 ms", "p99 ms", "p99.9 ms", "max ms"];
  const rows = results.map((result) => [
    result.test,
    result.requests,
    result.seconds,
    result.perSecond,
    result.p50Ms,
    result.p99Ms,
    result.p999Ms,
    result.maxMs,
    remarks(result),
  ]);
  return tableText(["test", ...numberColumns(...numbers), ""], rows);
}

function remarks({ misses, errors }: BenchResult): string {
  const parts = Object.entries(errors).map(([code, count]) => `${count} × ${code}`);
  if (misses > 0) parts.push(`${misses} not found`);
  return parts.join(", ");
}
