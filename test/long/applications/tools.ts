/** The tour under loaders, bundlers, test runners and other runtimes. None has a setting for Truba. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { transformSync } from "esbuild";
import { Client, textOf } from "../../support/processes/client.ts";
import { oneJob } from "../../support/processes/package-bullmq.ts";
import { repository } from "../../support/repository.ts";
import { guideBlock } from "./guide.ts";
import { Project } from "./project.ts";
import { runReadme } from "./readme.ts";

// @inputs test/long/applications/tour.mjs

const tour = readFileSync(join(import.meta.dirname, "tour.mjs"), "utf8");
export const tourProgram = `${tour}\ntour({ listens: !process.argv[2] }).then(console.log);`;
const asTest = `${tour}\ntest("tour", async () => console.log(await tour()), 200_000);`;
const jobTest = `const { open, TrubaError } = require("truba"), { withTruba } = require("truba/bullmq");
  test("truba/bullmq", () => { ${oneJob} return ended; }, 200_000);`;

function writeTour(project: Project): void {
  project.write("main.mjs", tourProgram);
  project.write("main.ts", tourProgram);
  project.write("tour.test.js", transformSync(asTest, { format: "cjs" }).code);
  project.write("job.test.js", jobTest);
  project.write("tour.spec.mjs", asTest);
}

/** A bundle must not need the installed packages. */
const alone = "&& rm -r node_modules && node";

/** The packages to install, and the command. */
export const tools = {
  tsx: ["tsx", "npx tsx main.ts"],
  jest: ["jest@30", "npx jest tour.test.js && npx jest job.test.js | grep 'sum 3 true'"],
  vitest: ["vitest@5 jsdom@31", "npx vitest run --globals --environment jsdom tour.spec.mjs"],
  esbuild: [
    "esbuild",
    `npx esbuild main.mjs --bundle --platform=node --outfile=out.cjs ${alone} out.cjs`,
  ],
  "esbuild-esm": [
    "esbuild",
    `npx esbuild main.mjs --bundle --platform=node --format=esm --outfile=out.mjs ${alone} out.mjs without-listen`,
  ],
  rollup: [
    "rollup@5 @rollup/plugin-node-resolve @rollup/plugin-commonjs",
    `npx rollup main.mjs -p node-resolve -p commonjs --format cjs --dir out ${alone} out/main.js`,
  ],
  webpack: [
    "webpack@5 webpack-cli",
    `npx webpack ./main.mjs --target node --mode production ${alone} dist/main.js`,
  ],
} as const;

export async function checkTool(
  [packages, command]: readonly [string, string],
  tarball: string,
): Promise<string> {
  using project = new Project();
  writeTour(project);
  await project.install(`${tarball} ${packages}`);
  const output = await project.run(command);
  assert.match(output, /^ *toured$/m);
  assert.doesNotMatch(output, /did not exit|Unhandled/);
  return packages;
}

/** Installs the last commit as the guide says, from a fresh clone. Returns pnpm's version. */
export async function checkPnpm(): Promise<string> {
  using outside = new Project();
  await outside.install("pnpm@10");
  await outside.run(`git clone --quiet "${repository}" truba`);
  using project = new Project();
  const commands = guideBlock("Installing with pnpm", "docs/reference/platforms.md");
  const install = project.start(commands.replaceAll("../truba", join(outside.path, "truba")), {
    PATH: `${outside.path}/node_modules/.bin:${process.env["PATH"]}`,
    XDG_CACHE_HOME: outside.path,
    XDG_DATA_HOME: outside.path,
    XDG_STATE_HOME: outside.path,
  });
  assert.equal(await install.exit(), 0, install.output);
  assert.doesNotMatch(install.output, /Ignored build scripts/);
  await runReadme(project, "node");
  writeTour(project);
  assert.equal(await project.run("node main.mjs"), "toured\n");
  return (await outside.run("npx pnpm --version")).trim();
}

/** The command that installs it, and the command that runs a file. */
export const runtimes = {
  node26: ["micromamba create -y -q -p ./node -c conda-forge nodejs=26", "node/bin/node"],
  "bun1.3": ["npm install --no-audit bun@1.3", "node_modules/.bin/bun"],
  bun: ["npm install --no-audit bun", "node_modules/.bin/bun"],
  "deno2.8": ["npm install --no-audit deno@2.8", "node_modules/.bin/deno run -A"],
  deno: ["npm install --no-audit deno", "node_modules/.bin/deno run -A"],
} as const;

/** Returns the runtime's version, or `undefined` if it does not install. */
export async function checkRuntime(
  [install, runtime]: readonly [string, string],
  tarball: string,
): Promise<string | undefined> {
  using project = new Project();
  await project.install(tarball);
  if ((await project.start(install).exit()) !== 0) return undefined;
  await runReadme(project, runtime);
  writeTour(project);
  assert.equal(await project.run(`${runtime} main.mjs`), "toured\n");

  const flags = "--data data --listen 127.0.0.1:0 --http 127.0.0.1:0 --max-memory 512MiB";
  await using server = project.start(
    `exec ${runtime} node_modules/truba/dist/cli/main.js serve ${flags}`,
  );
  await server.prints(/ready on/);
  const [, address, url] = /ready on (\S+), (\S+),/.exec(server.output) ?? [];
  await project.run(`npx truba bench -a ${address} -c 4 -n 4000 -k 100 -s 50000`);
  using client = await Client.connect(Number(address?.split(":")[1]));
  assert.match(textOf(await client.call("INFO")), /used_memory/);
  assert.equal((await fetch(`${url}/metrics`)).status, 200);
  await server.end("SIGTERM");
  assert.match(server.output, /stopped/);
  return (await project.run(`${runtime.split(" ")[0]} --version`)).split("\n")[0];
}
