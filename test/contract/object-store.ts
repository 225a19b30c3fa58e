/** The contract tests that every `ObjectStore` must pass. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { type TestContext, suite, test } from "node:test";
import type { ListOptions, ObjectStore } from "../../src/base/objects/object-store.ts";

export async function keysOf(
  store: ObjectStore,
  folder: string,
  options?: ListOptions,
): Promise<string[]> {
  const keys: string[] = [];
  for await (const key of store.list(folder, options)) keys.push(key);
  return keys;
}

/** One call of each method, with `create` first. */
export function callsOf(store: ObjectStore, signal?: AbortSignal): (() => Promise<unknown>)[] {
  return [
    () => store.create("log/1", Buffer.from("one"), signal),
    () => store.get("log/1", signal),
    () => keysOf(store, "log", { signal }),
    () => store.delete("log/1", signal),
  ];
}

/** `make` prepares an empty place, and returns a function that opens another client of it. */
export function objectStoreContract(
  name: string,
  make: (t: TestContext) => () => ObjectStore,
): void {
  const [one, two] = [Buffer.from("one"), Buffer.from("two")];

  suite(`ObjectStore contract: ${name}`, () => {
    test("an empty store has no objects, and deleting one succeeds", async (t) => {
      const store = make(t)();
      await store.delete("log/1");
      assert.equal(await store.get("log/1"), undefined);
      assert.deepEqual(await keysOf(store, "log"), []);
    });

    test("another client reads an object of any size, and cannot replace it", async (t) => {
      const open = make(t);
      const [writer, other] = [open(), open()];
      for (const size of [0, 1, 262_144, 262_145, 1_048_576]) {
        const bytes = randomBytes(size + 2).subarray(1, -1);
        assert.equal(await writer.create(`parts/1-${size}`, bytes), true);
        assert.equal(await other.create(`parts/1-${size}`, Buffer.alloc(size + 1)), false);
        assert.ok((await other.get(`parts/1-${size}`))?.equals(bytes), `${size} bytes`);
      }
    });

    test("a deleted object is gone, and its key is free", async (t) => {
      const store = make(t)();
      for (const key of ["log/1", "log/10"]) await store.create(key, one);
      await Promise.all([store.delete("log/1"), store.delete("log/1")]);
      assert.equal(await store.get("log/1"), undefined);
      assert.deepEqual(await keysOf(store, "log"), ["log/10"]);
      assert.equal(await store.create("log/1", two), true);
      assert.deepEqual(await store.get("log/1"), two);
    });

    test("a listing has the keys of one folder in ascending order, after any key", async (t) => {
      const store = make(t)();
      const keys = ["log/1", "log/1-2", "log/10", "log/3", "log/a"];
      for (const key of ["logs/2", "bases/2", ...keys.toReversed()]) await store.create(key, one);
      for (const after of [undefined, "bases/9", "log/0", "log/1", "log/2", "log/a", "parts/0"]) {
        const expected = keys.filter((key) => key > (after ?? ""));
        assert.deepEqual(await keysOf(store, "log", { after }), expected, after);
      }
      for await (const key of store.list("log")) await store.delete(key);
      assert.deepEqual(await keysOf(store, "log"), []);
    });

    test("of several clients that create one key at once, exactly one wins", async (t) => {
      const stores = Array.from({ length: 4 }, make(t));
      for (let round = 0; round < 3; round++) {
        const key = `log/${round}`;
        const wins = await Promise.all(
          stores.map((store, at) => store.create(key, Buffer.alloc(2_000, at))),
        );
        assert.equal(wins.filter(Boolean).length, 1);
        assert.deepEqual(await stores[0]?.get(key), Buffer.alloc(2_000, wins.indexOf(true)));
      }
    });

    test("an aborted call rejects with the reason of its signal", async (t) => {
      const store = make(t)();
      const reason = new Error("enough");
      const isReason = (error: unknown): boolean => error === reason;
      for (const call of callsOf(store, AbortSignal.abort(reason)))
        await assert.rejects(call, isReason);
      const stop = new AbortController();
      // A `create` would go on after the test.
      const calls = callsOf(store, stop.signal)
        .slice(1)
        .map((call) => assert.rejects(call, isReason));
      stop.abort(reason);
      await Promise.all(calls);
      assert.equal(await store.get("log/1"), undefined);
    });
  });
}
