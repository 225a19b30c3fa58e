/**
 * The last check of a seed (P8): a healthy cluster writes several logs' worth with one feature only.
 * Whatever the other features did before, disk use must stay bounded, and checkpoints must stop
 * with the writes.
 */
import { TrubaError } from "../../../src/base/errors.ts";
import { limits } from "../../../src/base/limits.ts";
import type { Random } from "../../../src/base/random.ts";
import type { Node } from "../../../src/node/node.ts";
import { pick } from "../../draws.ts";
import { Violation } from "../violation.ts";

export interface TurnoverWorld {
  /** The running nodes. */
  nodes(): readonly Node[];
  pass(ms: number): Promise<void>;
}

/** Writes the text once, and leaves no more live data than the previous call did. */
type Write = (node: Node, text: string) => Promise<unknown>;

const queue = "default";
const name = "turnover";
const writes = {
  records({ requests }, text) {
    const request = { key: name, value: Buffer.from(text) };
    return requests.call("record.set", request, { owner: requests.openOwner() });
  },
  async tasks({ requests }, text) {
    const context = { owner: requests.openOwner() };
    await requests.call("queue.push", { queue, payload: Buffer.from(text) }, context);
    await requests.call("queue.purge", { queue }, context);
  },
  documents: (node, text) => node.documents.put(name, JSON.stringify(text)),
} satisfies Record<string, Write>;

/** Larger segments would take too long to fill. */
const segmentMaxBytes = 262_144;
const filledSegmentsCount = limits.checkpointSegmentsMaxCount + 4;
const writesMaxCount = 1_000;
const writeMaxMs = 30_000;
const restMs = 2_000;

/** Throws Violation. */
export async function requireLogTurnover(world: TurnoverWorld, random: Random): Promise<void> {
  const nodes = world.nodes().filter(({ replicas }) => replicas.length > 0);
  if (nodes.some(({ wal }) => wal.segmentBytes > segmentMaxBytes)) return;
  const features = Object.entries(writes);
  const [feature, write] = pick(random, features);
  await fillLog(world, pick(random, nodes), write);
  await world.pass(restMs);
  const before = nodes.map((node) => ({ node, ...progressOf(node) }));
  await world.pass(restMs);
  for (const { node, rounds, segment } of before) {
    const subject = `P8: after writes of ${feature} only, ${node.identity.name}`;
    const now = progressOf(node);
    // Schedules may still be writing. A round that began earlier may end in this time as well.
    if (now.rounds - rounds > now.segment - segment + 1)
      throw new Violation(-1, `${subject} made ${now.rounds - rounds} checkpoint rounds at rest`);
    requireBoundedDisk(node, subject);
  }
}

/** Writes until the log of some node has advanced by more segments than it may keep. */
async function fillLog(world: TurnoverWorld, writer: Node, write: Write): Promise<void> {
  const ends = world
    .nodes()
    .map(({ wal }) => [wal, wal.activeSegment + filledSegmentsCount] as const);
  const bytes = Math.min(writer.wal.segmentBytes / 4, 16_000);
  for (let count = 0; ends.every(([wal, end]) => wal.activeSegment < end); count++) {
    if (count > writesMaxCount) throw new Violation(-1, "P8: the writes do not reach the log");
    const state = { isDone: false };
    const writing = write(writer, String(count).padEnd(bytes, ".")).finally(() => {
      state.isDone = true;
    });
    writing.catch(() => {});
    for (let waitedMs = 0; !state.isDone; waitedMs += 5) {
      if (waitedMs > writeMaxMs) throw new Violation(-1, "liveness: a write is never answered");
      await world.pass(5);
    }
    await writing.catch(async (error: unknown) => {
      if (!(error instanceof TrubaError) || !error.retryable) throw error;
      await world.pass(100);
    });
  }
}

function requireBoundedDisk({ wal, replicas }: Node, subject: string): void {
  if (wal.liveSegments > limits.checkpointSegmentsMaxCount) {
    const pin = `group ${wal.pinning()?.group} pins the oldest`;
    throw new Violation(-1, `${subject} keeps ${wal.liveSegments} segments; ${pin}`);
  }
  for (const { id, checkpointer, state } of replicas) {
    // The rows that were deleted since the last checkpoint are still in the log.
    const liveBytes = state.liveBytes + wal.liveSegments * wal.segmentBytes;
    if (checkpointer.checkpointBytes <= 3 * liveBytes + limits.mergeMinBytes) continue;
    const sizes = `${checkpointer.checkpointBytes} bytes of checkpoints for ${state.liveBytes} live bytes`;
    throw new Violation(id, `${subject} keeps ${sizes}`);
  }
}

function progressOf({ checkpoints, wal }: Node): { rounds: number; segment: number } {
  return { rounds: checkpoints.completed, segment: wal.activeSegment };
}
