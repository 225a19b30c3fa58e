/** `truba bench`: sends load to a running node over RESP and measures throughput and latency. */
import { must } from "../../base/assert.ts";
import { Fifo } from "../../base/fifo.ts";
import { randomBelow } from "../../base/random.ts";
import { SeededRandom } from "../../base/seeded-random.ts";
import { addressText } from "../../base/network/addresses.ts";
import type { FailoverOptions } from "../../client/resp/failover.ts";
import type { LinkOwner, ReplySink, RespLink } from "../../client/resp/resp-link.ts";
import { RespError, type RespReply } from "../../protocol/resp/resp-reply.ts";
import { encodeRequest } from "../../protocol/resp/resp-request-writer.ts";
import {
  type BenchOptions,
  type BenchTest,
  type BenchTexts,
  parseBenchOptions,
} from "./bench-options.ts";
import { CommandFailure } from "../command-failure.ts";
import { LatencyHistogram } from "./latency-histogram.ts";
import { jsonLine, numberColumns, ProgressLine, tableText } from "../output.ts";
import { clientOptionsOf, connectionFailure } from "../connection-options.ts";
import type { ConnectionFlags } from "../connection-flags.ts";
import { openLink } from "../node-link.ts";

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
  const client = clientOptionsOf(texts);
  const results: BenchResult[] = [];
  for (const test of options.tests) results.push(await new Load(options, test, client).run());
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
  readonly #client: FailoverOptions;
  readonly #test: BenchTest;
  readonly #histogram = new LatencyHistogram();
  readonly #requests: RequestMaker;
  readonly #errors = new Map<string, number>();
  readonly #links: RespLink[] = [];
  #unsent: number;
  #answered = 0;
  #misses = 0;
  #lastReplyMs = performance.now();
  #finish: (reason?: string) => void = () => {};

  constructor(options: BenchOptions, test: BenchTest, client: FailoverOptions) {
    this.#options = options;
    this.#client = client;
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
      for (const link of this.#links) link.destroy();
    }
  }

  async #connect(): Promise<void> {
    const { connections, address } = this.#options;
    const owner: LinkOwner = {
      // Otherwise the node would idle until the replies of all connections have been read.
      answered: (link) => link.flush(),
      lost: (reason) => this.#finish(reason),
    };
    const open = () => openLink(this.#client, { owner }, silenceMaxMs);
    try {
      while (this.#links.length < connections) {
        const length = Math.min(connectBatchCount, connections - this.#links.length);
        this.#links.push(...(await Promise.all(Array.from({ length }, open))));
      }
    } catch (error) {
      throw connectionFailure(error, addressText(address));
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
      for (const link of this.#links) this.#keepBusy(link);
    });
  }

  /** Fills the pipeline of a connection, and sends another request for each reply. */
  #keepBusy(link: RespLink): void {
    // Replies come in order, so a queue of send times gives the latencies.
    const sentMs = new Fifo<number>();
    const send = (nowMs: number): void => {
      if (this.#unsent === 0) return;
      this.#unsent--;
      sentMs.push(nowMs);
      link.out.fixed(this.#requests.next());
      link.expect(sink);
    };
    const sink: ReplySink = {
      reply: (value) => {
        this.#lastReplyMs = performance.now();
        this.#count(value, this.#lastReplyMs - must(sentMs.shift()));
        send(this.#lastReplyMs);
      },
    };
    for (let i = 0; i < this.#options.pipeline; i++) send(performance.now());
  }

  #count(reply: RespReply, ms: number): void {
    this.#histogram.record(ms);
    this.#answered++;
    if (reply === null) this.#misses++;
    else if (reply instanceof RespError)
      this.#errors.set(reply.code, (this.#errors.get(reply.code) ?? 0) + 1);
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

  /** The next request. Its bytes are valid until the next call. */
  next(): Buffer {
    const writes =
      this.#test === "set" || (this.#test === "mixed" && randomBelow(this.#random, 2) === 0);
    const request = writes ? this.#set : this.#get;
    const key = randomBelow(this.#random, this.#keys).toString().padStart(keyDigits, "0");
    request.write(key, writes ? this.#setDigits : this.#getDigits, "latin1");
    return request;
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
