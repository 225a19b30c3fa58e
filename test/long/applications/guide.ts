/** The advice of the manual, for checks that follow it literally. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../../support/repository.ts";

// @inputs docs/guides/applications.md docs/guides/production.md docs/reference/platforms.md

/** The first block of code after a heading. */
export function guideBlock(heading: string, page = "docs/guides/applications.md"): string {
  const guide = readFileSync(join(repository, page), "utf8");
  const section = guide.split(/^## /m).find((text) => text.startsWith(`${heading}\n`));
  const [, code] = /^```\w+\n([\s\S]*?)^```$/m.exec(section ?? "") ?? [];
  return code ?? assert.fail(`${page} has no code under "${heading}"`);
}
