/** Every public name of the installed BullMQ is supported, ignored or refused. It needs no Redis. */
import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { after, before, suite, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import * as bullmq from "bullmq";
import { silentLogger } from "../../src/base/logger.ts";
import { type BullMq, type Job, type Queue, withTruba } from "../../src/bullmq.ts";
import { open, type Truba, TrubaError } from "../../src/index.ts";
import { pluck } from "../support/checks.ts";
import { type Declared, declaredIn } from "./declarations.ts";
import { jobFields } from "./observation.ts";
import {
  emptyMembers,
  events,
  ignoredEvents,
  ignoredOptions,
  members,
  options,
  unsetJobFields,
} from "./supported-names.ts";

const warnings: string[] = [];

/** A refusal counts only if it is logged once, and has an alternative other than a list of options. */
async function answerOf(call: () => unknown): Promise<string> {
  let how = "throws";
  try {
    const result = call();
    how = "rejects";
    await result;
    return "accepts";
  } catch (error) {
    const isRefusal = error instanceof TrubaError && error.code === "NOTSUPPORTED";
    if (!isRefusal || !/; (?!it takes|leave it out$).{10}/.test(error.message))
      return String(error);
    await setImmediate();
    const count = warnings.filter((text) => text === error.message).length;
    return count === 1 ? how : `is logged ${count} times`;
  }
}

/** The static methods of Job take a queue. */
function use(target: object, { name, kind }: Declared, queue: Queue): unknown {
  const member: unknown = Reflect.get(target, name);
  return kind === "value" ? member : Reflect.apply(member as () => unknown, target, [queue]);
}

function inheritedNames(prototype: object): string[] {
  if (prototype === EventEmitter.prototype || prototype === Object.prototype) return [];
  return [
    ...Object.getOwnPropertyNames(prototype),
    ...inheritedNames(Object.getPrototypeOf(prototype)),
  ];
}

const idle = async (): Promise<void> => {};

suite("the public names of BullMQ", () => {
  let db: Truba;
  let front: BullMq;
  let queue: Queue;
  let made: Record<keyof typeof events, EventEmitter> & { Job: Job };

  before(async () => {
    const logger = { ...silentLogger, warn: (_: object, text: string) => void warnings.push(text) };
    db = await open({ memory: true, logger });
    front = withTruba(db);
    queue = new front.Queue("q");
    made = {
      Queue: queue,
      Worker: new front.Worker("q", idle, { autorun: false }),
      QueueEvents: new front.QueueEvents("q", { autorun: false }),
      Job: await queue.add("a", 1),
    };
  });
  after(() => db.close());

  for (const owner of ["Queue", "Worker", "QueueEvents", "Job"] as const)
    test(`each member of ${owner} is supported or refused`, async () => {
      const declared = declaredIn(owner);
      for (const name of [
        ...inheritedNames(Reflect.get(bullmq, owner).prototype),
        ...members[owner],
      ])
        assert.ok(pluck(declared, "name").includes(name), `${name} is not declared`);
      for (const member of declared.filter(({ isPublic }) => isPublic)) {
        const { name, kind, isStatic } = member;
        const target = isStatic ? front[owner] : made[owner];
        // A job gains fields during its life. The scenarios compare them.
        if (owner === "Job" && [...jobFields, ...unsetJobFields].includes(name)) continue;
        assert.ok(name in target, `${name} is undefined`);
        if (!isStatic && [...members[owner], ...emptyMembers].includes(name)) continue;
        const answer = await answerOf(() => use(target, member, queue));
        assert.equal(
          `${name} ${answer}`,
          `${name} ${kind === "async method" ? "rejects" : "throws"}`,
        );
      }
    });

  for (const owner of ["Queue", "Worker", "QueueEvents"] as const)
    test(`each event of ${owner} is supported, ignored or refused`, async () => {
      const accepted = [];
      for (const { name } of declaredIn(`${owner}Listener`))
        if ((await answerOf(() => made[owner].on(name, () => {}))) !== "throws")
          accepted.push(name);
      assert.deepEqual(new Set(accepted), new Set([...events[owner], ...ignoredEvents]));
    });

  const add = (given: object) => queue.add("a", 1, given);
  const work = (given: object) => new front.Worker("w", idle, { autorun: false, ...given }).close();
  const takers: Record<
    keyof typeof options,
    [type: string | string[], (given: object) => unknown]
  > = {
    Queue: ["QueueOptions", (given) => new front.Queue("q", given).close()],
    Worker: ["WorkerOptions", work],
    QueueEvents: ["QueueEventsOptions", (given) => new front.QueueEvents("q", given).close()],
    limiter: ["RateLimiterOptions", (limiter) => work({ limiter })],
    settings: ["AdvancedOptions", (settings) => work({ settings })],
    add: ["JobsOptions", add],
    repeat: ["RepeatOptions", (given) => add({ repeat: { pattern: "0 0 1 1 *", ...given } })],
    changePriority: [["priority", "lifo"], (given) => made.Job.changePriority(given)],
    backoff: ["BackoffOptions", (given) => add({ backoff: { type: "fixed", ...given } })],
    deduplication: [
      "DeduplicationOptions",
      (given) => add({ deduplication: { id: "d", ...given } }),
    ],
    removeOnComplete: ["KeepJobs", (removeOnComplete) => add({ removeOnComplete })],
    removeOnFail: ["KeepJobs", (removeOnFail) => add({ removeOnFail })],
    retry: ["RetryOptions", (given) => made.Job.retry("failed", given)],
    // Its type has no name.
    retryJobs: [options.retryJobs, (given) => queue.retryJobs(given)],
    obliterate: ["ObliterateOpts", (given) => queue.obliterate(given)],
    upsertJobScheduler: [
      "RepeatOptions",
      (given) => queue.upsertJobScheduler("s", { pattern: "0 0 1 1 *", ...given }),
    ],
  };

  for (const taker of Object.keys(takers) as (keyof typeof takers)[])
    test(`each option of ${taker} is supported, ignored or refused`, async () => {
      const [type, give] = takers[taker];
      const names = Array.isArray(type) ? type : pluck(declaredIn(type), "name");
      const ignored = ignoredOptions[taker] ?? [];
      // BullMQ 5 takes these two from the options of its cron parser.
      for (const name of [...options[taker], ...ignored])
        assert.ok([...names, "tz", "utc"].includes(name), name);
      for (const name of names.filter((each) => !options[taker].includes(each))) {
        const answer = `${name} ${await answerOf(() => give({ [name]: 1 }))}`;
        assert.match(answer, ignored.includes(name) ? /^\w+ accepts$/ : /^\w+ (throws|rejects)$/);
      }
      const unknown = async () => give({ unheardOf: 1 });
      if (taker === "add" || taker === "settings") {
        await unknown();
        return;
      }
      if (!(taker in events)) return assert.rejects(unknown, { code: "NOTSUPPORTED" });
      await unknown().then(() => setImmediate());
      assert.match(
        String(warnings.at(-1)),
        new RegExp(`ignores the option unheardOf of ${taker},`),
      );
    });

  test("unsupported uses of supported names are refused, and add no job", async () => {
    const counts = await queue.getJobCounts();
    const lifo = { lifo: true } as object;
    const uses = [
      () => new front.FlowProducer(),
      () => new front.Job(queue as never, "a", 1, {}),
      () => new front.Worker("q", "./processor.js" as never),
      () => new front.Worker("q", null as never),
      () => new front.Queue("q", { defaultJobOptions: lifo }),
      () => queue.addBulk([{}, lifo].map((opts) => ({ name: "a", data: 1, opts }))),
      () => queue.addBulk([{ name: "a", data: 1, opts: { repeat: { every: 1_000 } } }]),
      () => add({ repeat: { every: 999 } }),
      ...["limit", "startDate", "endDate"].map(
        (name) => () => add({ repeat: { every: 1_000, [name]: 1 } }),
      ),
      () => add({ repeat: { every: 1_000 }, deduplication: { id: "d" } }),
      () => add({ group: { id: "g" } }),
      () => work({ group: {} }),
      () => made.Job.updateData(2),
      () => made.Job.moveToDelayed(0),
      () => made.Job.moveToWait(),
      () => queue.retryJobs({ state: "completed" as never }),
      () => queue.getDelayedCount(1 as never),
      () => queue.getJobs("repeat"),
      () => made.Job.retry("completed" as never),
      () => made.Job.retry("failed", { resetAttemptsStarted: true }),
      () => made.Job.updateProgress(1),
    ];
    for (const call of uses) assert.match(await answerOf(call), /^(throws|rejects)$/, String(call));
    assert.deepEqual(await queue.getJobCounts(), counts);
  });
});
