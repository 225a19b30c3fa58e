/** Which `close` of a shared directory marks its archive as closed, and which one fails. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { ArchivePlace } from "../support/archive-place.ts";

function optionsOf({ url }: ArchivePlace) {
  return { shared: true, archive: { url, restore: true, every: "1m" } } as const;
}

function closedCount({ kinds }: ArchivePlace): number {
  return kinds.filter((kind) => kind === "closed").length;
}

suite("the end of an archive", { concurrency: true }, () => {
  test("only the last process marks it as closed, even if another takes over just to close", async () => {
    using place = new ArchivePlace();
    await using web = await place.open(optionsOf(place));
    await using quick = await place.open(optionsOf(place));
    await using slow = await place.open(optionsOf(place));
    await web.close();
    await quick.close();
    await slow.queue("default").push("one");
    assert.equal(closedCount(place), 0);
    await slow.close();
    assert.deepEqual([closedCount(place), place.kinds.at(-1)], [1, "closed"]);
    assert.equal(await place.archivedTasks(), 1);
  });

  for (const delayMs of [0, 12, 25, 60])
    test(`it is marked once if the other process closes ${delayMs} ms after the owner`, async () => {
      using place = new ArchivePlace();
      await using web = await place.open(optionsOf(place));
      await using worker = await place.open(optionsOf(place));
      await Promise.all([web.close(), sleep(delayMs).then(() => worker.close())]);
      assert.deepEqual([closedCount(place), place.kinds.at(-1)], [1, "closed"]);
    });

  test("a process that cannot take over does not keep it open", async () => {
    using place = new ArchivePlace();
    await using web = await place.open(optionsOf(place));
    await using _ = await place.open({ ...optionsOf(place), shared: "client" });
    await web.close();
    assert.equal(place.kinds.at(-1), "closed");
  });

  test("with restore, the last close rejects in an outage, and the next open sends the rest", async () => {
    using place = new ArchivePlace();
    const [web, worker] = [await place.open(optionsOf(place)), await place.open(optionsOf(place))];
    place.setStore("down");
    await web.queue("default").push("one");
    await web.close();
    const message = /are only in \S+data until it is opened with the archive again. The cause: /;
    await assert.rejects(worker.close(), { code: "NOTARCHIVED", retryable: false, message });
    place.setStore("up");
    await (await place.open(optionsOf(place))).close();
    assert.equal(await place.archivedTasks(), 1);
  });

  test("a directory that is not shared rejects too, and is released", async () => {
    using place = new ArchivePlace();
    const options = { ...optionsOf(place), shared: false };
    const db = await place.open(options);
    place.setStore("down");
    await db.queue("default").push("one");
    await assert.rejects(db.close(), { code: "NOTARCHIVED" });
    place.setStore("up");
    await (await place.open(options)).close();
    assert.equal(await place.archivedTasks(), 1);
  });
});
