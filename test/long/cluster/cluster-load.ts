/**
 * Load on every surface of a cluster, and its checks. Clients set and get records whose histories
 * must be linearizable. Workers move tasks to a second queue, where each must arrive once.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { connect as connectSocket } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import {
  checkLinearizable,
  type SequentialModel,
  type TimedAction,
} from "../../../simulator/cluster/checkers/linearizability.ts";
import { must } from "../../../src/base/assert.ts";
import { connect as connectHttp } from "../../../src/client/http/connect-http.ts";
import { connect } from "../../../src/embedded/connect.ts";
import type { Truba } from "../../../src/client/truba.ts";
import { eventually } from "../../support/checks.ts";
import { keyOf } from "../../support/numbered.ts";
import { Client, textOf } from "../../support/processes/client.ts";
import type { ProcessCluster } from "../../support/processes/cluster.ts";
import type { ServerProcess } from "../../support/processes/program.ts";
import { waitingTexts } from "../../support/processes/waiting-texts.ts";
import { artifacts } from "../../support/repository.ts";

// @inputs none

/** A client for one surface. Both calls reject on any error. A missing value reads as `nil`. */
interface RecordClient extends Disposable {
  set(key: string, value: string): Promise<void>;
  get(key: string): Promise<string>;
}

interface Access {
  readonly writes: boolean;
  readonly value: string;
}

const register: SequentialModel<string, Access> = {
  initial: "nil",
  step: (state, { writes, value }) => (writes || value === state ? [value] : []),
  textOf: (state) => state,
};

const keysCount = 8;

export class ClusterLoad implements AsyncDisposable {
  /** The times at which each client's writes were acknowledged. */
  readonly acknowledged = new Map<string, number[]>();
  readonly #histories = Array.from({ length: keysCount }, (): TimedAction<Access>[] => []);
  readonly #libraries: Truba[] = [];
  readonly #loops: Promise<void>[] = [];
  readonly #pushed: string[] = [];
  /** Errors from the library, which must hide every fault except a full disk. */
  readonly #failures: unknown[] = [];
  /** Each tag has its own pair of queues. */
  readonly #tags: readonly string[];
  /** The pause between two requests of one client. */
  readonly #restMs: number;
  readonly #left = new Set<ServerProcess>();
  #events = 0;
  #isOver = false;
  #pause: Promise<unknown> = Promise.resolve();

  constructor({ tags = ["load"], restMs = 10 } = {}) {
    this.#tags = tags;
    this.#restMs = restMs;
  }

  /** `library` may come from another build. */
  async start(cluster: ProcessCluster, library = { connect, connectHttp }): Promise<void> {
    // Each client gets one address, and discovers the others.
    const { address, url } = cluster.node(0);
    await this.#useLibrary("library over RESP", await library.connect(address));
    await this.#useLibrary("library over HTTP", await library.connectHttp(url));
    for (const node of cluster.nodes) this.join(node);
  }

  /** Starts a client for each protocol on the node. */
  join(node: ServerProcess): void {
    for (const open of [respClient, lineClient, httpClient])
      this.#loops.push(this.#useRecords(`${open.name} at ${node.address}`, () => open(node), node));
  }

  /** Stops the clients of a node that will not return, since its ports may be reused. */
  leave(node: ServerProcess): void {
    this.#left.add(node);
    for (const name of this.acknowledged.keys())
      if (name.endsWith(node.address)) this.acknowledged.delete(name);
  }

  /** Sends no new requests until `work` has ended. */
  pauseFor(work: Promise<void>): Promise<void> {
    this.#pause = work.catch(() => {});
    return work;
  }

  /** Stops the load. Throws if a guarantee was violated. */
  async check(): Promise<{ operations: number; tasks: number }> {
    this.#isOver = true;
    await Promise.all(this.#loops);
    assert.deepEqual(this.#failures, []);
    for (const [at, history] of this.#histories.entries()) assertLinearizable(history, keyOf(at));
    const done: string[] = [];
    for (const tag of this.#tags) done.push(...(await doneTasks(must(this.#libraries[0]), tag)));
    assert.deepEqual(done.toSorted(), this.#pushed.toSorted(), "each task is done once");
    return { operations: this.#histories.flat().length, tasks: done.length };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#libraries.map((db) => db.close()));
  }

  async #useLibrary(name: string, db: Truba): Promise<void> {
    this.#libraries.push(db);
    for (const tag of this.#tags) {
      await db.queue(`{${tag}}jobs`).create();
      await db.queue(`{${tag}}done`).create();
      const worker = db
        .queue(`{${tag}}jobs`)
        .work({ concurrency: 4, backoff: { max: "100ms" }, onError() {} }, (task) =>
          db.atomic((group) => {
            group.ack(task);
            group.queue(`{${tag}}done`).push(task.text());
          }),
        );
      worker.finished().catch((error: unknown) => this.#failures.push(error));
    }
    const client: RecordClient = {
      set: async (key, value) => {
        await db.records().set(key, value);
      },
      get: async (key) => (await db.records().get(key))?.text() ?? "nil",
      [Symbol.dispose]() {},
    };
    this.#loops.push(
      this.#push(db),
      this.#useRecords(name, () => client),
    );
  }

  async #rest(): Promise<void> {
    await sleep(this.#restMs);
    await this.#pause;
  }

  async #push(db: Truba): Promise<void> {
    for (let turn = 0; !this.#isOver; turn++) {
      const payload = String(++this.#events);
      await db
        .queue(`{${this.#tags[turn % this.#tags.length]}}jobs`)
        .push(payload)
        .then(
          () => this.#pushed.push(payload),
          (error: { code?: string }) => error.code === "DISKFULL" || this.#failures.push(error),
        );
      await this.#rest();
    }
  }

  async #useRecords(
    name: string,
    open: () => RecordClient | Promise<RecordClient>,
    node?: ServerProcess,
  ): Promise<void> {
    const moments: number[] = [];
    this.acknowledged.set(name, moments);
    for (let turn = 0; !this.#isOver; await sleep(10 * this.#restMs)) {
      if (node !== undefined && this.#left.has(node)) return;
      try {
        using client = await open();
        for (; !this.#isOver; await this.#rest()) {
          const writes = ++turn % 2 === 0;
          await this.#access(client, writes);
          if (writes) moments.push(performance.now());
        }
      } catch {
        // The node is down or rejected the request. The rounds check that every client recovers.
      }
    }
  }

  async #access(client: RecordClient, writes: boolean): Promise<void> {
    const invoked = ++this.#events;
    const key = keyOf(invoked % keysCount);
    const history = must(this.#histories[invoked % keysCount]);
    if (writes) {
      const write = { action: { writes, value: String(invoked) }, invoked, returned: Infinity };
      history.push(write);
      await client.set(key, write.action.value);
      write.returned = ++this.#events;
    } else {
      const value = await client.get(key);
      history.push({ action: { writes, value }, invoked, returned: ++this.#events, looks: true });
    }
  }
}

/** Saves a failing history to a file, since no seed can reproduce it. */
function assertLinearizable(history: readonly TimedAction<Access>[], key: string): void {
  const read = new Set(history.filter(({ looks }) => looks).map(({ action }) => action.value));
  // An unacknowledged write whose value was never read can be treated as not applied.
  const known = history.filter(
    ({ returned, action }) => returned < Infinity || read.has(action.value),
  );
  const verdict = checkLinearizable(register, known, 5e6);
  if (verdict.kind === "linearizable") return;
  const file = join(artifacts, `history-${process.pid}-${key}.jsonl`);
  mkdirSync(artifacts, { recursive: true });
  writeFileSync(file, [verdict, ...known].map((line) => `${JSON.stringify(line)}\n`).join(""));
  assert.fail(`the history of ${key} is ${verdict.kind}; see ${file}`);
}

/** Waits until the tag's jobs queue is empty, and returns the payloads in its done queue. */
async function doneTasks(db: Truba, tag: string): Promise<string[]> {
  let left = { waiting: 0, delayed: 0, leased: 0 };
  const isWorkedOff = async (): Promise<boolean> => {
    left = await db.queue(`{${tag}}jobs`).count();
    return left.waiting + left.delayed + left.leased === 0;
  };
  await eventually(isWorkedOff, () => `tasks of {${tag}}jobs are left: ${JSON.stringify(left)}`);
  return waitingTexts(db, `{${tag}}done`);
}

async function respClient({ port }: ServerProcess): Promise<RecordClient> {
  const client = await Client.connect(port);
  return {
    set: async (key, value) => assert.equal(await client.call("SET", key, value), "OK"),
    async get(key) {
      const value = textOf(await client.call("GET", key));
      assert.doesNotMatch(value, /^-/);
      return value;
    },
    [Symbol.dispose]: () => client.close(),
  };
}

/** Opens a connection that uses the line protocol. */
export async function openLines(
  port: number,
): Promise<{ ask(line: string): Promise<string> } & Disposable> {
  const socket = connectSocket({ host: "127.0.0.1", port, noDelay: true });
  await once(socket, "connect");
  socket.on("error", () => {});
  const reader = createInterface(socket).on("error", () => {});
  const lines = reader[Symbol.asyncIterator]();
  return {
    async ask(line) {
      socket.write(`${line}\n`);
      return must((await lines.next()).value, "the node answers");
    },
    [Symbol.dispose]: () => void socket.destroy(),
  };
}

async function lineClient({ port }: ServerProcess): Promise<RecordClient> {
  const lines = await openLines(port);
  return {
    ...lines,
    set: async (key, value) => assert.match(await lines.ask(`SET ${key} ${value}`), /replicas\)$/),
    async get(key) {
      const value = await lines.ask(`GET ${key}`);
      assert.doesNotMatch(value, /^Error/);
      return value === "Not found" ? "nil" : value;
    },
  };
}

function httpClient({ url }: ServerProcess): RecordClient {
  return {
    async set(key, body) {
      const response = await fetch(`${url}/v1/records/${key}`, { method: "PUT", body });
      assert.ok(response.ok, await response.text());
    },
    async get(key) {
      const response = await fetch(`${url}/v1/records/${key}`);
      const value = await response.text();
      assert.ok(response.ok || response.status === 404, value);
      return response.ok ? value : "nil";
    },
    [Symbol.dispose]() {},
  };
}
