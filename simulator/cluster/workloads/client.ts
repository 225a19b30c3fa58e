/**
 * Sends a client's request through the cluster. After a rejection or timeout it tries another host,
 * until it gets an answer or gives up. A write is resent only if it was certainly not applied or
 * has a request id.
 */
import { must, unreachable } from "../../../src/base/assert.ts";
import type { Clock } from "../../../src/base/time/clock.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import { chance, randomBelow } from "../../../src/base/random.ts";
import type { Random } from "../../../src/base/random.ts";
import { type Outcome, errorOutcome } from "../../../src/machines/outcome.ts";
import type { Node } from "../../../src/node/node.ts";
import type { Partition } from "../../../src/partition/partition.ts";
import { pick } from "../../draws.ts";
import { SimulationError } from "../../node-state.ts";
import type { ClusterPort } from "../cluster-port.ts";
import type { Fate } from "../checkers/history.ts";
import type { HostLives } from "../host-lives.ts";
import { requireAll } from "../checkers/read-watch.ts";
import { resultOf } from "./request.ts";
import type {
  AttemptResult,
  Connection,
  LookRequest,
  NodeRequest,
  PartitionRequest,
  Request,
} from "./request.ts";

/** The longest delay before an answered request is sent again. */
export const repeatMaxMs = 3_000;

const noReplica = errorOutcome("NOTLEADER", "the node has no replica of the partition");

/** How clients reach hosts and how patient they are. */
export interface ClientShape {
  /** The maximum one-way latency. */
  readonly latencyMaxMs: number;
  /** The fraction of requests and of responses that are lost. */
  readonly loss: number;
  /** How long to wait before trying another host. */
  readonly timeoutMs: number;
  /** How long to keep retrying before giving up. */
  readonly patienceMs: number;
  /** The probability that a client first tries the host that answered last. */
  readonly loyalty: number;
  /** The fraction of answered requests that are sent again. */
  readonly repeats: number;
}

/** Shared by all clients of a run. */
export interface Surroundings {
  readonly clock: Clock;
  readonly cluster: ClusterPort;
  readonly shape: ClientShape;
  readonly lives: HostLives;
  /** The next moment of the run. */
  readonly tick: () => number;
}

interface Attempt {
  readonly host: number;
  /** The host incarnation that received the attempt. */
  life: number;
  /** Whether this repeats a request that was already answered. */
  readonly again: boolean;
  result: AttemptResult | undefined;
  /** Cancels a request that is blocked at the host. */
  giveUp: (() => void) | undefined;
}

export class Client {
  readonly #surroundings: Surroundings;
  readonly #random: Random;
  /** By partition: the host that answered last. */
  readonly #lastHosts = new Map<number, number>();
  /** Per host, the connection to one of its incarnations. */
  readonly #connections = new Map<number, Connection>();
  readonly #leftAt: number[] = [];
  /** Attempts that may still be blocked at a host. */
  readonly #open = new Set<Attempt>();

  constructor(surroundings: Surroundings, random: Random) {
    this.#surroundings = surroundings;
    this.#random = random;
  }

  /** Sends the request; `done` is called once the client stops waiting for it. */
  perform(
    request: Request,
    done: () => void,
    patienceMs = this.#surroundings.shape.patienceMs,
  ): void {
    const exchange = new Exchange({
      surroundings: this.#surroundings,
      random: this.#random,
      request,
      patienceMs,
      firstHost: this.#firstHost(request.partition),
      answeredBy: (host) => this.#lastHosts.set(request.partition, host),
      connection: (host, node) => this.#connection(host, node),
      open: this.#open,
      done,
    });
    exchange.send(false);
  }

  /** Closes the client's connections. The next request opens new ones. */
  leave(): void {
    const { cluster, lives, tick } = this.#surroundings;
    this.#leftAt.push(tick());
    for (const { host, life, giveUp } of this.#open)
      if (lives.of(host) === life) cluster.arrive(host, () => giveUp?.());
    this.#open.clear();
    for (const [host, { life, owner }] of this.#connections)
      if (lives.of(host) === life)
        cluster.arrive(host, () => cluster.nodeOn(host)?.requests.closeOwner(owner));
    this.#connections.clear();
  }

  /** The first disconnect at or after `moment`; Infinity if there was none. */
  leftAfter(moment: number): number {
    return this.#leftAt.find((at) => at >= moment) ?? Infinity;
  }

  #connection(host: number, node: Node): Connection {
    const life = this.#surroundings.lives.of(host);
    const known = this.#connections.get(host);
    if (known?.life === life) return known;
    const connection = { life, owner: node.requests.openOwner() };
    this.#connections.set(host, connection);
    return connection;
  }

  #firstHost(partition: number): number {
    const { cluster, shape } = this.#surroundings;
    const favourite = this.#lastHosts.get(partition);
    if (favourite !== undefined && chance(this.#random, shape.loyalty)) return favourite;
    return pick(this.#random, cluster.hosts);
  }
}

interface ExchangeParts {
  readonly surroundings: Surroundings;
  readonly random: Random;
  readonly request: Request;
  readonly patienceMs: number;
  readonly firstHost: number;
  readonly answeredBy: (host: number) => void;
  readonly connection: (host: number, node: Node) => Connection;
  readonly open: Set<Attempt>;
  readonly done: () => void;
}

class Exchange {
  readonly #parts: ExchangeParts;
  readonly #attempts: Attempt[] = [];
  readonly #startedMs: number;
  #ended = false;

  constructor(parts: ExchangeParts) {
    this.#parts = parts;
    this.#startedMs = parts.surroundings.clock.monotonicMs();
  }

  /** `again` marks a repeat of a request that was already answered. */
  send(again: boolean): void {
    const { surroundings, request } = this.#parts;
    const { clock, cluster, shape, tick } = surroundings;
    const attempt: Attempt = {
      host: this.#nextHost(),
      life: 0,
      again,
      result: undefined,
      giveUp: undefined,
    };
    this.#attempts.push(attempt);
    request.sent(tick());
    if (!again) clock.after(shape.timeoutMs, () => this.#giveUpOn(attempt));
    if (this.#isLost()) return;
    clock.after(this.#latency(), () => cluster.arrive(attempt.host, () => this.#deliver(attempt)));
  }

  #nextHost(): number {
    const { surroundings, random, firstHost } = this.#parts;
    const { hosts } = surroundings.cluster;
    const last = this.#attempts.at(-1);
    if (last === undefined) return firstHost;
    // Mostly round-robin, so that the leader is found.
    if (chance(random, 0.2)) return pick(random, hosts);
    return must(hosts[(hosts.indexOf(last.host) + 1) % hosts.length]);
  }

  #deliver(attempt: Attempt): void {
    const { surroundings, request } = this.#parts;
    const { cluster, lives } = surroundings;
    attempt.life = lives.of(attempt.host);
    const node = cluster.nodeOn(attempt.host);
    if (node === undefined) {
      this.#respond(attempt, errorOutcome("STOPPED", "nobody listens there"));
      return;
    }
    if (request.way === "submit" || (cluster.forwards === true && "submit" in request)) {
      this.#submit(attempt, node, request);
      return;
    }
    const partition = must(node.partitions[request.partition]);
    if (!partition.hasState) {
      this.#respond(attempt, noReplica);
      return;
    }
    switch (request.way) {
      case "log":
        this.#propose(attempt, partition, request);
        break;
      case "barrier":
        this.#readBehindBarrier(attempt, partition, request);
        break;
      case "local":
        this.#readLocally(attempt, node, request);
        break;
      default:
        unreachable(request);
    }
  }

  /** The answer counts from the moment at which the state was read, if its values are on disk. */
  #readLocally(attempt: Attempt, node: Node, request: PartitionRequest | LookRequest): void {
    const { surroundings } = this.#parts;
    const replica = node.raftGroups[request.partition]?.replica;
    const moment = surroundings.tick();
    read(must(node.partitions[request.partition]), request, (outcome) => {
      if (surroundings.lives.of(attempt.host) === attempt.life)
        this.#settle(attempt, outcome, { replica, moment });
    });
  }

  #submit(attempt: Attempt, node: Node, request: NodeRequest | PartitionRequest): void {
    const { connection, open } = this.#parts;
    const sink = { settle: (_tag: number, outcome: Outcome) => this.#respond(attempt, outcome) };
    open.add(attempt);
    try {
      attempt.giveUp = request.submit(node, connection(attempt.host, node), sink);
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      this.#respond(attempt, errorOutcome(error.code, error.message));
    }
  }

  #propose(attempt: Attempt, partition: Partition, request: PartitionRequest): void {
    const refusal = partition.admission.admit();
    if (refusal !== undefined) {
      this.#respond(attempt, refusal);
      return;
    }
    request.encode(partition.open());
    partition.enqueue({ settle: (_tag, outcome) => this.#respond(attempt, outcome) }, 0);
  }

  #readBehindBarrier(
    attempt: Attempt,
    partition: Partition,
    request: LookRequest | PartitionRequest,
  ): void {
    const { surroundings } = this.#parts;
    const { oracle } = surroundings.cluster;
    const committed = oracle?.committed(request.partition) ?? 0;
    partition.barrier().then(
      () => {
        // The state of a dead process must not be read.
        const node = surroundings.cluster.nodeOn(attempt.host);
        if (surroundings.lives.of(attempt.host) !== attempt.life || node === undefined) return;
        // The partition object may have been replaced in the meantime.
        const now = must(node.partitions[request.partition]);
        if (!now.hasState) {
          this.#respond(attempt, noReplica);
          return;
        }
        if (oracle !== undefined) requireAll(oracle, attempt.host, now, committed);
        read(now, request, (outcome) => this.#respond(attempt, outcome));
      },
      (error: unknown) => {
        if (!(error instanceof TrubaError)) throw error;
        this.#respond(attempt, errorOutcome(error.code, error.message));
      },
    );
  }

  /** A host's answer goes to the client, unless the host is dead or the network loses it. */
  #respond(attempt: Attempt, outcome: Outcome): void {
    const { clock, lives } = this.#parts.surroundings;
    this.#parts.open.delete(attempt);
    if (lives.of(attempt.host) !== attempt.life || this.#isLost()) return;
    clock.after(this.#latency(), () => this.#settle(attempt, outcome));
  }

  #settle(
    attempt: Attempt,
    outcome: Outcome,
    local?: { replica: number | undefined; moment: number },
  ): void {
    const { request, surroundings, answeredBy } = this.#parts;
    if (attempt.result !== undefined)
      throw new SimulationError(
        `P3: one request was answered twice, the second time ${outcome.kind}`,
      );
    attempt.result = resultOf(outcome, request);
    if (attempt.result === "answered") {
      const { replica = 0, moment = surroundings.tick() } = local ?? {};
      // Each forwarded read may go to another replica.
      const place = surroundings.cluster.forwards ? `${moment}` : `${attempt.life}/${replica}`;
      request.answered(outcome, moment, place);
      answeredBy(attempt.host);
    }
    if (attempt.again) return;
    if (this.#ended) request.ended(this.#fate);
    else if (attempt.result === "answered") this.#end();
    else if (attempt !== this.#attempts.at(-1)) return;
    else if (attempt.result === "refused") this.#tryLater();
    else if (attempt.result === "unknown") this.#tryAgain();
    else this.#end();
  }

  #giveUpOn(attempt: Attempt): void {
    if (this.#ended || attempt.result !== undefined || attempt !== this.#attempts.at(-1)) return;
    const { cluster, lives } = this.#parts.surroundings;
    if (!this.#isLost())
      cluster.arrive(attempt.host, () => {
        if (lives.of(attempt.host) === attempt.life) attempt.giveUp?.();
      });
    this.#tryAgain();
  }

  /** Retries after an unknown outcome, if the request is safe to repeat. */
  #tryAgain(): void {
    if (this.#parts.request.repeatable) this.#tryLater();
    else this.#end();
  }

  #tryLater(): void {
    const { surroundings, patienceMs, random } = this.#parts;
    const { clock } = surroundings;
    if (clock.monotonicMs() - this.#startedMs > patienceMs) {
      this.#end();
      return;
    }
    const backOffMs = Math.min(400, 5 * 2 ** Math.min(this.#attempts.length, 8));
    clock.after(1 + randomBelow(random, backOffMs), () => {
      if (!this.#ended) this.send(false);
    });
  }

  #end(): void {
    const { request, surroundings, random, done } = this.#parts;
    this.#ended = true;
    request.ended(this.#fate);
    if (
      this.#fate === "answered" &&
      request.repeatable &&
      chance(random, surroundings.shape.repeats)
    )
      surroundings.clock.after(1 + randomBelow(random, repeatMaxMs), () => this.send(true));
    done();
  }

  get #fate(): Fate {
    if (this.#attempts.some(({ result }) => result === "answered")) return "answered";
    const done = this.#attempts.every(({ result }) => result?.startsWith("refused") === true);
    return done ? "refused" : "unknown";
  }

  #isLost(): boolean {
    return chance(this.#parts.random, this.#parts.surroundings.shape.loss);
  }

  #latency(): number {
    const { shape } = this.#parts.surroundings;
    return (shape.latencyMaxMs * randomBelow(this.#parts.random, 1_001)) / 1_000;
  }
}

function read(
  partition: Partition,
  request: Pick<LookRequest, "read">,
  done: (outcome: Outcome) => void,
): void {
  const { answer, reads } = partition.answers.collect(() => request.read(partition));
  if (reads === undefined) return done(answer);
  reads.start("query", (error) =>
    done(error instanceof TrubaError ? errorOutcome(error.code, error.message) : answer),
  );
}
