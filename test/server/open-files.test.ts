import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { connectionBounds, openFilesMax } from "../../src/server/open-files.ts";

suite("connections and open files (P8)", () => {
  test("connection limits leave enough file descriptors for the node's own files", () => {
    for (const filesMax of [10, 150, 220, 1_024, 4_096, 20_000]) {
      const { clients, http } = connectionBounds(filesMax);
      assert.ok(clients > 0 && http > 0);
      assert.ok(clients + http <= Math.max(8, filesMax - limits.ownFilesMaxCount));
    }
  });

  test("the default connection limits apply when there are enough file descriptors", () => {
    const expected = { clients: limits.connectionsMaxCount, http: limits.httpConnectionsMaxCount };
    assert.deepEqual(connectionBounds(1_048_576), expected);
    assert.deepEqual(connectionBounds(Infinity), expected);
    assert.ok(openFilesMax() > 0);
  });
});
