/** A condition, selector or address that is `undefined` or `null` is refused, and changes nothing. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { json, queue } from "../../src/client/definitions.ts";
import { workflow } from "../../src/client/workflows/definition.ts";
import { open } from "../../src/embedded/open.ts";
import { refusal } from "../support/checks.ts";
import { TemporaryDirectory } from "../support/resources.ts";
import { noTasks } from "./ways.ts";

type Calls = readonly (readonly [names: string, call: (options: never) => unknown])[];

async function assertRefused(calls: Calls, code: string): Promise<void> {
  for (const [names, call] of calls)
    for (const name of names.split(" "))
      for (const value of [undefined, null]) {
        const error = await refusal(() => call({ [name]: value } as never));
        assert.match(error.message, new RegExp(`\\b${name} of .* is ${value}; (pass|set) `));
        assert.equal(error.code, code);
      }
}

suite("an option without a value", () => {
  test("a condition or selector is refused, and the call has no effect", async () => {
    await using db = await open({ memory: true });
    const definition = queue("jobs");
    const jobs = db.queue(definition);
    await jobs.create();
    const { task } = await jobs.push("dead");
    await (await jobs.pop())?.nack({ dead: true });
    await jobs.push("waiting");
    const records = db.records();
    await records.set("k", "old");
    const document = db.document("d");
    await document.put("old");
    const runs = db.workflows(workflow("w"));
    const conditions = "ifVersion ifAbsent ifPresent";
    await assertRefused(
      [
        [conditions, (given) => records.set("k", "new", given)],
        ["ifVersion", (given) => records.delete("k", given)],
        ["task key match", (given) => jobs.revive(given)],
        ["state keepDelayed", (given) => jobs.purge(given)],
        ["state", (given) => jobs.cancel(task, given)],
        ["state to", (given) => jobs.move(task, given)],
        ["from plan dryRun", (given) => runs.retry("r", given)],
        ["ifHash dryRun", (given) => document.put("new", given)],
        ["ifHash dryRun", (given) => document.patch([], given)],
        [conditions, (given) => db.atomic((all) => void all.records().set("k", "new", given))],
        ["ifVersion", (given) => db.atomic((all) => void all.records().delete("k", given))],
        ["state", (given) => db.atomic((all) => void all.queue(definition).cancel(task, given))],
        ["state to", (given) => db.atomic((all) => all.queue(definition).move(task, given))],
      ],
      "BADVALUE",
    );
    assert.deepEqual(await jobs.count(), { ...noTasks, waiting: 1, dead: 1 });
    assert.equal((await records.get("k"))?.text(), "old");
    assert.equal((await document.get()).value, "old");
  });

  test("an address or a list of tokens is refused", async () => {
    await using db = await open({ memory: true });
    await assertRefused(
      [
        ["log logSchema archive", (given: object) => open({ memory: true, ...given })],
        ["tokens", (given: object) => db.listen({ port: 0, ...given })],
      ],
      "BADCONFIG",
    );
    using folder = new TemporaryDirectory();
    const archived = (given: object) =>
      open(`${folder.path}/data`, { archive: { url: `${folder.path}/archive`, ...given } });
    await assertRefused([["endpoint", archived]], "BADCONFIG");
  });

  test("the advice for ifVersion and ifHash loses no concurrent update", async () => {
    await using db = await open({ memory: true });
    const counters = db.records({ schema: json<number>() });
    async function increment(): Promise<unknown> {
      const old = await counters.get("visits");
      const next = (old?.value ?? 0) + 1;
      return counters.set("visits", next, { ifVersion: old?.version ?? 0 }).catch(increment);
    }
    await Promise.all(Array.from({ length: 10 }, increment));
    assert.equal((await counters.get("visits"))?.value, 10);
    await db.document("new").put(1, { ifHash: "none" });
    await assert.rejects(db.document("new").put(2, { ifHash: "none" }), { code: "HASHCONFLICT" });
  });
});
