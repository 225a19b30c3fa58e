/** `open` with an archive, and `db.archived()`. Each result is checked by a restore. */
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { DirectoryStore } from "../../src/base/objects/directory-store.ts";
import { Archive } from "../../src/node/archive/archive.ts";
import { ArchivePlace } from "../support/archive-place.ts";
import { Gate, refusal, until } from "../support/checks.ts";

for (const shared of [false, true])
  suite(`an archive with shared: ${shared}`, () => {
    test("archived() times out with the cause, blocks no call, and outlasts an outage", async () => {
      using place = new ArchivePlace();
      await using db = await place.open({ shared });
      await db.archived();
      place.setStore("down");
      await db.queue("default").push("one");
      const patient = db.archived();
      await until(() => place.warnings.some((text) => text.includes("not archived")));
      await db.queue("default").push("two");
      const { code, retryable, message } = await refusal(db.archived({ timeout: 1 }));
      assert.deepEqual([code, retryable], ["NOTARCHIVED", true]);
      assert.match(message, /is [1-9]\w+ behind: .*ENOTDIR/);
      const later = Array.from({ length: 2_000 }, () => db.archived());
      place.setStore("up");
      await Promise.all([patient, ...later]);
      assert.equal(await place.archivedTasks(), 2);
    });

    test("an abort ends the wait in the node too, and so does close", async (context) => {
      using place = new ArchivePlace();
      await using db = await place.open({ shared });
      place.setStore("down");
      await db.queue("default").push("one");
      const { mock } = context.mock.method(Archive.prototype, "archived");
      const stop = new AbortController();
      const aborted = db.archived({ signal: stop.signal });
      await until(() => mock.callCount() === 1);
      stop.abort("enough");
      await assert.rejects(aborted, (reason) => reason === "enough");
      await until(() => mock.calls[0]?.arguments[0]?.aborted === true);
      const [pending] = await Promise.all([refusal(db.archived()), db.close()]);
      assert.deepEqual([pending.code, (await refusal(db.archived())).code], ["CLOSED", "CLOSED"]);
    });

    test("an archive in use refuses an empty start, unless waitForData outlasts it", async () => {
      using place = new ArchivePlace();
      await using first = await place.open();
      await first.queue("default").push("one");
      const options = {
        shared,
        archive: { url: place.url, restore: true },
        timeout: "1h",
      } as const;
      const { code, message } = await refusal(place.open(options, "new"));
      assert.equal(code, "DATALOCKED");
      assert.match(message, /^the archive .* is in use/);
      assert.doesNotMatch(message, /shared/);
      const opening = place.open({ ...options, waitForData: "1h" }, "new");
      await until(() => place.warnings.some((text) => text.includes("waiting")));
      await first.close();
      await using second = await opening;
      assert.equal((await second.queue("default").count()).waiting, 1);
    });
  });

suite("the archive of a shared directory", () => {
  test("archived() of a client goes on through a takeover", async () => {
    using place = new ArchivePlace();
    await using owner = await place.open({ shared: true });
    await using _ = await place.open({ shared: true });
    await using client = await place.open({ shared: "client", archive: false });
    assert.deepEqual(place.warnings, []);
    place.setStore("down");
    await client.queue("default").push("one");
    const archived = client.archived();
    await owner.close();
    place.setStore("up");
    await archived;
    assert.equal(await place.archivedTasks(), 1);
  });

  test("a rolling restart turns it off and on with warnings, but cannot mix two", async () => {
    using place = new ArchivePlace();
    await using first = await place.open({ shared: true });
    const other = place.open({ shared: true, archive: `${place.url}-2` });
    assert.match((await refusal(other)).message, /^archive is ".*-2" here.*stop them all/);
    await (await place.open({ shared: true, archive: fs.realpathSync(place.url) })).close();
    assert.match(place.warnings.splice(0).join("\n"), /^archive.every is "1s" here, but "1m".*$/);
    await using without = await place.open({ shared: true, archive: false });
    assert.match(place.warnings.join("\n"), /^archive is not set here.*not archived while.*$/);
    await first.close();
    await without.queue("default").push("one");
    await using last = await place.open({ shared: true });
    assert.match(place.warnings.join("\n"), /here, but not set in the process that owns/);
    assert.match((await refusal(last.archived())).message, /opened without that option/);
    await without.close();
    await last.archived();
    assert.equal(await place.archivedTasks(), 1);
  });

  test("the others wait beyond their timeout while the owner restores", async (context) => {
    using place = new ArchivePlace();
    await using old = await place.open({}, "old");
    await old.queue("default").push("one");
    await old.close();
    const [reached, slow] = [new Gate(), new Gate()];
    const get = Reflect.get(DirectoryStore.prototype, "get");
    async function slowGet(this: DirectoryStore, key: string) {
      if (key.startsWith("parts/")) {
        reached.open();
        await slow.opened;
      }
      return get.call(this, key);
    }
    context.mock.method(DirectoryStore.prototype, "get", slowGet);
    const archive = { url: place.url, restore: true };
    const owner = place.open({ shared: true, archive });
    await reached.opened;
    const handles = [
      place.open({ shared: true, archive, timeout: "1s" }),
      place.open({ shared: "client", archive: false, timeout: "1s" }),
    ];
    setTimeout(slow.open, 1_500);
    for (const db of await Promise.all([...handles, owner])) {
      assert.equal((await db.queue("default").count()).waiting, 1);
      await db.close();
    }
  });

  test("a directory that was replaced names the cause, and leaves the store alone", async (context) => {
    using place = new ArchivePlace();
    await using db = await place.open({ shared: true, timeout: "2s" });
    const archive = { url: place.url, restore: true, claim: true };
    await (await place.open({ archive }, "new")).close();
    await db.queue("default").push("one");
    assert.match((await refusal(db.archived())).message, /another node has claimed/);
    await until(() => place.warnings.some((text) => /^waiting .* has claimed/.test(text)));
    const { mock } = context.mock.method(DirectoryStore.prototype, "list");
    assert.match((await refusal(db.queues())).message, /another node has claimed/);
    assert.equal(mock.callCount(), 0);
  });
});

test("a start with the archive's volume unmounted waits for it, and leaves no gap", async () => {
  using place = new ArchivePlace();
  const mountPoint = join(place.path, "mnt");
  const options = { archive: { url: join(mountPoint, "shop"), every: "1m" } } as const;
  await (await place.open(options)).close();
  fs.renameSync(mountPoint, `${mountPoint}-volume`);
  fs.mkdirSync(mountPoint);
  await using db = await place.open(options);
  await db.queue("default").push("one");
  const { message } = await refusal(db.archived({ timeout: "1s" }));
  assert.match(message, /has disappeared; mount its volume again/);
  assert.deepEqual(fs.readdirSync(mountPoint), []);
  fs.renameSync(`${mountPoint}-volume`, mountPoint);
  await db.archived();
  assert.doesNotMatch(place.warnings.join(), /gap/);
});

test("a damaged archive gets no advice for a damaged data directory", async () => {
  using place = new ArchivePlace();
  await (await place.open()).close();
  for (const folder of ["parts", "log"]) {
    for (const name of fs.readdirSync(join(place.url, folder)))
      fs.writeFileSync(join(place.url, folder, name), "damaged");
    const opening = place.open({ archive: { url: place.url, restore: true } }, `new-${folder}`);
    const { code, message } = await refusal(opening);
    assert.equal(code, "DATADAMAGED");
    assert.doesNotMatch(message, /truba recover|--join/);
  }
});
