/**
 * Compiles and runs each TypeScript block of a page as a program, in its own folder. A block marked
 * `ts continued` extends the one before. The output must equal the `// →` comments.
 */
import { spawn } from "node:child_process";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stretchMax } from "../../../scripts/checks/load.mjs";
import { repository } from "../repository.ts";

// @inputs src/

const unusedName = /error TS(6133|6192|6198):/;

/** One program of a page. */
export interface Example {
  /** The page's path, for error messages. */
  readonly path?: string;
  /** The line of the page on which the program begins. */
  readonly line: number;
  readonly text: string;
  /** The lines that the program must print. */
  readonly expected: readonly string[];
  /** A fragment may declare variables that it does not use. */
  readonly isFragment?: boolean;
}

/** The programs of a page, in order. */
export function examplesOf(page: string): Example[] {
  const programs: { line: number; text: string }[] = [];
  for (const block of page.matchAll(/^```(ts\b[^\n]*)\n([\s\S]*?)^```$/gm)) {
    const [, mark = "", text = ""] = block;
    const last = programs.at(-1);
    const line = page.slice(0, block.index).split("\n").length + 1;
    if (mark === "ts continued" && last !== undefined) last.text += text;
    else if (mark === "ts") programs.push({ line, text });
    else throw new Error(`line ${line - 1}: \`\`\`${mark} is neither "ts" nor "ts continued"`);
  }
  return programs.map(({ line, text }) => ({
    line,
    text,
    expected: [...text.matchAll(/\/\/ → (.*)$/gm)].map(([, printed = ""]) => printed.trimEnd()),
  }));
}

/** The output of one example, and its error if it failed. */
export interface Outcome {
  readonly printed: readonly string[];
  readonly error: string | undefined;
}

/** Writes examples to a directory in which `truba` resolves to this repository's source. */
export class ExampleFolder {
  readonly #path: string;
  readonly #examples: readonly Example[];

  /**
   * `replaced`: substitutions in the examples, such as a free port for a well-known one. Packages
   * other than `truba` come from `checkout`.
   */
  constructor(
    path: string,
    examples: readonly Example[],
    replaced: Readonly<Record<string, string>>,
    checkout = repository,
  ) {
    this.#path = path;
    this.#examples = examples;
    symlinkSync(join(checkout, "node_modules"), join(path, "node_modules"), "dir");
    writeFileSync(join(path, "package.json"), `{ "type": "module" }`);
    writeFileSync(join(path, "tsconfig.json"), JSON.stringify(settings));
    for (const [i, { text }] of examples.entries()) {
      let changed = text;
      for (const [from, to] of Object.entries(replaced)) changed = changed.replaceAll(from, to);
      writeFileSync(join(path, `example-${i}.ts`), `${changed}\nexport {};\n`);
      mkdirSync(join(path, `place-${i}`));
    }
    writeFileSync(join(path, "run.mjs"), runner(examples.length));
  }

  /** Returns the compiler's errors, with the line numbers of the page. */
  async typeErrors(): Promise<string> {
    const tsc = join(repository, "node_modules", "typescript", "bin", "tsc");
    // Parallel checkers repeat much of the work, which costs CPU time.
    const { output } = await this.#run([tsc, "--singleThreaded", "-p", "."]);
    return output.replaceAll(
      /^example-(\d+)\.ts\((\d+),(.*\n)/gm,
      (_, number: string, offset: string, message: string) => {
        const { path = "line", line = 0, isFragment } = this.#examples[Number(number)] ?? {};
        if (isFragment && unusedName.test(message)) return "";
        return `${path} ${line + Number(offset) - 1} (${message}`;
      },
    );
  }

  /** Runs the examples in order, in one process. */
  async outcomes(): Promise<readonly Outcome[]> {
    const { output } = await this.#run(["run.mjs"]);
    const parts = output.split(/^\0begin\n/m).slice(1);
    return this.#examples.map((_, i) => {
      const [printed = "", end] = (parts[i] ?? "").split("\0end ");
      const lines = printed.split("\n").slice(0, -1);
      const ended = end?.trimEnd();
      const error = ended ?? "the process ended before the example did";
      return { printed: lines, error: error === "well" ? undefined : error };
    });
  }

  #run(args: readonly string[]): Promise<{ output: string }> {
    const child = spawn(process.execPath, args, {
      cwd: this.#path,
      stdio: ["ignore", "pipe", "pipe"],
      timeout: 300_000 * stretchMax,
    });
    let output = "";
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding("utf8").on("data", (text: string) => (output += text));
    return new Promise((resolve, reject) => {
      child.once("error", reject);
      child.once("close", () => resolve({ output }));
    });
  }
}

/** The sources of the package's entry points. */
const paths = {
  truba: [join(repository, "src", "index.ts")],
  "truba/browser": [join(repository, "src", "browser.ts")],
  "truba/bullmq": [join(repository, "src", "bullmq.ts")],
};

/** The repository's compiler settings, plus path mappings for the package name. */
const settings = {
  extends: join(repository, "tsconfig.json"),
  compilerOptions: {
    typeRoots: [join(repository, "node_modules", "@types")],
    allowJs: false,
    checkJs: false,
    paths,
  },
  include: ["example-*.ts"],
};

/** Returns a script that runs each example in its own working directory. */
function runner(count: number): string {
  return `
import { registerHooks } from "node:module";
import { pathToFileURL } from "node:url";
const paths = ${JSON.stringify(paths)};
registerHooks({
  resolve: (name, context, next) =>
    next(Object.hasOwn(paths, name) ? pathToFileURL(paths[name][0]).href : name, context),
});
for (let i = 0; i < ${count}; i++) {
  process.chdir(new URL("place-" + i, import.meta.url).pathname);
  process.stdout.write("\\0begin\\n");
  try {
    await import("./example-" + i + ".ts");
    process.stdout.write("\\0end well\\n");
  } catch (error) {
    process.stdout.write("\\0end " + (error?.stack ?? error) + "\\n");
  }
}
`;
}
