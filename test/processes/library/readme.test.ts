/** Follows the README as a new user would: installs the package, runs the programs, opens the console. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { Project } from "../../long/applications/project.ts";
import { blocksOf, readme, runReadme } from "../../long/applications/readme.ts";
import { byRound } from "../../support/round.ts";
import { pack } from "../../support/processes/packed.ts";
import { repository } from "../../support/repository.ts";
import { freePort } from "../../support/resources.ts";

// @inputs docs/README.md

const unreachable = /ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ECONNRESET|ETIMEDOUT|ENOTCACHED/;
const commands = ["npm", "git"].filter(
  (name) =>
    !(process.env["PATH"] ?? "").split(":").some((folder) => existsSync(join(folder, name))),
);

suite("the README", () => {
  const skip =
    commands.length > 0
      ? `not installed: ${commands.join(", ")}`
      : !existsSync(join(repository, ".git")) && "this is not a clone";

  test("installs the package, runs the programs and serves the console", { skip }, async (t) => {
    using project = new Project();
    // Installing from git builds the package again, so the short round installs the tarball.
    const install = byRound({
      short: () => `npm install --prefer-offline --no-audit ${pack(project.path).tarball}`,
      long: () => must(blocksOf("sh").at(-1)).replace("$PWD/../truba", repository),
    });
    const installed = project.start(install());
    const code = await installed.ended;
    if (unreachable.test(installed.output)) return t.skip("npm cannot reach a registry");
    assert.equal(code, 0, installed.output);
    assert.doesNotMatch(installed.output, /EBADENGINE/);

    await runReadme(project, "node");

    const http = `127.0.0.1:${await freePort()}`;
    const [, serve = ""] = /`(npx truba serve.*?)`/.exec(readme) ?? [];
    await using served = project.start(serve, { TRUBA_LISTEN: "127.0.0.1:0", TRUBA_HTTP: http });
    await served.prints(/ready on/);
    assert.match(await (await fetch(`http://${http}/`)).text(), /page\.js/);
    assert.match(await (await fetch(`http://${http}/v1/queues`)).text(), /"emails"/);
  });

  test("has no broken link", () => {
    const links = [...readme.matchAll(/\]\((?!https?:)([^)#]+)[^)]*\)/g)].map(
      ([, link = ""]) => link,
    );
    assert.deepEqual(
      links.filter((link) => !existsSync(join(repository, link))),
      [],
    );
  });
});
