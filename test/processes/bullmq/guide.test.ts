/** The parts of the guide that need BullMQ or a package, which the manual's own examples lack. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { withTruba } from "../../../src/bullmq.ts";
import { open } from "../../../src/index.ts";
import { noRedis, onRedis } from "../../bullmq/redis-system.ts";
import { Program } from "../../support/processes/library-program.ts";
import { repository } from "../../support/repository.ts";

// @inputs docs/guides/from-bullmq.md examples/bullmq-override/truba-bullmq/

const local = "examples/bullmq-override/truba-bullmq";

function blockIn(language: string): string {
  const guide = readFileSync(join(repository, "docs/guides/from-bullmq.md"), "utf8");
  return must(guide.split(`\`\`\`${language}\n`)[1]?.split("```")[0]);
}

test("the guide shows the local package of the example", () => {
  const files = { json: "package.json", javascript: "index.js", typescript: "index.d.ts" };
  for (const [language, name] of Object.entries(files))
    assert.equal(blockIn(language), readFileSync(join(repository, local, name), "utf8"));
});

test("the local package exports all that withTruba returns", async () => {
  await using db = await open({ memory: true });
  const exported = [...blockIn("javascript").matchAll(/^exports\.(\w+) = bullmq\.\1;/gm)];
  assert.deepEqual(new Set(exported.map(([, name]) => name)), new Set(Object.keys(withTruba(db))));
});

test("the guide's drain runs each job in Redis, and no scheduler", { skip: noRedis }, async () => {
  await using redis = await onRedis();
  const source = `${blockIn("js")}
    import { Redis } from "ioredis6";
    const connection = new Redis(${redis.port}, "127.0.0.1", { maxRetriesPerRequest: null });
    const queue = new Queue("q", { connection });
    await queue.upsertJobScheduler("yearly", { pattern: "0 0 1 1 *" });
    const jobs = { plain: {}, urgent: { priority: 1 }, late: { delay: 1200 }, bad: { attempts: 2 } };
    for (const [name, opts] of Object.entries(jobs)) await queue.add(name, 1, opts);
    const runs = [];
    const failed = await drainRedis("q", async ({ name }) => {
      runs.push(name);
      if (name === "bad") throw new Error("no");
    }, { connection });
    console.log("ran", runs.sort().join(), "failed", failed.map(({ name }) => name).join());`;
  await using program = new Program(["--input-type=module", "--eval", source], repository);
  assert.ok(await program.says(/^ran .*\n/m), program.text);
  assert.match(program.text, /^ran bad,bad,late,plain,urgent failed bad$/m);
});
