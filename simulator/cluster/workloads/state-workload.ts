/**
 * The combined load on queues and sessions, since atomic groups span both. Remaining work is
 * drained, and the final state is read from every replica.
 */
import { must } from "../../../src/base/assert.ts";
import type { Clock } from "../../../src/base/time/clock.ts";
import { limits } from "../../../src/base/limits.ts";
import { chance, randomBelow } from "../../../src/base/random.ts";
import type { Random } from "../../../src/base/random.ts";
import type { KindSettings } from "../../../src/machines/sessions/kinds.ts";
import type { Partition } from "../../../src/partition/partition.ts";
import type { TaskState } from "../../../src/protocol/results/queue-results.ts";
import { share } from "../../draws.ts";
import { SimulationError } from "../../node-state.ts";
import type { FeatureUse } from "./feature-use.ts";
import type { Request } from "./request.ts";
import { LogTimes } from "../checkers/log-times.ts";
import type { CheckReport, EndState, MachineWorkload } from "./machine-workload.ts";
import type { FinalTask } from "../checkers/queue-facts.ts";
import type { QueueShape } from "./queue-shape.ts";
import { QueueWorkload } from "./queue-workload.ts";
import type { FinalSession } from "../checkers/session-facts.ts";
import type { SessionShape } from "./session-shape.ts";
import { SessionWorkload } from "./session-workload.ts";
import { StateBook } from "./state-book.ts";
import { checkStates } from "../checkers/state-checks.ts";
import type { FinalState } from "../checkers/state-checks.ts";
import { Drain } from "./state-drain.ts";
import { StateLook, sessionsLeft } from "./state-look.ts";
import type { StateListener } from "./state-request.ts";

export interface StateWorkloadParts {
  readonly random: Random;
  readonly clock: Clock;
  readonly partitions: number;
  /** Identical on all nodes. */
  readonly kinds: readonly KindSettings[];
  readonly listener: StateListener;
  /** Override the drawn values. */
  readonly queues?: Partial<QueueShape> | undefined;
  readonly sessions?: Partial<SessionShape> | undefined;
  /** The fraction of requests that are for sessions. */
  readonly sessionShare?: number | undefined;
  readonly features?: FeatureUse | undefined;
}

export class StateWorkload implements MachineWorkload {
  readonly queues: QueueWorkload;
  readonly sessions: SessionWorkload;
  readonly #book: StateBook;
  readonly #clock: Clock;
  readonly #sessionShare: number;
  readonly #features: FeatureUse | undefined;
  /** The fraction of requests that are barrier reads. */
  readonly #barrierReadShare: number;

  constructor(parts: StateWorkloadParts) {
    const { random, clock, partitions, kinds, listener } = parts;
    this.#clock = clock;
    this.#features = parts.features;
    this.#book = new StateBook(clock, partitions, listener);
    this.sessions = new SessionWorkload({ random, book: this.#book, kinds, shape: parts.sessions });
    this.queues = new QueueWorkload({
      random,
      book: this.#book,
      sessionOf: (client, partition) => this.sessions.sessionOf(client, partition),
      shape: parts.queues,
    });
    const drawn = must([0, 0.3, 0.5, 0.5, 1][random.u32() % 5]);
    this.#barrierReadShare = chance(random, 0.2) ? 0.9 : share(random, 0.5);
    this.#sessionShare = kinds.length === 0 ? 0 : (parts.sessionShare ?? drawn);
  }

  next(client: number, random: Random): ReturnType<MachineWorkload["next"]> {
    if (chance(random, this.#barrierReadShare)) return [this.#look(random)];
    const feature = chance(random, this.#sessionShare) ? "sessions" : "queues";
    return this.#features?.isOn(feature) === false ? [] : this[feature].next(client, random);
  }

  #look(random: Random): StateLook {
    const partition = randomBelow(random, this.#book.tags.length);
    return new StateLook(partition, (copy) => sessionsLeft(copy) + copy.stack.queues.totals.queues);
  }

  left(client: number, random: Random): void {
    this.queues.left(client, random);
    this.sessions.left(client, random);
  }

  last(): readonly Request[] {
    return [];
  }

  drain(perform: (request: Request, done: () => void) => void, done: () => void): void {
    if (this.#book.calls.length === 0) {
      done();
      return;
    }
    new Drain(
      {
        book: this.#book,
        clock: this.#clock,
        queues: [...this.queues.queues.values()],
        sessions: this.sessions,
        perform,
      },
      done,
    ).start();
  }

  check(end: EndState): CheckReport {
    const { calls } = this.#book;
    if (calls.length > 0) {
      checkStates({
        calls,
        queues: this.queues.queues,
        kinds: this.sessions.kinds,
        times: end.times ?? new LogTimes(),
        final: this.#final(end),
        partitionOf: (session) => this.#book.partitionOf(session),
        ownerStopped: (call) => end.ownerStopped(call),
        ownerEnded: (call) =>
          Math.min(
            ...call.lives.map((life) => end.lifeEnded(life)),
            end.leftAfter(call.client, call.invoked),
          ),
      });
      this.#requireNothingLeft(end);
    }
    const count = (fate: string): number => calls.filter((call) => call.fate === fate).length;
    return {
      calls: calls.length,
      answered: count("answered"),
      refused: count("refused"),
      unknown: count("unknown") + count("open"),
      histories: 0,
      undecided: 0,
    };
  }

  /** Reads the final state from every replica, and requires them to agree. */
  #final(end: EndState): FinalState {
    const tasks: FinalTask[] = [];
    const sessions: FinalSession[] = [];
    const markers = new Map<string, { version: number; value: Uint8Array }>();
    const endMs: number[] = [];
    for (const [partition, tag] of this.#book.tags.entries()) {
      const found = end.replicas(partition).map((replica) => ({
        tasks: this.#tasks(replica),
        sessions: sessionsOf(replica),
      }));
      const [first] = found;
      if (first === undefined) throw new SimulationError(`no replica of partition ${tag} is left`);
      for (const other of found) {
        if (textOf(other) === textOf(first)) continue;
        throw new SimulationError(
          `P5: two replicas of partition ${partition} differ: ${textOf(first)} and ${textOf(other)}`,
        );
      }
      tasks.push(...first.tasks);
      sessions.push(...first.sessions);
      const replica = must(end.replicas(partition)[0]);
      endMs.push(replica.timestamp);
      const key = must(this.queues.markers[partition]);
      const marker = markerOf(replica, key);
      if (marker !== undefined) markers.set(key, marker);
    }
    return { tasks, sessions, markers, endMs };
  }

  #tasks(replica: Partition): FinalTask[] {
    return [...this.queues.queues.values()]
      .filter(({ name, partition }) => partition === replica.id && replica.stack.queues.has(name))
      .flatMap(({ name }) => tasksOf(replica, name));
  }

  /** After the drain, only dead tasks and sessions may remain. */
  #requireNothingLeft(end: EndState): void {
    const { tasks, sessions } = this.#final(end);
    const task = tasks.find(({ state }) => state !== "dead");
    if (task !== undefined)
      throw new SimulationError(
        `liveness: task ${task.task} of ${task.queue} is ${task.state} at the end, and is never delivered`,
      );
    const session = sessions.find(({ state }) => state !== "dead");
    if (session !== undefined)
      throw new SimulationError(
        `liveness: session ${session.session} is ${session.state} at the end, and is never delivered`,
      );
  }
}

/** The tasks that are stored in a queue. Their payloads must be cached. */
export function tasksOf({ stack: { queues } }: Partition, queue: string): FinalTask[] {
  const found: FinalTask[] = [];
  for (const state of ["waiting", "delayed", "leased", "dead"] satisfies TaskState[]) {
    // A peek also lists this queue's dead letters, which are stored in the dead-letter queue.
    if (state === "dead" && queues.read("queue.count", { queue }).dead === 0) continue;
    const { tasks } = queues.read("queue.peek", { queue, state, count: limits.listMaxCount });
    for (const { task, deliveries, payload } of tasks)
      found.push({ queue, task, state, deliveries, payload: must(payload) });
  }
  return found;
}

function sessionsOf({ stack }: Partition): FinalSession[] {
  const { sessions } = stack.sessions.read("session.list", { count: limits.listMaxCount });
  return sessions.map(({ session }) => {
    const { kind, state, repeats, records } = stack.sessions.read("session.get", { session });
    return { session, kind, state, repeats, records };
  });
}

/**
 * Reads a group's marker record. A key `{tag}UUID` is stored as the UUID's bytes followed by the
 * tag's.
 */
function markerOf(
  { stack }: Partition,
  key: string,
): { version: number; value: Uint8Array } | undefined {
  const [, tag = "", uuid = ""] = /^\{(.*)\}(.*)$/.exec(key) ?? [];
  const bytes = Buffer.concat([Buffer.from(uuid.replaceAll("-", ""), "hex"), Buffer.from(tag)]);
  const { records } = stack;
  const address = records.find(bytes, 0, bytes.length);
  if (address === 0) return undefined;
  const value = records
    .buffer(address)
    .subarray(records.valueStart(address), records.valueEnd(address));
  return { version: records.version(address), value: Buffer.from(value) };
}

function textOf(value: unknown): string {
  return JSON.stringify(value, (_name, one: unknown) =>
    typeof one === "bigint" ? String(one) : one,
  );
}
