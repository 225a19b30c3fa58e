/** The README's programs, run as it says. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../../support/repository.ts";
import { freePort } from "../../support/resources.ts";
import { type Project, responds } from "./project.ts";

// @inputs README.md

export const readme = readFileSync(join(repository, "README.md"), "utf8");

export function blocksOf(language: string): string[] {
  const blocks = [...readme.matchAll(/^```(\w*)\n([\s\S]*?)^```$/gm)];
  return blocks.filter(([, kind]) => kind === language).map(([, , text = ""]) => text);
}

/** `runtime` is the command that runs a file. */
export async function runReadme(project: Project, runtime: string): Promise<void> {
  const port = String(await freePort());
  const [web = "", worker = "", order = "", ...others] = blocksOf("js");
  assert.deepEqual(others, []);
  project.write("web.mjs", web.replace("3000", port));
  project.write("worker.mjs", worker);
  project.write("order.mjs", order);
  const url = `http://127.0.0.1:${port}`;

  await using server = project.start(`${runtime} web.mjs`);
  await server.reaches(() => responds(url));
  assert.match(await (await fetch(`${url}/ann`)).text(), /^queued task \d+\n$/);
  await using working = project.start(`${runtime} worker.mjs`);
  await working.prints(/^sending to ann$/m);
  await server.end("SIGKILL");
  assert.equal(await project.run(`${runtime} order.mjs`), /\/\/ → (.*\n)/.exec(order)?.[1]);
  const [, list = "false"] = /`(npx truba queue list.*?)`/.exec(readme) ?? [];
  assert.match(await project.run(list), /^emails /m);
  await project.run(`npx truba queue push emails '{"to":"bob"}' --data data`);
  await working.prints(/^sending to bob$/m);
}
