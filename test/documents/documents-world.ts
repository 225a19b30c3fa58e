/** A node for document tests. By default it uses an in-memory disk and the system clock. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { Clock } from "../../src/base/time/clock.ts";
import type { FileSystem } from "../../src/base/files/file-system.ts";
import { MemoryFileSystem } from "../../src/base/files/memory-file-system.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import { NodeNetwork } from "../../src/base/network/node-network.ts";
import { standaloneRoster, noAddress } from "../../src/cluster/roster/roster.ts";
import type { Documents } from "../../src/documents/documents.ts";
import { HybridClock } from "../../src/documents/order/hybrid-clock.ts";
import { Replica } from "../../src/documents/order/replica.ts";
import type { DocumentEvent, DocumentListener } from "../../src/documents/vocabulary.ts";
import { limits } from "../../src/base/limits.ts";
import type { Node } from "../../src/node/node.ts";
import { canonicalText } from "../../src/patch/canonical.ts";
import type { Json } from "../../src/base/json.ts";
import { decodePatch } from "../../src/patch/patch.ts";
import { Tree } from "../../src/patch/tree.ts";
import { type NodeSetup, openNode } from "../support/node-builder.ts";

export interface World {
  readonly files: FileSystem;
  /** `await using` stops the node, which requires a clock that advances automatically. */
  open(options?: NodeSetup): Promise<Node & AsyncDisposable>;
}

export function openWorld(
  files: FileSystem = new MemoryFileSystem(),
  name = "a",
  clock: Clock = new SystemClock(),
): World {
  const setup = { clock, files, name, partitions: 1, walSegmentBytes: 1_048_576 };
  let runs = 0;
  return {
    files,
    async open(options) {
      const node = await openNode({ ...setup, random: new SeededRandom(++runs), ...options });
      return Object.assign(node, { [Symbol.asyncDispose]: () => node.stop() });
    },
  };
}

/** The node's links are never started, so it dials no peer. */
export const cluster = {
  version: "1",
  secret: undefined,
  admits: () => true,
  join: [],
  deadAfterMs: limits.deadAfterMs,
  network: new NodeNetwork(),
};

/** Marks the data directory as belonging to a cluster member whose replicas can be replaced. */
export function makeMember({ identity }: Node): void {
  const facts = { node: identity.nodeId, name: identity.name, address: noAddress, http: noAddress };
  const roster = { ...standaloneRoster(facts, { partitions: 1, factor: 3, level: 1 }), version: 1 };
  identity.storeMembership({ roster, isReplaceable: true });
}

/** Copies missing transactions and clocks to `to`, as a link would. */
export async function carry(from: Documents, to: Documents, name: string): Promise<void> {
  const head = from.head(name);
  if (head === undefined) return;
  const sender = { source: from.sourceOf(name), kind: "truba" } as const;
  for (const source of Object.keys(head.vclock)) {
    for (;;) {
      const count = to.head(name)?.vclock[source] ?? 0;
      const transactions = await from.after(name, source, count, 65_536);
      if (transactions.length === 0) break;
      await to.receive(name, transactions, sender);
    }
  }
  const own = from.clockFor(name);
  if (own !== undefined) to.heard(name, new Map([[own.source, own]]));
  to.memberSaid(name, sender.source, { ...head, hash: head.hash ?? null });
}

/** Syncs the document `notes` in both directions, pausing so that the clocks advance. */
export async function exchange(a: Node, b: Node, rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    await carry(a.documents, b.documents, "notes");
    await carry(b.documents, a.documents, "notes");
    await sleep(2);
  }
}

/** A patch of one `add`. */
export function add(path: string, value: unknown): string {
  return JSON.stringify([{ op: "add", path, value }]);
}

/** A replica without a node, used as a peer or as the reference for a node's results. */
export function bareReplica(name: string, source: string, clock: Clock = new SystemClock()) {
  const lenient = name === "default";
  const replica = new Replica({ name, source, lenient, clock: new HybridClock(clock) });
  replica.restored();
  return replica;
}

/** A listener that records its events and applies them to its copy of the document. */
export class Follower implements DocumentListener {
  readonly events: DocumentEvent[] = [];
  /** The value that `ready()` returns. */
  isReady = true;
  error: Error | undefined;
  #tree = new Tree({});

  event(event: DocumentEvent): void {
    this.events.push(event);
    if (event.kind === "snapshot") {
      this.#tree = new Tree(JSON.parse(event.text) as Json);
      return;
    }
    const failure = this.#tree.apply(decodePatch(event.operations), undefined, {
      upsert: false,
      maxWeight: limits.documentMaxBytes,
    });
    assert.equal(
      failure,
      undefined,
      `a change sent to a watcher must apply: ${JSON.stringify(event)}`,
    );
  }

  ready(): boolean {
    return this.isReady;
  }

  ended(error: Error): void {
    this.error = error;
  }

  get text(): string {
    return canonicalText(this.#tree.value);
  }
}
