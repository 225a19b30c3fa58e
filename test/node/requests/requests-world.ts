/** An in-memory node on a virtual clock, with shorthands for requests. */
import { must } from "../../../src/base/assert.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";
import { type Owner, detached } from "../../../src/machines/owner.ts";
import type { KindSettings } from "../../../src/machines/sessions/kinds.ts";
import type { Node } from "../../../src/node/node.ts";
import type { RequestOf, ResponseOf, Verb } from "../../../src/protocol/verbs/requests.ts";
import { textOf } from "../../support/checks.ts";
import { type NodeSetup, openNode, stopNode } from "../../support/node-builder.ts";

const shared = { delayMs: 2_000, spreadMs: 0, maxBytes: 100, silenceMs: 5_000 };
export const kinds: readonly KindSettings[] = [
  { ...shared, name: "job", number: 1, maxRepeats: 3 },
  { ...shared, name: "other", number: 2, maxRepeats: 0 },
];

export class RequestsWorld {
  readonly clock = new VirtualClock();
  readonly files = new MemoryFileSystem();
  readonly #random = new SeededRandom(7);
  readonly #options: NodeSetup;
  #node: Node | undefined;

  constructor(options: NodeSetup = {}) {
    this.#options = options;
  }

  static async open(options?: NodeSetup): Promise<RequestsWorld> {
    const world = new RequestsWorld(options);
    await world.start();
    return world;
  }

  get node(): Node {
    if (this.#node === undefined) throw new Error("the node is not open");
    return this.#node;
  }

  async start(): Promise<void> {
    const { clock, files } = this;
    this.#node = await openNode({
      clock,
      files,
      random: this.#random,
      replicationFactor: 1,
      kinds,
      ...this.#options,
    });
  }

  stop(): Promise<void> {
    return stopNode(this.node);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /** Simulates a crash of the process, which leaves the files as they are. */
  async die(): Promise<void> {
    this.node.fail(new Error("the process died"));
    await this.node.stop().catch(() => {});
  }

  owner(): Owner {
    return this.node.requests.openOwner();
  }

  call<V extends Verb>(verb: V, request: RequestOf<V>, owner = detached): Promise<ResponseOf<V>> {
    return this.node.requests.call(verb, request, { owner });
  }

  push(queue: string, payload: string, owner: Owner): Promise<ResponseOf<"queue.push">> {
    return this.call("queue.push", { queue, payload: Buffer.from(payload) }, owner);
  }
}

/** Returns the payloads of tasks as strings. */
export function payloadsOf(tasks: readonly { readonly payload?: Uint8Array }[]): string[] {
  return tasks.map(({ payload }) => textOf(must(payload)));
}

/** Opens a node with a queue `q`. */
export async function worldWithQueue(): Promise<RequestsWorld> {
  const world = await RequestsWorld.open();
  await world.call("queue.create", { queue: "q" }, detached);
  return world;
}

/** Resolves with "done", or with the code of the error. */
export function codeOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => "done",
    (error: unknown) => (error instanceof TrubaError ? error.code : String(error)),
  );
}

/** Lets pending turns of the node finish. */
export async function turn(): Promise<void> {
  for (let i = 0; i < 6; i++) await new Promise(setImmediate);
}
