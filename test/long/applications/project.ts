/** A user's project outside the checkout, and the commands that run in it. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../support/checks.ts";
import { Deadline } from "../../support/durations.ts";
import { repository } from "../../support/repository.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

// @inputs dist

const commandMaxMs = 300_000;

/** A shell command in a process group of its own. `await using` kills the group. */
export class ShellCommand implements AsyncDisposable {
  output = "";
  /** The exit code, or the signal. */
  readonly ended: Promise<number | string>;
  readonly #pid: number;
  #isOver = false;

  constructor(text: string, cwd: string, variables: Readonly<Record<string, string>>) {
    // The variables of npm and of the test runner must not reach the nested ones.
    const own = Object.entries(process.env).filter(
      ([name]) => !/^(npm_(?!config_(registry|cache)$)|TRUBA_|NODE_TEST)/i.test(name),
    );
    const quiet = {
      NEXT_TELEMETRY_DISABLED: "1",
      DENO_NO_UPDATE_CHECK: "1",
      // Without these two, PM2 reports to its makers' server.
      PM2_DISCRETE_MODE: "true",
      PM2_DISABLE_VERSION_CHECK: "true",
      npm_config_update_notifier: "false",
      DO_NOT_TRACK: "1",
      NO_COLOR: "1",
    };
    const env = { ...Object.fromEntries(own), ...quiet, ...variables };
    const child = spawn("sh", ["-e", "-c", text], { cwd, env, detached: true });
    this.#pid = Number(child.pid);
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding("utf8").on("data", (chunk: string) => (this.output += chunk));
    this.ended = once(child, "close").then(([code, signal]) => {
      this.#isOver = true;
      return code ?? signal;
    });
  }

  /** Waits for a condition. Fails with the output if the command ends first. */
  async reaches(holds: () => boolean | Promise<boolean>): Promise<void> {
    await until(() => this.#isOver || holds(), String(holds), commandMaxMs).catch(() => {});
    assert.ok(await holds(), this.output);
  }

  prints(pattern: RegExp): Promise<void> {
    return this.reaches(() => pattern.test(this.output));
  }

  end(signal: NodeJS.Signals): Promise<number | string> {
    if (!this.#isOver) process.kill(-this.#pid, signal);
    return this.exit();
  }

  /** Like {@link ended}, but kills a command that hangs. */
  async exit(): Promise<number | string> {
    using _ = new Deadline(commandMaxMs, () => process.kill(-this.#pid, "SIGKILL"));
    return await this.ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end("SIGKILL");
  }
}

export class Project extends TemporaryDirectory {
  constructor() {
    super();
    this.write("package.json", "{}\n");
  }

  read(name: string): string {
    return readFileSync(join(this.path, name), "utf8");
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.path, name), text);
  }

  start(text: string, variables: Readonly<Record<string, string>> = {}): ShellCommand {
    return new ShellCommand(text, this.path, variables);
  }

  /** Returns the output of a command that must succeed. */
  async run(text: string): Promise<string> {
    const command = this.start(text);
    assert.equal(await command.exit(), 0, `${text}\n${command.output}`);
    return command.output;
  }

  install(packages: string): Promise<string> {
    return this.run(`npm install --prefer-offline --no-audit --no-fund ${packages}`);
  }
}

/** A copy of an application of examples/, with the tarball installed. */
export async function installedExample(name: string, tarball: string): Promise<Project> {
  const project = new Project();
  const source = join(repository, "examples", name);
  const filter = (path: string) =>
    !/^\/(node_modules|data|dist|\.next)$/.test(path.slice(source.length));
  cpSync(source, project.path, { recursive: true, filter });
  await project.install(tarball);
  return project;
}

/** Whether a server responds at the URL. */
export function responds(url: string): Promise<boolean> {
  return fetch(url, { method: "HEAD" }).then(
    () => true,
    () => false,
  );
}
