/** Compiles and runs the programs of the last release's manual on this source. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { TestNode } from "../../client/test-node.ts";
import { ExampleFolder, examplesOf } from "../../support/docs/docs-examples.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

/** Its programs need the application's tables in PostgreSQL, so they are only compiled. */
const postgresPage = "docs/guides/transactions.md";

type Step = readonly [before: string | RegExp, after: string];

/** The steps that CHANGELOG.md asks of these programs. All others must run unchanged. */
const steps: Readonly<Record<string, readonly Step[]>> = {
  "docs/guides/records.md": [["set(key, task.value,", "set(key, task.bytes(),"]],
  "docs/reference/api.md": [
    ["new TextDecoder().decode(task?.value)", "task?.text()"],
    ["task?.nack();", "task?.nack({ delay: 0 });"],
  ],
  "docs/reference/workflows.md": [
    // A deploy repeats the failed items after the loop.
    ["payrolls.work({ onError() {} }, async", "const old = payrolls.work({ onError() {} }, async"],
    [
      /const \{ calls \} = await payrolls\.retry\([^]*?\["pay ann"\] \}\);\n/,
      `await old.stop();
payrolls.work(async (ctx) => {
  const unpaid: string[] = [];
  for (const name of ["ann", "bob"])
    await ctx.step(\`pay \${name}\`, () => {}).catch(() => unpaid.push(name));
  for (const name of unpaid) await ctx.step(\`repay \${name}\`, () => console.log("paid", name));
});
await payrolls.retry(id);
`,
    ],
    ["const { calls } = await offers.retry(", "const { calls, plan } = await offers.retry("],
    ['offers.retry(id, { from: "price" });', 'offers.retry(id, { from: "price", plan });'],
  ],
};

/** `release` is a checkout. Resolves with the number of programs. */
export async function assertManualHolds(release: string): Promise<number> {
  const all = globSync("docs/**/*.md", { cwd: release }).flatMap((path) => {
    let page = readFileSync(join(release, path), "utf8");
    for (const [before, after] of steps[path] ?? []) page = page.replace(before, after);
    return examplesOf(page).map((example) => ({ ...example, path }));
  });
  const runnable = all.filter(({ path }) => path !== postgresPage);
  assert.ok(runnable.length >= 20, `found only ${runnable.length} programs`);
  await using node = await TestNode.start({ sessions: [] });
  using compiled = new TemporaryDirectory();
  using running = new TemporaryDirectory();
  assert.equal(await new ExampleFolder(compiled.path, all, {}, release).typeErrors(), "");
  const ports = { "127.0.0.1:8765": node.address, "http://127.0.0.1:8080": await node.httpUrl() };
  const outcomes = await new ExampleFolder(running.path, runnable, ports, release).outcomes();
  for (const [i, { path, line, expected }] of runnable.entries())
    assert.deepEqual(
      { path, line, ...outcomes[i] },
      { path, line, printed: expected, error: undefined },
    );
  return all.length;
}
