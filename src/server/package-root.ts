/** The folder with package.json, dist/ and docs/: two levels above src/server/ and dist/cli/. */
import { readFileSync } from "node:fs";

export const packageRoot = new URL("../../", import.meta.url);

export function packageVersion(): string {
  const text = readFileSync(new URL("package.json", packageRoot), "utf8");
  const found = /"version":\s*"([^"]+)"/.exec(text);
  return found?.[1] ?? "unknown";
}
