/**
 * P10: every operation of a release is applied as it was then
 * (scripts/release/store-operations.ts).
 */
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { gunzipSync } from "node:zlib";
import { minLevel } from "../src/base/feature-level.ts";
import { OperationReader, levelOfCode, operationCodes } from "../src/machines/operation.ts";
import { batchHeaderBytes } from "../src/partition/batch.ts";
import { Slab } from "../src/state/slab.ts";
import { pluck } from "./support/checks.ts";
import {
  LogReplica,
  type StoredEntry,
  type StoredLog,
  outcomeAsJson,
  retiredCodes,
} from "./support/stored/stored-log.ts";
import { samples } from "./support/stored/stored-samples.ts";

// @inputs test/stored/

const folder = join(import.meta.dirname, "stored");
const files = readdirSync(folder).filter((name) => name.startsWith("operations-"));
const names = new Map<number, string>(
  Object.entries(operationCodes).map(([name, code]) => [code, name]),
);

function logsOf(file: string): StoredLog[] {
  return JSON.parse(String(gunzipSync(readFileSync(join(folder, file))))) as StoredLog[];
}

function operationName({ batch }: StoredEntry): string | undefined {
  const reader = new OperationReader();
  reader.open(Buffer.from(batch, "base64"), batchHeaderBytes);
  return names.get(reader.code);
}

/** Removes the members that `stored` lacks, because an outcome may gain fields. */
function narrowed(actual: unknown, stored: unknown): unknown {
  if (!(actual instanceof Object && stored instanceof Object)) return actual;
  const part = (key: string | number) =>
    narrowed(Reflect.get(actual, key), Reflect.get(stored, key));
  if (Array.isArray(actual)) return actual.map((_, index) => part(index));
  return Object.fromEntries(Object.keys(stored).map((name) => [name, part(name)]));
}

function replay(
  { scene, level, entries }: StoredLog,
  { slab, restarts }: { slab: Slab; restarts: boolean },
): void {
  const replica = new LogReplica(slab);
  for (const [index, entry] of entries.entries()) {
    const before = replica.machines.state.digest;
    try {
      const { outcome, digest } = replica.apply(Buffer.from(entry.batch, "base64"));
      assert.deepEqual(narrowed(outcomeAsJson(outcome), entry.outcome), entry.outcome);
      assert.equal(digest, entry.digest, "the rows differ from those of the release");
      if (restarts && replica.machines.state.digest !== before) replica.restart();
    } catch (cause) {
      const place = `entry ${index + 1} (${operationName(entry)}) of "${scene}" at level ${level}`;
      throw new Error(`${place}: ${String(cause)}`, { cause });
    }
  }
}

suite("P10: the stored operations", () => {
  for (const file of files) {
    test(`each entry of ${file} has the outcome and the digest that it had`, () => {
      const slab = new Slab();
      for (const log of logsOf(file)) replay(log, { slab, restarts: false });
    });

    // Equal digests mean equal rows, so these are the rows that the release wrote.
    test(`a restart from the rows after each entry of ${file} changes nothing`, () => {
      const slab = new Slab();
      for (const log of logsOf(file)) replay(log, { slab, restarts: true });
    });
  }

  test("every operation code is stored at each released feature level that is still served", () => {
    const logs = files.flatMap(logsOf);
    for (const level of new Set(pluck(samples(), "level").filter((each) => each >= minLevel))) {
      const own = logs.filter((log) => log.level === level);
      const stored = new Set(own.flatMap(({ entries }) => entries.map(operationName)));
      const missing = [...names].filter(
        ([code, name]) =>
          levelOfCode(code) <= level &&
          !(level >= 6 && retiredCodes.has(code)) &&
          !stored.has(name),
      );
      assert.deepEqual({ level, missing }, { level, missing: [] });
    }
  });
});
