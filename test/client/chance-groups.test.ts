/** Atomic groups whose names have no common tag. */
import assert from "node:assert/strict";
import { suite, test, type TestContext } from "node:test";
import { HttpChannel } from "../../src/client/http/http-channel.ts";
import { open, type Truba, type WorkflowContext } from "../../src/index.ts";
import { until } from "../support/checks.ts";
import { ways, world } from "./ways.ts";

const remedies = /one tag in braces.*new database with one partition/;

function warningsOf(t: TestContext): string[] {
  const warnings: string[] = [];
  t.mock.method(console, "warn", (text: string) => warnings.push(text));
  return warnings;
}

/** Signs up 20 users, and returns the errors. */
async function signUp(db: Truba, tag: string): Promise<Error[]> {
  const errors: Error[] = [];
  await db.queue(`${tag}emails`).create();
  for (let user = 1; user <= 20; user++)
    await db
      .atomic((group) => {
        group.records().set(`${tag}user:${user}`, "signed up");
        group.queue(`${tag}emails`).push("welcome");
      })
      .catch((error) => errors.push(error));
  // The check of the partitions was sent before this request.
  await db.where("key");
  return errors;
}

suite("an atomic group without a common tag", () => {
  for (const way of ways)
    test(`warns once when it succeeds by chance, and names the remedies of CROSSSLOT, ${way}`, async (t) => {
      const warnings = warningsOf(t);
      await using here = await world(way, { partitions: 4 });
      assert.deepEqual([await signUp(here.db, "{shop}"), warnings], [[], []]);
      const errors = await signUp(here.db, "");
      assert.ok(errors.length > 0 && errors.length < 19);
      assert.match(String(errors[0]), remedies);
      await until(() => warnings.length > 0);
      assert.equal(warnings.length, 1);
      assert.match(String(warnings[0]), /by chance: "user:\d+" and "emails"/);
      assert.match(String(warnings[0]), remedies);
    });

  test("warns with two partitions", async (t) => {
    const warnings = warningsOf(t);
    await using db = await open({ memory: true, partitions: 2 });
    await signUp(db, "");
    assert.equal(warnings.length, 1);
  });

  test("asks for the partitions only once, even if a proxy refuses that", async (t) => {
    await using here = await world("over HTTP", { partitions: 4 });
    const asking = t.mock.method(HttpChannel.prototype, "where", () => Promise.reject(new Error()));
    await assert.rejects(signUp(here.db, ""));
    // The other call is that of signUp itself.
    assert.equal(asking.mock.callCount(), 2);
  });

  test("does not warn with one partition", async (t) => {
    const warnings = warningsOf(t);
    await using db = await open({ memory: true });
    assert.deepEqual([await signUp(db, ""), warnings], [[], []]);
  });

  for (const isMap of [false, true])
    test(`warns in a workflow, but only of the program's own names; in a map: ${isMap}`, async (t) => {
      const warnings = warningsOf(t);
      await using here = await world("in process", { partitions: 4 });
      const flows = here.db.workflows("sign-up");
      flows.work(async (ctx, tag: string) => {
        const write = (scope: WorkflowContext, user: number) =>
          scope
            .atomic(`user ${user}`, (group) => {
              group.records().set(`${tag}user:${user}`, "signed up");
              group.records().set(`${tag}latest`, String(user));
            })
            .catch(() => {});
        const users = [1, 2, 3, 4, 5, 6, 7, 8];
        if (isMap) await ctx.map("users", users, (scope, user) => write(scope, user));
        else for (const user of users) await write(ctx, user);
      });
      for (const id of ["a", "b", "c", "d", "e"]) {
        await flows.start("{shop}", { id });
        await flows.result(id);
      }
      assert.equal(warnings.join(), "");
      await flows.result((await flows.start("")).id);
      assert.equal(warnings.length, 1);
      assert.match(String(warnings[0]), /by chance: "user:\d" and "latest"/);
    });
});
