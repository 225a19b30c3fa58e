/** An archive that works, fails and is switched off, in the console and in `truba status`. */
import assert from "node:assert/strict";
import { renameSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { suite, test } from "node:test";
import { silentLogger } from "../../../src/base/logger.ts";
import { open } from "../../../src/index.ts";
import { launch, noChromium, overflowOf } from "../../support/processes/chromium.ts";
import { ConsolePage } from "../../support/processes/console.ts";
import { ServerProcess, anyPort, notBuilt, run } from "../../support/processes/program.ts";
import { TemporaryDirectory, listenLocally } from "../../support/resources.ts";

const status = async (...flags: string[]) => (await run(["status", ...flags])).stdout;

suite("the archive in the console and the shell", { skip: notBuilt || noChromium }, () => {
  test("they show its lag, a failure, and a missing option", async (t) => {
    using folder = new TemporaryDirectory();
    const [archive, data] = [join(folder.path, "archive".repeat(10)), join(folder.path, "data")];
    await using browser = await launch();
    {
      await using db = await open(data, { shared: true, archive, logger: silentLogger });
      await db.archived();
      const app = createServer(db.console({ role: "read", path: "/jobs" }));
      t.after(() => app.close().closeAllConnections());
      const url = `http://127.0.0.1:${await listenLocally(app)}/jobs/#/cluster`;
      await using mounted = await ConsolePage.open(browser, url);
      await mounted.sees(/^none$/);
      assert.match(await status("--data", data), /^Archive lag +none, all writes are archived$/m);

      renameSync(archive, `${archive}.away`);
      writeFileSync(archive, "");
      await db.records().set("key", "value");
      await mounted.sees(/^Note$/);
      assert.match(await status("--data", data), /^Archive lag +\d.*\nArchive note +\S/m);
    }
    const unused = await status("--data", data);
    assert.match(unused, /^Archive +\S+, paused/m);
    assert.doesNotMatch(unused, /Warning/);

    await using server = await ServerProcess.start({ data, http: anyPort });
    await using ui = await ConsolePage.open(browser, server.url);
    await ui.page.setViewportSize({ width: 360, height: 700 });
    await ui.link(/not archived: .* opened without that option/).click();
    await ui.sees(/^off$/);
    assert.equal(await overflowOf(ui.page), 0);
    assert.match(await status("--address", server.address), /^Warning .* not archived: /m);
    const { info } = JSON.parse(await status("--address", server.address, "--json"));
    assert.equal(info.truba_archive_state, "off");
    assert.ok(info.truba_archive_lag_ms > 0);
  });
});
