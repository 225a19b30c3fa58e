/**
 * The invariant of values on disk, for runs with several nodes: every reference of every replica
 * leads to its bytes. A repair would hide a loss, so each run also forbids reports of damage.
 */
import { must } from "../../src/base/assert.ts";
import { checksum } from "../../src/base/checksum.ts";
import { TrubaError, errorText } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { referringTables } from "../../src/machines/threshold.ts";
import type { Node } from "../../src/node/node.ts";
import type { Partition } from "../../src/partition/partition.ts";
import { type Reference, referenceKey } from "../../src/values/reference.ts";
import { eachReferenceOfRow } from "../../src/values/row-values.ts";
import type { DrawnLimits } from "../cluster/small-limits.ts";
import { Violation } from "../cluster/violation.ts";
import { pick } from "../draws.ts";

export const damageReport =
  /^a value (on disk|in the database) (is damaged|cannot be read)|^value files are lost/;

/** It has its own generator, so that the seed's other draws stay the same. */
export function drawValueLimits(seed: number): DrawnLimits {
  const random = new SeededRandom(seed ^ 0x7a1e);
  const cacheBytes = pick(random, [0, 0, 200_000, limits.valueCacheMinBytes]);
  return {
    referenceMinBytes: pick(random, [1, 1, 30, limits.referenceMinBytes]),
    valueCacheMinBytes: cacheBytes,
    valueCacheDefaultBytes: cacheBytes,
    valueBlockBytes: pick(random, [2_000, 10_000, limits.valueBlockBytes]),
    valueWindowCount: pick(random, [100, limits.valueWindowCount]),
    databaseCompactionCount: pick(random, [8, limits.databaseCompactionCount]),
    bundleAfterTasks: pick(random, [0, 0, 3, limits.bundleAfterTasks]),
    bundleMaxTasks: pick(random, [2, 3, 8]),
    walSparseBatchBytes: pick(random, [1, limits.walSparseBatchBytes]),
  };
}

export function referencesOf({ state }: Partition): Reference[] {
  const references: Reference[] = [];
  for (const layout of referringTables) {
    const table = must(state.table(layout.id));
    table.each((address) =>
      eachReferenceOfRow(table, layout, address, (each) => references.push(each)),
    );
  }
  return references;
}

/**
 * Reads all values of a node. Resolves with whether it could. Rejects with Violation. If its files
 * were damaged, a value that is overwritten during the audit may have no intact copy left.
 */
export async function auditValues(
  { replicas, identity }: Node,
  { hasDamage = false } = {},
): Promise<boolean> {
  const audits = replicas.map(async (replica) => {
    const { id, answers } = replica;
    const references = referencesOf(replica);
    const { answer, reads } = answers.collect(() =>
      references.map((reference) => answers.copy(reference, "entry", reference.position)),
    );
    let damage: (string | undefined)[] = [];
    if (hasDamage)
      reads?.completeWith((damageOf) => (damage = answer.map((bytes) => damageOf([bytes]))));
    try {
      await reads?.resolve(answer);
    } catch (error) {
      if (error instanceof TrubaError && error.code === "NOQUORUM") return false;
      throw new Violation(id, `Values: on ${identity.name}, ${errorText(error)}`);
    }
    const live = new Set(hasDamage ? referencesOf(replica).map((each) => referenceKey(each)) : []);
    const lost = references.findIndex((each, at) => damage[at] && live.has(referenceKey(each)));
    if (lost >= 0) throw new Violation(id, `Values: on ${identity.name}, ${damage[lost]}`);
    const wrong = references.find(
      (each, at) => damage[at] === undefined && checksum(must(answer[at])) !== each.checksum,
    );
    if (wrong === undefined) return true;
    throw new Violation(id, `Values: ${identity.name} has wrong bytes of entry ${wrong.position}`);
  });
  return (await Promise.all(audits)).every(Boolean);
}

interface AuditedWorld {
  readonly nodes: () => readonly Node[];
  readonly pass: (ms: number) => Promise<void>;
}

/** `damaged` is a node whose files were just damaged. Throws Violation. */
export async function requireValues({ nodes, pass }: AuditedWorld, damaged?: Node): Promise<void> {
  const state = { isDone: false };
  const audits = Promise.all(
    nodes().map((node) => auditValues(node, { hasDamage: node === damaged })),
  ).finally(() => (state.isDone = true));
  audits.catch(() => {});
  for (let waitedMs = 0; !state.isDone; waitedMs += 10) {
    if (waitedMs > 60_000) throw new Violation(-1, "liveness: a read of values never ends");
    await pass(10);
  }
  if (!(await audits).every(Boolean))
    throw new Violation(-1, "Values: a healthy node cannot read its values");
}

/** Like {@link requireValues}, and leaves them in the caches: the final checks cannot wait. */
export function cacheAllValues(world: AuditedWorld): Promise<void> {
  for (const { values } of world.nodes()) {
    values.resizeCache(Infinity);
    values.resizeCache = () => {};
  }
  return requireValues(world);
}
