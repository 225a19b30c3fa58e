/** A platform that has been set up, and the commands that run on it. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { type Project, ShellCommand } from "../applications/project.ts";
import { missing } from "../../support/processes/program.ts";
import { apt, ownerId, type Platform } from "./platform-table.ts";

export class Site {
  readonly project: Project;
  readonly platform: Platform;
  readonly #variables: Readonly<Record<"APP" | "SITE" | "VOLUME" | "NODE" | "TMPDIR", string>>;

  private constructor(project: Project, name: string, platform: Platform) {
    this.project = project;
    this.platform = platform;
    const path = join(project.path, name);
    this.#variables = {
      APP: project.path,
      SITE: path,
      VOLUME: join(path, platform.volume ?? "volume"),
      NODE: process.execPath,
      TMPDIR: join(path, "tmp"),
    };
  }

  /** Its mounts and daemons stay until the namespaces of this process end. */
  static async create(project: Project, name: string, platform: Platform): Promise<Site> {
    for (const [tool, install] of Object.entries({ curl: apt("curl"), ...platform.tools }))
      assert.ok(missing(tool) === false, `${tool} is missing; install it with: ${install}`);
    const site = new Site(project, name, platform);
    mkdirSync(site.#variables.VOLUME, { recursive: true });
    const folders = `chown ${ownerId} .; mkdir -m 1777 "$TMPDIR"; cd "$SITE"`;
    await outputOf(site.shell(`${folders}\n${platform.setUp}`));
    return site;
  }

  /** Starts a command as root, outside the platform but in its volume. */
  shell(text: string): ShellCommand {
    return new ShellCommand(text, this.#variables.VOLUME, this.#variables);
  }

  /** Starts a file of the project, followed by its arguments. No umask protects what it creates. */
  node(words: string): ShellCommand {
    return this.shell(`echo $$ >"$SITE/pid"; umask 0\n${this.platform.node} ../../${words}`);
  }

  truba(words: string): ShellCommand {
    return this.node(`node_modules/truba/dist/cli/main.js ${words}`);
  }

  /** Requests a URL in the network of the program that was started last. */
  get(url: string): Promise<string> {
    const curl = `curl --silent --show-error --fail --noproxy '*' ${url}`;
    return outputOf(this.shell(`nsenter --net --target "$(cat "$SITE/pid")" ${curl}`));
  }
}

/** Waits for a command that must succeed. */
export async function outputOf(command: ShellCommand): Promise<string> {
  const code = await command.exit();
  assert.ok(code === 0, `the command ended with ${code}:\n${command.output}`);
  return command.output;
}
