/** The advice of docs/guides/applications.md, for checks that follow it literally. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../../support/repository.ts";

// @inputs docs/guides/applications.md

/** The first block of code after a heading. */
export function guideBlock(heading: string): string {
  const guide = readFileSync(join(repository, "docs/guides/applications.md"), "utf8");
  const section = guide.split(/^## /m).find((text) => text.startsWith(`${heading}\n`));
  const [, code] = /^```\w+\n([\s\S]*?)^```$/m.exec(section ?? "") ?? [];
  return code ?? assert.fail(`the guide has no code under "${heading}"`);
}
