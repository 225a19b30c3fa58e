/** An archive whose store fails, or whose node cannot keep the entries for it. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { pieceKey } from "../../../src/node/archive/archive-format.ts";
import { segmentFile } from "../../../src/wal/segment.ts";
import { Site, denied, down, hanging, healthy, segmentBytes } from "./archive-machines.ts";

suite("an archive with a healthy store", () => {
  test("a lost disk costs at most the last second, and that second is one request", async () => {
    const site = new Site();
    const machine = await site.running();
    machine.requestsCount = 0;
    for (let task = 2; task <= 9; task++) {
      await machine.push(task);
      await site.pass(100);
    }
    assert.equal(machine.report.lagMs, 800);
    await site.pass(202);
    assert.deepEqual([machine.report.lagMs, machine.requestsCount], [0, 1]);
    machine.kill();
    assert.deepEqual(await site.restoredTasks(), [1, 2, 3, 4, 5, 6, 7, 8, 9]);
  });

  test("an idle node sends nothing, or with restore a sign of life every 10 s", async () => {
    for (const restore of [false, true]) {
      const site = new Site();
      const machine = await site.running({ restore });
      await site.pass(5_000);
      const before = site.pieces.length;
      machine.requestsCount = 0;
      await site.pass(300_000);
      await machine.archived();
      if (restore) assert.equal(site.pieces.length - before, 30);
      else assert.equal(machine.requestsCount, 0);
    }
  });

  test("a stop sends the rest of the log, and the next start continues the history", async () => {
    const site = new Site();
    const machine = await site.running();
    await machine.push(2);
    await machine.stop();
    assert.equal(site.pieces.at(-1)?.kind, "closed");
    assert.deepEqual(await site.restoredTasks(), [1, 2]);
    await machine.start();
    await machine.push(3);
    await machine.stop();
    assert.deepEqual(await site.restoredTasks(), [1, 2, 3]);
    assert.deepEqual([site.keys("bases").length, site.gaps, machine.log], [1, [], ""]);
  });

  test("a short disk makes no gap while the store keeps up", async () => {
    const site = new Site();
    const machine = await site.running();
    await machine.churn(4);
    machine.files.capacityBytes -= machine.node.wal.spareBytes - 2 * segmentBytes;
    await machine.churn(10);
    assert.deepEqual(site.gaps, []);
  });
});

suite("an archive in an outage", () => {
  for (const [name, fate] of Object.entries({ down, hanging, denied })) {
    test(`writes and checkpoints go on while the store is ${name}, also after a kill`, async () => {
      const site = new Site();
      const machine = await site.running();
      machine.fateOf = fate;
      await machine.push(2);
      const duringMs = await site.moment();
      await machine.churn(6);
      await site.pass(100_000);
      assert.ok(machine.node.checkpoints.completed > 0);
      assert.ok(machine.report.heldBytes >= 5 * segmentBytes);
      assert.match(machine.log, /writes are not archived, and wait in the log: s3:/);
      machine.kill();
      await machine.start();
      assert.ok(machine.report.lagMs > 100_000, "the lag survives a restart");
      await machine.push(3);
      await machine.churn(2);
      machine.fateOf = healthy;
      await machine.archived();
      const { lagMs, heldBytes, problem } = machine.report;
      assert.deepEqual([lagMs, heldBytes, problem, site.gaps], [0, 0, undefined, []]);
      assert.ok(machine.node.wal.statistics.liveSegments <= 2);
      assert.deepEqual(await site.restoredTasks(), [1, 2, 3]);
      assert.deepEqual(await site.restoredTasks(duringMs), [1, 2]);
    });

    test(`a stop says what remains while the store is ${name}`, async () => {
      const site = new Site();
      const machine = await site.running();
      machine.fateOf = fate;
      await machine.push(2);
      const writtenMs = site.clock.wallMs();
      const rejected = assert.rejects(machine.archive.archived(), { code: "STOPPED" });
      await machine.stop();
      await rejected;
      assert.ok(site.clock.wallMs() - writtenMs <= limits.archiveCloseMaxMs);
      assert.match(machine.log, new RegExp(`since ${new Date(writtenMs).toISOString()} are not`));
      machine.fateOf = healthy;
      await (await machine.start()).stop();
      assert.deepEqual(await site.restoredTasks(), [1, 2]);
    });

    test(`a short disk gets a gap, and refuses no write, while the store is ${name}`, async () => {
      const site = new Site();
      const machine = await site.running();
      const beforeMs = must(site.pieces.at(-1)).timeMs;
      machine.files.capacityBytes = 16 * segmentBytes;
      await site.pass(limits.diskCheckEveryMs);
      machine.fateOf = fate;
      await machine.churn(20);
      await machine.push(2);
      const duringMs = await site.moment();
      await machine.churn(20);
      machine.fateOf = healthy;
      await machine.archived();
      assert.deepEqual([...new Set(site.gaps)], ["the disk was running short"]);
      assert.deepEqual(await site.restoredTasks(), [1, 2]);
      assert.deepEqual(await site.restoredTasks(beforeMs), [1]);
      await assert.rejects(site.restore(duringMs), /the disk was running short/);
    });
  }

  test("a piece whose answer is lost is stored once", async () => {
    const site = new Site();
    const machine = await site.running();
    const seen = new Set<string>();
    machine.fateOf = ({ verb, key }) => {
      assert.notEqual(verb, "list", "equal bytes prove the success");
      return seen.size < seen.add(key).size ? { error: "NOCONNECTION" } : {};
    };
    for (const task of [2, 3]) {
      await machine.push(task);
      await machine.archived();
    }
    assert.equal(seen.size, 2);
    assert.deepEqual(await site.restoredTasks(), [1, 2, 3]);
  });

  test("a piece of a killed process may arrive after the next start has read the end", async () => {
    const site = new Site();
    const machine = await site.running();
    await site.pass(2_000);
    machine.fateOf = () => ({ arrivalsMs: [500], answerMs: 600 });
    await machine.push(2);
    await site.pass(10);
    machine.kill();
    machine.fateOf = ({ key, verb }) =>
      verb === "create" && key.startsWith("log/") ? { arrivalsMs: [900], answerMs: 901 } : {};
    await machine.start();
    await machine.push(3);
    await machine.archived();
    assert.deepEqual([await site.restoredTasks(), site.gaps], [[1, 2, 3], []]);
  });

  test("a damaged segment that was not sent gets a gap, and leaves the log", async () => {
    const site = new Site();
    const machine = await site.running();
    machine.fateOf = down;
    await machine.churn(2);
    await machine.push(2);
    const { segment, offset } = machine.node.wal.entriesEnd;
    // The seal ends this page, which a direct write would repeat from memory.
    await site.pass(2_000);
    machine.files.flipBit(`data/wal/${segmentFile(segment)}`, offset - 20, 0);
    machine.fateOf = healthy;
    await machine.archived();
    assert.match(String(site.gaps), /the log could not be read \(.*\.wal is damaged at offset/);
    assert.deepEqual(await site.restoredTasks(), [1, 2]);
    await machine.stop();
    assert.deepEqual(await (await machine.start()).tasks(), [1, 2]);
  });

  test("a start without the option keeps the segments for a day", async () => {
    for (const offMs of [3_600_000, limits.archiveOffMaxMs]) {
      const site = new Site();
      const machine = await site.running();
      await machine.stop();
      await machine.start("off");
      await machine.push(2);
      await machine.churn(4);
      await assert.rejects(machine.archived(), /was opened without that option/);
      await machine.stop();
      await site.pass(offMs);
      await machine.start("off");
      await site.pass(1_000);
      const isKept = offMs < limits.archiveOffMaxMs;
      const { state, lagMs, heldBytes } = machine.report;
      assert.deepEqual([state, lagMs >= offMs, heldBytes > 0], ["off", true, isKept]);
      await machine.stop();
      await (await machine.start()).archived();
      assert.deepEqual(site.gaps, isKept ? [] : ["the directory ran without it for 1d"]);
      assert.deepEqual(await site.restoredTasks(), [1, 2]);
    }
  });

  test("deleting archive.state ends the archive, even under a running node", async () => {
    const site = new Site();
    const machine = await site.running();
    await machine.stop();
    await machine.start("off");
    await machine.churn(4);
    machine.files.unlinkSync("data/archive.state");
    await site.pass(1_000);
    assert.deepEqual([machine.archive.report, machine.node.wal.heldSegments], [undefined, 0]);
    await machine.stop();
    assert.equal((await machine.start("off")).node.archive, undefined);
  });

  test("a stop notices an archive that has just been emptied", async () => {
    const site = new Site();
    const machine = await site.running();
    site.objects.clear();
    await machine.stop();
    assert.match(machine.log, /are not archived.*has no base/);
  });

  test("a store whose listing lacks a piece is asked with pauses, and reported", async () => {
    const site = new Site();
    const machine = await site.running();
    const keys = [...site.objects.keys()];
    site.objects.set(pieceKey(must(site.pieces.at(-1)).number + 1), Buffer.from("unlisted"));
    site.objects.keys = () => keys.values();
    await machine.push(2);
    await site.pass(3_000);
    assert.match(String(machine.report.problem), /exists, but is not listed/);
    assert.ok(machine.requestsCount < 200);
  });

  test("a disk error without a known name does not stop the node", async () => {
    const machine = await new Site().running();
    await machine.stop();
    const quota = Object.assign(new Error("quota"), { code: "UNKNOWN", syscall: "rename" });
    const rename = machine.files.rename.bind(machine.files);
    machine.files.rename = (from, to) =>
      to.endsWith("archive.state") ? Promise.reject(quota) : rename(from, to);
    await (await machine.start()).churn(1);
    assert.equal(machine.report.problem, "quota");
  });

  test("an archive that was emptied, or lost its base or a recent piece, is made whole", async () => {
    const losses = [
      (site: Site) => site.objects.clear(),
      (site: Site) => site.objects.delete(must(site.keys("bases")[0])),
      (site: Site) => site.objects.delete(must(site.keys("parts")[0])),
      (site: Site) => site.objects.delete(must(site.keys("log").at(-1))),
      (site: Site) => site.objects.delete(must(site.keys("log").at(-2))),
      (site: Site) => site.objects.get(must(site.keys("log").at(-1)))?.fill(0, 30),
    ];
    for (const [at, lose] of losses.entries()) {
      const site = new Site();
      const machine = await site.running();
      await site.pass(limits.archiveCheckEveryMs);
      lose(site);
      if (at >= 2) {
        machine.kill();
        await machine.start();
      }
      await machine.push(2);
      await machine.archived();
      assert.deepEqual(await site.restoredTasks(), [1, 2], String(lose));
    }
  });
});
