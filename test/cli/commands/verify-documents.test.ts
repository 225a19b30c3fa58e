/** Node startup and `truba log verify` agree about missing and damaged document files. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { NodeFileSystem } from "../../../src/base/files/node-file-system.ts";
import { openDataDirectory } from "../../../src/cli/commands/data-directory.ts";
import { type Verification, verifyData } from "../../../src/cli/commands/verify/verify.ts";
import type { Node } from "../../../src/node/node.ts";
import { openWorld, add } from "../../documents/documents-world.ts";
import { keepAlive } from "../../support/node-builder.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const sink = { isTTY: false, write: () => true };

class DataDirectory extends TemporaryDirectory {
  /** The directory of the document `notes`. */
  readonly document = `${this.path}/documents/nzxxizlt`;
  readonly #alive = keepAlive();
  readonly #world = openWorld(new NodeFileSystem());

  open(): Promise<Node> {
    return this.#world.open({ dataDirectory: this.path });
  }

  /** Writes two checkpoints, followed by a change that exists only in the log. */
  async fill(): Promise<void> {
    const node = await this.open();
    for (let n = 1; n <= 9; n++) {
      await node.documents.patch("notes", add(`/k${n}`, n));
      if (n === 4 || n === 8) assert(await node.checkpoint());
    }
    await node.stop();
  }

  async verify(): Promise<Verification> {
    return verifyData(await openDataDirectory(this.path), sink);
  }

  override [Symbol.dispose](): void {
    this.#alive[Symbol.dispose]();
    super[Symbol.dispose]();
  }
}

suite("verifying document files", () => {
  test("verify reports no damage in an intact data directory", async () => {
    using directory = new DataDirectory();
    await directory.fill();
    const { damage, notes, documents } = await directory.verify();
    assert.deepEqual([damage, notes], [[], []]);
    assert.deepEqual([documents.count, documents.history], [1, 8]);
    const node = await directory.open();
    assert.equal((await node.documents.read("notes")).transactions, 9);
    await node.stop();
  });

  const missing: readonly (readonly [string, (directory: DataDirectory) => string])[] = [
    ["the documents directory", ({ path }) => `${path}/documents`],
    ["a document's directory", ({ document }) => document],
    ["the newest checkpoint", ({ document }) => `${document}/checkpoint-2`],
    ["a history file", ({ document }) => `${document}/history-1`],
  ];
  for (const [what, pathOf] of missing)
    test(`fails with DATADAMAGED and changes nothing when ${what} is missing`, async () => {
      using directory = new DataDirectory();
      await directory.fill();
      const path = pathOf(directory);
      rmSync(path, { recursive: true });
      // Every start makes a new claim.
      const names = (): string[] =>
        readdirSync(directory.path, { recursive: true, encoding: "utf8" }).map((name) =>
          name.replace(/^owner\.\d+$/, "claim"),
        );
      const before = names();
      const wanted = new RegExp(`^${path} is missing and holds part of document notes`);
      for (let tries = 0; tries < 2; tries++)
        await assert.rejects(directory.open(), { code: "DATADAMAGED", message: wanted });
      assert.deepEqual(names(), before);
      const [damage] = (await directory.verify()).damage;
      assert.equal(damage?.code, "DATADAMAGED");
      assert.match(damage.text, wanted);
    });

  test("a missing order file is rebuilt from history and does not count as damage", async () => {
    using directory = new DataDirectory();
    await directory.fill();
    rmSync(`${directory.document}/order-1`);
    const { damage, notes } = await directory.verify();
    assert.deepEqual(damage, []);
    assert.match(notes.join(), /order-1.*is missing.*rebuilt from the history/);
    const node = await directory.open();
    assert.equal((await node.documents.history("notes")).transactions.length, 9);
    assert.equal(
      (await node.documents.read("notes", { position: 3 })).text,
      '{"k1":1,"k2":2,"k3":3}',
    );
    await node.stop();
  });

  test("a given-up file restarts the document empty, under a new source so that no Id is reused", async () => {
    using directory = new DataDirectory();
    await directory.fill();
    rmSync(directory.document, { recursive: true });
    mkdirSync(directory.document);
    writeFileSync(`${directory.document}/given-up`, "");
    for (let run = 1; run <= 3; run++) {
      const node = await directory.open();
      const { source, id } = await node.documents.patch("notes", add(`/run${run}`, run));
      assert.match(String(source), /^a~[0-9a-f]{8}$/);
      assert.equal(id, run);
      if (run === 2) assert(await node.checkpoint());
      await node.stop();
      assert.deepEqual((await directory.verify()).damage, []);
    }
    const node = await directory.open();
    assert.equal((await node.documents.read("notes")).text, '{"run1":1,"run2":2,"run3":3}');
    await node.stop();
  });

  test("verify reports a history file that ends in the middle of a record", async () => {
    using directory = new DataDirectory();
    await directory.fill();
    const path = `${directory.document}/history-1`;
    writeFileSync(path, readFileSync(path).subarray(0, -5));
    assert.match((await directory.verify()).damage[0]?.text ?? "", /history-1/);
  });

  test("verify names the file that contains a flipped bit", async () => {
    for (const name of ["history-1", "checkpoint-2", "order-1"]) {
      using directory = new DataDirectory();
      await directory.fill();
      const path = `${directory.document}/${name}`;
      const bytes = readFileSync(path);
      bytes[60] = (bytes[60] ?? 0) ^ 1;
      writeFileSync(path, bytes);
      const { damage, notes } = await directory.verify();
      // A file that can be rebuilt from history does not count as damage.
      const reported = name === "history-1" ? damage.map(({ text }) => text) : notes;
      assert.match(reported.join(), new RegExp(name));
      assert.equal(damage.length, name === "history-1" ? 1 : 0);
    }
  });
});
