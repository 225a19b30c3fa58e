/** Follows the README as a new user would: installs the package, runs the programs, opens the console. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { byRound } from "../round.ts";
import { pack } from "./fixtures/packed.ts";
import { freePort, TemporaryDirectory } from "./fixtures/program.ts";

const repository = join(import.meta.dirname, "..", "..");
const page = readFileSync(join(repository, "README.md"), "utf8");
const unreachable = /ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ECONNRESET|ETIMEDOUT|ENOTCACHED/;
const commands = ["npm", "git"].filter(
  (name) =>
    !(process.env["PATH"] ?? "").split(":").some((folder) => existsSync(join(folder, name))),
);

function blocksOf(language: string): string[] {
  const blocks = [...page.matchAll(/^```(\w*)\n([\s\S]*?)^```$/gm)];
  return blocks.filter(([, kind]) => kind === language).map(([, , text = ""]) => text);
}

/** A shell in the new user's project. */
class Shell {
  readonly #children: ChildProcess[] = [];
  readonly #options: { cwd: string; env: NodeJS.ProcessEnv };

  constructor(cwd: string, environment: Readonly<Record<string, string>>) {
    // The variables that npm sets for its scripts must not reach the nested npm.
    const own = Object.entries(process.env).filter(([name]) => !/^(npm_|TRUBA_)/i.test(name));
    this.#options = { cwd, env: { ...Object.fromEntries(own), ...environment } };
  }

  /** Runs a command until it exits, or until its output matches `until`. */
  async run(text: string, until?: RegExp): Promise<{ code: number | null; all: string }> {
    const child = spawn("sh", ["-e", "-c", text], { ...this.#options, detached: true });
    this.#children.push(child);
    let all = "";
    child.stdout.setEncoding("utf8").on("data", (chunk: string) => (all += chunk));
    child.stderr.setEncoding("utf8").on("data", (chunk: string) => (all += chunk));
    const ended = new Promise<void>((resolve) => child.once("close", () => resolve()));
    const isOver = (): boolean => child.exitCode !== null || until?.test(all) === true;
    if (until === undefined) await ended;
    else while (!isOver()) await sleep(20);
    return { code: child.exitCode, all };
  }

  [Symbol.dispose](): void {
    for (const { pid, exitCode } of this.#children)
      if (pid !== undefined && exitCode === null) process.kill(-pid, "SIGKILL");
  }
}

suite("the README", () => {
  const skip =
    commands.length > 0
      ? `not installed: ${commands.join(", ")}`
      : !existsSync(join(repository, ".git")) && "this is not a clone";

  test("installs the package, runs the programs and serves the console", { skip }, async (t) => {
    using place = new TemporaryDirectory();
    const project = join(place.path, "project");
    mkdirSync(project);
    writeFileSync(join(project, "package.json"), "{}\n");
    symlinkSync(repository, join(place.path, "truba"));
    const http = `127.0.0.1:${await freePort()}`;
    using shell = new Shell(project, { TRUBA_LISTEN: "127.0.0.1:0", TRUBA_HTTP: http });

    // Installing from git builds the package again, so the short round installs the tarball.
    const install = byRound({
      short: () => `npm install --prefer-offline --no-audit ${pack(place.path).tarball}`,
      long: () => blocksOf("sh").join(""),
    });
    const installed = await shell.run(install());
    if (unreachable.test(installed.all)) return t.skip("npm cannot reach a registry");
    assert.equal(installed.code, 0, installed.all);
    assert.doesNotMatch(installed.all, /EBADENGINE/);

    assert.equal(blocksOf("js").length, 2);
    for (const program of blocksOf("js")) {
      writeFileSync(join(project, "program.mjs"), program);
      const { code, all } = await shell.run("node program.mjs");
      assert.deepEqual([code, all], [0, /\/\/ → (.*\n)/.exec(program)?.[1]]);
    }

    const [, serve = ""] = /`(npx truba serve.*?)`/.exec(page) ?? [];
    const served = await shell.run(serve, /ready on/);
    assert.equal(served.code, null, served.all);
    assert.match(await (await fetch(`http://${http}/`)).text(), /page\.js/);
    assert.match(await (await fetch(`http://${http}/v1/queues`)).text(), /"emails"/);
  });

  test("has no broken link", () => {
    const links = [...page.matchAll(/\]\((?!https?:)([^)#]+)[^)]*\)/g)].map(
      ([, link = ""]) => link,
    );
    assert.deepEqual(
      links.filter((link) => !existsSync(join(repository, link))),
      [],
    );
  });
});
