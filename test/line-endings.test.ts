/** A clone has the committed bytes, whatever the user's settings of Git are. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { repository } from "./support/repository.ts";
import { TemporaryDirectory } from "./support/resources.ts";

// @inputs .gitattributes exec.cmd

const skip = !existsSync(join(repository, ".git")) && "this is not a clone";

/** Runs Git with the default of Git for Windows. */
function git(words: readonly string[], input = ""): string {
  const options = { cwd: repository, input, encoding: "utf8" } as const;
  return execFileSync("git", ["-c", "core.autocrlf=true", ...words], options);
}

test("a checkout on Windows changes no line ending", { skip }, () => {
  using clone = new TemporaryDirectory();
  git(["checkout-index", "--all", `--prefix=${clone.path}/`]);
  const files = [...git(["ls-files", "--stage", "-z"]).matchAll(/ (\w+) 0\t([^\0]+)/g)];
  const paths = files.map(([, , path]) => `${clone.path}/${path}\n`).join("");
  const hashes = git(["hash-object", "--no-filters", "--stdin-paths"], paths).split("\n");
  assert.ok(files.length > 0);
  for (const [at, [, hash, path]] of files.entries()) assert.equal(hashes[at], hash, path);
});

test("a commit keeps the CRLF of a stored sample and of a batch file", { skip }, () => {
  const line = "a line\r\n";
  const unchanged = git(["hash-object", "--stdin", "--no-filters"], line);
  for (const path of ["test/stored/next/sample", "next.cmd"])
    assert.equal(git(["hash-object", "--stdin", `--path=${path}`], line), unchanged, path);
});
