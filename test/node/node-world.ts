/** A node that the simulator checks against a model, and shorthands for operations. */
import assert from "node:assert/strict";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import type { Node } from "../../src/node/node.ts";
import type { Outcome } from "../../src/machines/outcome.ts";
import { NodeSimulation, dataDirectory } from "../../simulator/node-simulation.ts";
import type { Issued } from "../../simulator/node-simulation.ts";
import { type NodeSetup, openNode } from "../support/node-builder.ts";

export function keyOf(number: number): string {
  return `00000000000040008000${number.toString(16).padStart(12, "0")}`;
}

export function set(key: number, bytes = 10, expiryMs = 0) {
  const value = Buffer.alloc(bytes, key + 1);
  return { kind: "set", key: keyOf(key), value, condition: "none", version: 0, expiryMs } as const;
}

/** Starts a new node. A sync of more than 2 ms makes its log use the thread pool. */
export async function startNode(
  options: { partitions?: number; segmentBytes?: number; syncMs?: number } = {},
): Promise<NodeSimulation & AsyncDisposable> {
  const { partitions = 2, segmentBytes = 65_536, syncMs = 0 } = options;
  const simulation = new NodeSimulation({
    seed: 1,
    partitions,
    segmentBytes,
    latencyMs: ({ kind }) => (kind === "sync" ? syncMs : 0),
  });
  assert.ok(await simulation.open());
  await simulation.clock.settle();
  return Object.assign(simulation, { [Symbol.asyncDispose]: () => simulation.stop() });
}

/** Sets `count` keys, a few at a time. */
export async function fill(simulation: NodeSimulation, count: number, bytes = 100) {
  const issued: Issued[] = [];
  for (let i = 0; i < count; i++) {
    issued.push(simulation.issue(i % simulation.options.partitions, set(i, bytes)));
    if (i % 8 === 7) await simulation.clock.settle();
  }
  await simulation.clock.settle();
  return issued;
}

/** Returns an outcome's error code or else its kind, or "open" if there is no outcome yet. */
export function codeOf({ outcome }: { readonly outcome: Outcome | undefined }): string {
  if (outcome === undefined) return "open";
  return outcome.kind === "error" ? outcome.code : outcome.kind;
}

/** Opens the data directory as another process would, to inspect it or to provoke an error. */
export function openDirectly(simulation: NodeSimulation, options: NodeSetup = {}): Promise<Node> {
  const { clock, files } = simulation;
  const random = new SeededRandom(99);
  const walSegmentBytes = simulation.options.segmentBytes;
  const setup = { clock, files, random, dataDirectory, walSegmentBytes, partitions: undefined };
  return clock.drive(openNode({ ...setup, ...options }));
}

/** Returns the contents of all files as text, except spare segments, whose bytes are arbitrary. */
export function contentsOf(simulation: NodeSimulation): Map<string, string> {
  const { files } = simulation;
  const paths = files.paths().filter((path) => !path.includes("/spare-"));
  return new Map(paths.map((path) => [path, Buffer.from(files.contents(path)).toString("latin1")]));
}
