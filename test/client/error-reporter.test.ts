/** How workers and session handlers report failures when there is no `onError`, or it fails. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { queue, session } from "../../src/client/definitions.ts";
import { open } from "../../src/embedded/open.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { until } from "../support/checks.ts";

const backoff = { first: "1ms", max: "1ms" } as const;

/** Returns a logger that records its warnings. */
function recordingLogger(): { lines: string[]; logger: typeof silentLogger } {
  const lines: string[] = [];
  const warn = (fields: object, message: string): void =>
    void lines.push(`${message} ${Object.keys(fields).join()}`);
  return { lines, logger: { ...silentLogger, warn } };
}

suite("failures without onError", () => {
  test("repeated failures of a handler are logged once", async () => {
    const { lines, logger } = recordingLogger();
    await using db = await open({ memory: true, logger });
    const jobs = db.queue(queue("jobs", { maxDeliveries: 5 }));
    await jobs.create();
    await jobs.push("resize cat.jpg");
    await using worker = jobs.work({ backoff }, () => {
      throw new Error("smtp is down");
    });
    await until(async () => (await jobs.count()).dead === 1, "it is dead");
    await worker.stop();
    const told = lines.filter((line) => line.includes("handler"));
    assert.deepEqual(told, [
      'the handler of queue "jobs" failed: smtp is down task,deliveries,error',
    ]);
  });

  test("a worker or session handler that waits, or stops with an error, is logged", async () => {
    const { lines, logger } = recordingLogger();
    await using db = await open({ memory: true, logger });
    const jobs = db.queue("jbos");
    const worker = jobs.work(() => {});
    await until(() =>
      lines.some((line) =>
        line.startsWith('the handler of queue "jbos" is waiting: there is no queue'),
      ),
    );
    const handling = db.sessions("chekout").handle(() => {});
    await until(() => lines.some((line) => line.includes('kind "chekout" is waiting: ')));
    await handling.stop();
    await jobs.create();
    await jobs.push("one");
    await until(async () => (await jobs.count()).waiting === 0);
    await jobs.delete();
    await until(() => lines.some((line) => /"jbos" is waiting: .* was deleted/.test(line)));
    await worker.stop();
    await db.close();
    await assert.rejects(jobs.work(() => {}).finished(), { code: "CLOSED" });
    assert.match(lines.join("\n"), /^the handler of queue "jbos" has stopped: .* is closed/m);
  });

  test("an onError that throws or rejects does not stop the worker", async () => {
    const { lines, logger } = recordingLogger();
    const steps = session("steps", { repeats: 1 });
    await using db = await open({ memory: true, logger, sessions: [steps] });
    const jobs = db.queue("default");
    let runs = 0;
    const fail = (): never => {
      runs++;
      throw new Error("smtp is down");
    };
    const throwing = jobs.work({ backoff, onError: () => fail() }, fail);
    const rejecting = db.sessions(steps).handle({ onError: async () => fail() }, fail);
    await jobs.push("a");
    await using owned = await db.sessions(steps).new("b");
    await owned.store(0);
    await until(() => runs >= 6, "the worker went on");
    await until(
      () => lines.some((line) => line.includes('onError of sessions of kind "steps" failed')),
      "it is told",
    );
    assert.ok(
      lines.some((line) => line.startsWith('onError of queue "default" failed: smtp is down')),
    );
    await throwing.stop();
    await rejecting.stop();
  });
});
