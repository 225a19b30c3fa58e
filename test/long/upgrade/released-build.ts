/** Builds an earlier release from this repository's history. */
import { execFileSync } from "node:child_process";
import { repository } from "../../support/repository.ts";

/** Clones the commit into `directory`, and returns that path. */
export function buildRelease({ commit, directory }: { commit: string; directory: string }): string {
  const options = { cwd: directory, stdio: "inherit" } as const;
  execFileSync("git", ["clone", "--quiet", "--no-checkout", repository, directory]);
  execFileSync("git", ["checkout", "--quiet", commit], options);
  execFileSync(
    "npm",
    ["ci", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"],
    options,
  );
  execFileSync("npm", ["run", "build"], options);
  return directory;
}
