/** A bank is down for a virtual day under four workflows, and one action in the console repairs them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { open, VirtualClock } from "../../../src/index.ts";
import {
  outageBank,
  outagePayments,
  outageWorkflows,
  startOutagePrograms,
} from "../../client/workflows/outage.ts";
import { checkPage, launch, noChromium } from "../../support/processes/chromium.ts";
import { ConsolePage } from "../../support/processes/console.ts";
import { notBuilt } from "../../support/processes/program.ts";

const skip = notBuilt || noChromium;

test(
  "after one action, every payment is made once, and nothing is refunded",
  { skip },
  async () => {
    const clock = new VirtualClock();
    await using db = await open({ memory: true, clock });
    const bank = outageBank();
    await startOutagePrograms(db, bank);
    await clock.advance("80m");
    bank.isDown = true;
    await clock.advance("1d");
    bank.isDown = false;

    const { url } = await db.listen({ port: 0 });
    await using browser = await launch();
    await using ui = await ConsolePage.open(browser, url);
    await ui.switchTo("workflows/billing/r");
    await ui.sees(/EXHAUSTED: step "charge#7" has used up its attempts/);
    await checkPage(ui.page, "run-exhausted");
    await ui.switchTo("workflows");
    await ui.button("Retry exhausted runs").click();
    await checkPage(ui.page, "workflows-exhausted");
    await ui.submit("Retry them");
    await ui.reports("Retried 4 runs.");

    await clock.until(Promise.all(outageWorkflows.map((name) => db.workflows(name).result("r"))));
    assert.deepEqual([bank.paid, bank.refunded, bank.mails.length], [outagePayments, [], 12]);
  },
);
