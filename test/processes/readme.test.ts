/** The README, as a newcomer follows it: each block of commands and each program runs as it stands, in an empty folder beside a clone, and prints what the page says. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { freePort, TemporaryDirectory } from "./fixtures/program.ts";

const repository = join(import.meta.dirname, "..", "..");
const page = readFileSync(join(repository, "README.md"), "utf8");
const unreachable = /ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ECONNRESET|ETIMEDOUT|ENOTCACHED/;
const commands = ["npm", "git", "curl"].filter(
  (name) =>
    !(process.env["PATH"] ?? "").split(":").some((folder) => existsSync(join(folder, name))),
);

/** A shell in the newcomer's folder. */
class Shell {
  readonly #children: ChildProcess[] = [];
  readonly #options: { cwd: string; env: NodeJS.ProcessEnv };

  constructor(cwd: string, environment: Readonly<Record<string, string>>) {
    // What npm says to the scripts that it runs must not reach another npm.
    const own = Object.entries(process.env).filter(([name]) => !/^(npm_|TRUBA_)/i.test(name));
    this.#options = { cwd, env: { ...Object.fromEntries(own), ...environment } };
  }

  /** Runs to the end, or until it prints what is waited for. */
  async run(
    text: string,
    until?: RegExp,
  ): Promise<{ code: number | null; printed: string; all: string }> {
    const child = spawn("sh", ["-e", "-c", text], { ...this.#options, detached: true });
    this.#children.push(child);
    let printed = "";
    let all = "";
    child.stdout.setEncoding("utf8").on("data", (chunk: string) => {
      printed += chunk;
      all += chunk;
    });
    child.stderr.setEncoding("utf8").on("data", (chunk: string) => (all += chunk));
    const ended = new Promise<void>((resolve) => child.once("close", () => resolve()));
    const isOver = (): boolean => child.exitCode !== null || until?.test(all) === true;
    if (until === undefined) await ended;
    else while (!isOver()) await sleep(20);
    return { code: child.exitCode, printed, all };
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

  test("its commands and its program do what it says, in their order", { skip }, async (t) => {
    using place = new TemporaryDirectory();
    const project = join(place.path, "project");
    mkdirSync(project);
    writeFileSync(join(project, "package.json"), "{}\n");
    symlinkSync(repository, join(place.path, "truba"));
    const [port, http] = [String(await freePort()), String(await freePort())];
    using shell = new Shell(project, {
      TRUBA_LISTEN: `127.0.0.1:${port}`,
      TRUBA_HTTP: `127.0.0.1:${http}`,
    });

    let printed = "";
    let compared = 0;
    for (const [, kind = "", text = ""] of page.matchAll(/^```(\w*)\n([\s\S]*?)^```$/gm)) {
      // The well-known ports may be somebody's here.
      const here = text.replaceAll("8765", port).replaceAll("8080", http);
      if (kind === "text") {
        assert.equal(printed.trimEnd(), text.trimEnd());
        compared++;
      } else if (kind === "js") {
        const [, file = ""] = /Save this as `([\w.]+)`/.exec(page) ?? [];
        writeFileSync(join(project, file), here);
        const ran = await shell.run(`node ${file}`);
        assert.equal(ran.code, 0, ran.all);
        printed = ran.printed;
      } else {
        assert.equal(kind, "sh");
        const serves = /^npx truba serve/m.test(here);
        const ran = await shell.run(here, serves ? /ready on/ : undefined);
        if (here.startsWith("npm install") && unreachable.test(ran.all)) {
          t.skip("npm cannot reach a registry, which installing by a URL needs");
          return;
        }
        assert.equal(ran.code, serves ? null : 0, ran.all);
        printed = ran.printed;
      }
    }
    assert.equal(compared, 2);
  });

  test("it fits on a screen or two, and its links lead somewhere", () => {
    const lines = page.split("\n");
    assert.ok(lines.length <= 90, `${lines.length} lines`);
    const links = [...page.matchAll(/\]\((?!https?:)([^)#]+)[^)]*\)/g)].map(
      ([, link = ""]) => link,
    );
    assert.deepEqual(
      links.filter((link) => !existsSync(join(repository, link))),
      [],
    );
  });
});
