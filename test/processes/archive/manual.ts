/** Follows the sections of docs/operations/backup.md as they are printed, in a folder of its own. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../../src/base/assert.ts";
import { textOf } from "../../support/processes/client.ts";
import { Program } from "../../support/processes/library-program.ts";
import { ServerProcess, run } from "../../support/processes/program.ts";
import { repository } from "../../support/repository.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

// @inputs docs/operations/backup.md dist

const printedUrl = "s3://backups/shop";

export class Manual extends TemporaryDirectory {
  readonly url: string;
  readonly #environment: Readonly<Record<string, string>>;
  #page = readFileSync(join(repository, "docs", "operations", "backup.md"), "utf8");

  /** Without the variables of an S3 server, a directory takes the place of the bucket. */
  constructor(variables?: Readonly<Record<string, string>>) {
    super();
    this.url = variables ? printedUrl : join(this.path, "archive");
    this.#environment = variables ?? {};
    this.replace({ [printedUrl]: this.url });
    mkdirSync(join(this.path, "node_modules"));
    symlinkSync(repository, join(this.path, "node_modules", "truba"), "dir");
  }

  /** Fills in what a reader would change. */
  replace(texts: Readonly<Record<string, string>>): void {
    for (const [printed, own] of Object.entries(texts)) {
      assert.ok(this.#page.includes(printed), `the page lacks ${printed}`);
      this.#page = this.#page.replaceAll(printed, own);
    }
  }

  /** The arguments of each `truba` command in a section. */
  commands(heading: string): string[][] {
    const lines = [...this.#block(heading, "sh").matchAll(/^truba ([^#\n]+)/gm)];
    return lines.map(([, words = ""]) => words.trim().split(/ +/));
  }

  async run(words: readonly string[] = []): Promise<string> {
    const [sign, file = ""] = words.slice(-2);
    const ended = await run(sign === ">" ? words.slice(0, -2) : words, {
      directory: this.path,
      environment: this.#environment,
    });
    assert.equal(ended.code, 0, ended.stderr);
    if (sign === ">") writeFileSync(join(this.path, file), ended.stdout);
    return ended.stdout;
  }

  serve([command, ...flags]: readonly string[] = []): Promise<ServerProcess> {
    assert.equal(command, "serve");
    return ServerProcess.start({ directory: this.path, environment: this.#environment, flags });
  }

  script(heading: string): Program {
    writeFileSync(join(this.path, "script.mjs"), this.#block(heading, "js"));
    return new Program(["script.mjs"], this.path);
  }

  #block(heading: string, language: string): string {
    const section = this.#page.split(/^##+ /m).find((text) => text.startsWith(`${heading}\n`));
    const block = new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, "ms").exec(section ?? "");
    return must(block?.[1], `"${heading}" has no block of ${language}`);
  }
}

/** Sets up an archive, loses the disk, and checks that the new directory continues the archive. */
export async function followAfterLostDisk(manual: Manual): Promise<void> {
  const [serve] = manual.commands("Continuous backup");
  const [restore, claim] = manual.commands("After a lost disk");
  await using first = await manual.serve(serve);
  assert.equal(await countAndArchive(first), "1");
  await first.kill();
  rmSync(first.data, { recursive: true });
  await manual.run(restore);
  await using second = await manual.serve(claim);
  assert.equal(await countAndArchive(second), "2");
}

async function countAndArchive(server: ServerProcess): Promise<string> {
  using client = await server.connect();
  const count = textOf(await client.call("INCR", "count"));
  assert.equal(textOf(await client.call("TRUBA.ARCHIVED")), "OK");
  return count;
}
