/** Missing and damaged files of documents: a start and `truba log verify` agree on them. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { suite, test } from "node:test";
import { NodeFileSystem } from "../../../src/base/files/node-file-system.ts";
import { openDataDirectory } from "../../../src/cli/commands/data-directory.ts";
import { type Verification, verifyData } from "../../../src/cli/commands/verify.ts";
import type { Node } from "../../../src/node/node.ts";
import { openWorld, add } from "../../documents/documents-world.ts";
import { keepAlive } from "../../node-builder.ts";

const sink = { isTTY: false, write: () => true };

class Folder {
  readonly path = mkdtempSync(`${tmpdir()}/truba-test-`);
  /** Of the document `notes`. */
  readonly document = `${this.path}/documents/nzxxizlt`;
  readonly #alive = keepAlive();
  readonly #world = openWorld(new NodeFileSystem());

  open(): Promise<Node> {
    return this.#world.open({ dataDirectory: this.path });
  }

  /** Two checkpoints, and something behind them that only the log has. */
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

  [Symbol.dispose](): void {
    this.#alive[Symbol.dispose]();
    rmSync(this.path, { recursive: true, force: true });
  }
}

suite("files of documents", () => {
  test("nothing is damaged in a sound folder", async () => {
    using folder = new Folder();
    await folder.fill();
    const { damage, notes, documents } = await folder.verify();
    assert.deepEqual([damage, notes], [[], []]);
    assert.deepEqual([documents.count, documents.history], [1, 8]);
    const node = await folder.open();
    assert.equal((await node.documents.read("notes")).transactions, 9);
    await node.stop();
  });

  const missing: readonly (readonly [string, (folder: Folder) => string])[] = [
    ["the folder of all documents", ({ path }) => `${path}/documents`],
    ["the folder of a document", ({ document }) => document],
    ["the newest checkpoint", ({ document }) => `${document}/checkpoint-2`],
    ["a file of history", ({ document }) => `${document}/history-1`],
  ];
  for (const [what, pathOf] of missing)
    test(`${what} is missing: DATADAMAGED with its name, and nothing is changed`, async () => {
      using folder = new Folder();
      await folder.fill();
      const path = pathOf(folder);
      rmSync(path, { recursive: true });
      const before = readdirSync(folder.path, { recursive: true });
      const wanted = new RegExp(`^${path} is missing, .* document notes`);
      for (let tries = 0; tries < 2; tries++)
        await assert.rejects(folder.open(), { code: "DATADAMAGED", message: wanted });
      assert.deepEqual(readdirSync(folder.path, { recursive: true }), before);
      const [damage] = (await folder.verify()).damage;
      assert.equal(damage?.code, "DATADAMAGED");
      assert.match(damage.text, wanted);
    });

  test("a missing order is made again from history, and is no damage", async () => {
    using folder = new Folder();
    await folder.fill();
    rmSync(`${folder.document}/order-1`);
    const { damage, notes } = await folder.verify();
    assert.deepEqual(damage, []);
    assert.match(notes.join(), /order-1.*is missing.*made again from history/);
    const node = await folder.open();
    assert.equal((await node.documents.history("notes")).transactions.length, 9);
    assert.equal(
      (await node.documents.read("notes", { position: 3 })).text,
      '{"k1":1,"k2":2,"k3":3}',
    );
    await node.stop();
  });

  test("who can do without says so: the document begins anew, and no Id is given out again", async () => {
    using folder = new Folder();
    await folder.fill();
    rmSync(folder.document, { recursive: true });
    mkdirSync(folder.document);
    writeFileSync(`${folder.document}/given-up`, "");
    for (let run = 1; run <= 3; run++) {
      const node = await folder.open();
      const { source, id } = await node.documents.patch("notes", add(`/run${run}`, run));
      assert.match(String(source), /^a~[0-9a-f]{8}$/);
      assert.equal(id, run);
      if (run === 2) assert(await node.checkpoint());
      await node.stop();
      assert.deepEqual((await folder.verify()).damage, []);
    }
    const node = await folder.open();
    assert.equal((await node.documents.read("notes")).text, '{"run1":1,"run2":2,"run3":3}');
    await node.stop();
  });

  test("history that ends inside a record is damage, and reading it ends", async () => {
    using folder = new Folder();
    await folder.fill();
    const path = `${folder.document}/history-1`;
    writeFileSync(path, readFileSync(path).subarray(0, -5));
    assert.match((await folder.verify()).damage[0]?.text ?? "", /history-1/);
  });

  test("a byte that has turned is named", async () => {
    for (const name of ["history-1", "checkpoint-2", "order-1"]) {
      using folder = new Folder();
      await folder.fill();
      const path = `${folder.document}/${name}`;
      const bytes = readFileSync(path);
      bytes[60] = (bytes[60] ?? 0) ^ 1;
      writeFileSync(path, bytes);
      const { damage, notes } = await folder.verify();
      // A file that can be rebuilt from history does not count as damage.
      const told = name === "history-1" ? damage.map(({ text }) => text) : notes;
      assert.match(told.join(), new RegExp(name));
      assert.equal(damage.length, name === "history-1" ? 1 : 0);
    }
  });
});
