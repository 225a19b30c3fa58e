/**
 * SQL transactions that push, an operator who creates their queues and locks rows, and the check
 * that each committed row becomes exactly one task, in order. Nobody consumes the tasks, so the
 * final state shows them all, whatever a failover has lost.
 */
import { must } from "../../src/base/assert.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { type Random, chance, randomBelow, randomHex } from "../../src/base/random.ts";
import type { InboxPush } from "../../src/log/database/inbox.ts";
import { detached } from "../../src/machines/owner.ts";
import type { Node } from "../../src/node/node.ts";
import { minLevel } from "../../src/base/feature-level.ts";
import { inboxPushOf } from "../../src/node/database/inbox-row.ts";
import type { AnyRequest } from "../../src/protocol/verbs/requests.ts";
import { drawInterval } from "../cluster/swarm.ts";
import { Violation } from "../cluster/violation.ts";
import { pick } from "../draws.ts";
import type { TableRow } from "./simulated-inbox.ts";
import type { DatabaseCluster } from "./database-cluster.ts";
import { inboxKind } from "./database-swarm.ts";

const open = ["inbox.a", "inbox.b", "inbox.c"];
/** Created in the middle of the run. */
const late = "inbox.late";
/** Its size limit grows, and is removed when the faults end. */
const bounded = "inbox.bounded";
const full = "inbox.full";
const fullSize = 3;
const queues = [...open, late, bounded, full];
const sessionPrefix = "session ";
const sessionTarget = sessionPrefix + inboxKind.name;
/** Targets whose rows are never accepted, with the expected error code. */
const hopeless: Readonly<Record<string, string>> = {
  "inbox.missing": "NOQUEUE",
  [sessionPrefix + late]: "NOKIND",
  "inbox.malformed": "BADVALUE",
};
const targets = [...queues, sessionTarget, ...Object.keys(hopeless)];
/** One page of a peek must show all tasks of a queue, and a row has up to two. */
const rowsMaxCount = limits.listMaxCount / 2;

export class InboxWorkload {
  /** `pushes`: rows that became tasks or sessions. */
  readonly counts = { pushes: 0 };
  readonly #cluster: DatabaseCluster;
  readonly #random: Random;
  readonly #targets: readonly string[];
  /** The payloads of each row, by its id. No two are equal. */
  readonly #payloads = new Map<string, readonly string[]>();
  /** For each row's id, how many commits preceded its insertion, and which commit was its own. */
  readonly #turns = new Map<string, { inserted: number; committed: number }>();
  #commitsCount = 0;
  /** Transactions that have not ended. */
  #openCount = 0;
  #phase: "pushing" | "draining" | "cleaning" | "stopped" = "pushing";

  constructor(cluster: DatabaseCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
    this.#targets = [pick(random, queues), ...targets.filter(() => chance(random, 0.6))];
  }

  start(): void {
    const random = this.#random;
    const shape = { longMs: pick(random, [0, 50, 4_000]), jumps: pick(random, [0, 0, 0.2]) };
    const pushing = (meanMs: number, task: () => void): void =>
      this.#repeat(meanMs, () => this.#phase === "pushing" && task());
    pushing(pick(random, [10, 100, 100, 1_000]), () => this.#transact(shape));
    if (chance(random, 0.4)) pushing(500, () => this.#lockRow());
    if (chance(random, 0.3)) pushing(2_000, () => this.#deleteHopeless());
    this.#repeat(300, () => this.#administer());
  }

  /** Stops starting transactions, and makes space for all rows that can be accepted. */
  drain(): void {
    this.#phase = "draining";
  }

  /**
   * Whether every remaining row is rejected for a valid reason, as judged by the first node's
   * state.
   */
  get isDrained(): boolean {
    const { rows } = this.#cluster.database.inbox.content;
    const node = this.#cluster.nodeOn(0);
    if (this.#openCount > 0 || !isLoaded(node)) return false;
    // The last attempt of a row may be older than the queue.
    const isValidRejection = ({ target, error = "" }: TableRow): boolean =>
      target === full
        ? /^(QUEUEFULL|NOQUEUE) /.test(error) &&
          machineOf(node, full)?.read("queue.count", { queue: full }).waiting === fullSize
        : error.startsWith(`${hopeless[target]} `);
    return rows.every(isValidRejection);
  }

  /** `node` has applied all that the log held when the inbox was drained. Throws Violation. */
  check(node: Node): void {
    const { rows, committed } = this.#cluster.database.inbox.content;
    const refused = new Set(rows.map(({ id }) => id));
    const accepted = committed.filter(({ id }) => !refused.has(id));
    const found = new Map<string, number>();
    const count = (target: string, payload: Uint8Array): void => {
      const key = `${Buffer.from(payload).toString()} in ${target}`;
      found.set(key, (found.get(key) ?? 0) + 1);
    };
    for (const queue of queues)
      for (const { payload } of tasksOf(node, queue)) count(queue, must(payload));
    for (const { records } of sessionsOf(node)) count(sessionTarget, must(records()[0]));
    for (const { id, number, target } of accepted)
      for (const payload of must(this.#payloads.get(id))) {
        const key = `${payload} in ${target}`;
        const times = found.get(key) ?? 0;
        if (times !== 1)
          throw new Violation(-1, `Inbox: row ${number} is gone, and ${key} exists ${times} times`);
        found.delete(key);
      }
    for (const key of found.keys())
      throw new Violation(-1, `Inbox: ${key} exists, but its row is refused or not committed`);
    for (const queue of queues) this.#checkOrder(node, queue, accepted);
    this.counts.pushes = accepted.length;
  }

  /** Deletes the rejected rows, and the sessions, which other checkers would report as orphans. */
  clean(): void {
    this.#phase = "cleaning";
    this.#cluster.database.inbox.delete(() => true);
  }

  get isClean(): boolean {
    return this.#cluster.machines.every(
      ({ node }) =>
        isLoaded(node) &&
        node.partitions.every(({ stack }) => stack.inbox.positions().length === 0) &&
        sessionsOf(node).length === 0,
    );
  }

  stop(): void {
    this.#phase = "stopped";
  }

  /** A row follows the earlier rows of its transaction, and all that had committed before it. */
  #checkOrder(node: Node, queue: string, accepted: readonly TableRow[]): void {
    const { displaced } = this.#cluster.database.inbox;
    const texts = tasksOf(node, queue).map(({ payload }) => Buffer.from(must(payload)).toString());
    const rows = accepted
      .filter(({ id, target }) => target === queue && !displaced.has(id))
      .map(({ id, number }) => {
        const place = texts.indexOf(must(this.#payloads.get(id)?.[0]));
        return { number, place, ...must(this.#turns.get(id)) };
      });
    for (const [index, row] of rows.entries())
      for (const { number, place, committed } of rows.slice(0, index))
        if (place > row.place && (committed === row.committed || committed <= row.inserted))
          throw new Violation(-1, `Inbox: row ${row.number} overtook row ${number} in ${queue}`);
  }

  #transact({ longMs, jumps }: { longMs: number; jumps: number }): void {
    const { database, time, weather, trace } = this.#cluster;
    const random = this.#random;
    const count = pick(random, [1, 1, 1, 2, 6]);
    if (this.#payloads.size + count > rowsMaxCount) return;
    if (chance(random, jumps)) database.inbox.skipNumbers(2 * limits.inboxLookBackCount);
    const pushes = Array.from({ length: count }, () => this.#push());
    const transaction = database.inbox.begin();
    // The others are inserted just before the commit.
    const earlyCount = 1 + randomBelow(random, count);
    transaction.insert(pushes.slice(0, earlyCount));
    const begun = this.#commitsCount;
    const { server } = database;
    const text = `${count} rows, ${earlyCount} of them up to number ${database.inbox.content.lastNumber}`;
    this.#openCount++;
    time.after(randomBelow(random, 1 + (chance(random, 0.3) ? longMs : 2)), () => {
      this.#openCount--;
      if (server !== database.server || chance(random, 0.1)) return transaction.rollBack();
      trace.say("client", -1, `a transaction commits ${text}`);
      transaction.insert(pushes.slice(earlyCount));
      const committed = ++this.#commitsCount;
      for (const [index, { id }] of pushes.entries())
        this.#turns.set(id, { inserted: index < earlyCount ? begun : committed - 1, committed });
      transaction.commit();
      // A commit is visible before its wait for the standby ends, if that wait is cancelled.
      if (weather.isSynchronous && chance(random, 0.8)) database.replicate();
    });
  }

  #push(): InboxPush {
    const random = this.#random;
    const id = randomHex(random, 16);
    const target = pick(random, this.#targets);
    const isSession = target.startsWith(sessionPrefix);
    const isMany = !isSession && target !== full && chance(random, 0.2);
    const texts = (isMany ? ["a", "b"] : [""]).map((part) => `#${this.#payloads.size}${part}`);
    this.#payloads.set(id, texts);
    const payloads = texts.map((text) => Buffer.from(text));
    const payload = must(payloads[0]);
    let asked: AnyRequest = { verb: "queue.push", request: { queue: target, payload } };
    if (isMany) asked = { verb: "queue.pushmany", request: { queue: target, payloads } };
    if (isSession)
      asked = {
        verb: "session.new",
        request: { kind: target.slice(sessionPrefix.length), data: payload, afterMs: 0 },
      };
    const push = inboxPushOf(asked, id, { partitionsCount: 1, level: minLevel });
    return hopeless[target] === "BADVALUE" ? { ...push, options: '{"priority":"high"}' } : push;
  }

  #lockRow(): void {
    const { database, time } = this.#cluster;
    const { content, locked } = database.inbox;
    if (content.rows.length === 0) return;
    const { number } = pick(this.#random, content.rows.slice(-8));
    locked.add(number);
    time.after(randomBelow(this.#random, 2_000), () => locked.delete(number));
  }

  #deleteHopeless(): void {
    this.#cluster.database.inbox.delete(({ target }) => target in hopeless);
  }

  /** Reapplies any missing setup at a random node, since a failover may undo it. */
  #administer(): void {
    const { machines, time, swarm } = this.#cluster;
    const { node, number } = pick(this.#random, machines);
    if (!isLoaded(node)) return;
    const isPushing = this.#phase === "pushing";
    const nowMs = time.monotonicMs();
    const requests: AnyRequest[] = [];
    for (const queue of queues) {
      if (queue === late && isPushing && nowMs < swarm.safetyMs / 2) continue;
      const rising = isPushing ? 1 + 3 * Math.floor(nowMs / 2_000) : null;
      const request = { queue, maxSize: { [full]: fullSize, [bounded]: rising }[queue] ?? null };
      const stats = machineOf(node, queue)?.read("queue.stats", { queue });
      if (stats === undefined) requests.push({ verb: "queue.create", request });
      else if ((stats.maxSize ?? null) !== request.maxSize)
        requests.push({ verb: "queue.alter", request });
    }
    if (this.#phase === "cleaning")
      for (const { session } of sessionsOf(node))
        requests.push({ verb: "session.remove", request: { session } });
    this.#cluster.arrive(number, () => {
      for (const { verb, request } of requests)
        node.requests.call(verb, request, { owner: detached }).catch((error: unknown) => {
          if (!(error instanceof TrubaError)) throw error;
        });
    });
  }

  #repeat(meanMs: number, task: () => void): void {
    this.#cluster.time.after(drawInterval(this.#random, meanMs), () => {
      if (this.#phase === "stopped") return;
      task();
      this.#repeat(meanMs, task);
    });
  }
}

function isLoaded(node: Node | undefined): node is Node {
  return node?.partitions.every(({ hasState }) => hasState) === true;
}

function machineOf({ partitions }: Node, queue: string) {
  return partitions.find(({ stack }) => stack.queues.has(queue))?.stack.queues;
}

function tasksOf(node: Node, queue: string) {
  const request = { queue, count: limits.listMaxCount };
  return machineOf(node, queue)?.read("queue.peek", request).tasks ?? [];
}

function sessionsOf({ partitions }: Node) {
  const request = { kind: inboxKind.name, count: limits.listMaxCount };
  return partitions
    .filter(({ stack }) => stack.sessions.totalsOf(inboxKind.name).stored > 0)
    .flatMap(({ stack: { sessions } }) =>
      sessions.read("session.list", request).sessions.map(({ session }) => ({
        session,
        records: () => sessions.read("session.get", { session }).records,
      })),
    );
}
