/** The console's document page with several real nodes. Screenshots go to test-artifacts/. */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import type { Browser } from "playwright-core";
import type { DocumentStatus } from "../../../src/documents/vocabulary.ts";
import { eventually } from "../../support/checks.ts";
import {
  checkPage,
  closePage,
  launch,
  noChromium,
  openPage,
  shoot,
} from "../../support/processes/chromium.ts";
import {
  append,
  apply,
  button,
  follow,
  list,
  outcome,
  row,
  selectedPointer,
  shows,
} from "../../support/processes/documents-page.ts";
import { notBuilt } from "../../support/processes/program.ts";
import { documentNode } from "../../support/processes/document-node.ts";

suite("the document page with several nodes", { skip: notBuilt || noChromium }, () => {
  let browser: Browser;
  before(async () => {
    browser = await launch();
  });
  after(() => browser.close());

  test("shows the links and clocks of five nodes, reapplies a lost change and evicts a member", async () => {
    await using a = await documentNode("a");
    await using b = await documentNode("b", { peers: [a.host] });
    await using c = await documentNode("c", { peers: [a.host, b.host] });
    await using d = await documentNode("d", { peers: [a.host, b.host, c.host] });
    await using e = await documentNode("e", { peers: [a.host, b.host, c.host, d.host] });
    const everywhere = async (text: string): Promise<void> => {
      for (const node of [a, b, c, d, e]) if (node.isRunning) await node.holds(text);
    };
    await a.patch(list);
    await everywhere(`{"0":[]}`);
    await b.patch(append("Hello"));
    await everywhere(`{"0":["Hello"]}`);
    const page = await follow(browser, a);
    await shows(page, "Agreement", "converged");
    await shows(page, "Nodes", "4 of 4 links up");
    assert.equal(
      await page.getByLabel("Vector clocks").locator("tbody th").count(),
      6,
      "expected a row for each of five members, and one for the common clock",
    );
    assert.equal(await page.locator(".link-map circle").count(), 5);
    await shows(page, "History", "all final");

    // While e is down, no new change becomes final. Then a and b write the same path while they
    // are disconnected.
    await e.kill();
    await shows(page, "Nodes", "3 of 3 links up");
    for (const node of [b, c, d]) await node.end("SIGTERM");
    await a.patch([{ op: "replace", path: "/0/0", value: "of a" }]);
    await shows(page, "Tentative transactions", "of a");
    await shows(page, "History", "waiting for");
    await a.end("SIGTERM");
    await b.start();
    await b.patch([
      { op: "test", path: "/0/0", value: "Hello" },
      { op: "replace", path: "/0/0", value: "of b" },
    ]);
    for (const node of [a, c, d]) await node.start();
    await row(page, "of").waitFor();
    await eventually(
      async () => (await a.text()) === (await b.text()) && /of/.test(await a.text()),
    );
    const conflict = page.locator(".conflicts li", { hasText: "/0/0" }).first();
    await conflict.waitFor();
    await conflict.getByRole("button", { name: "/0/0", exact: true }).click();
    assert.equal(await selectedPointer(page), "/0/0");
    const kept = await a.text();
    const lost = kept.includes("of a") ? "of b" : "of a";
    await conflict.getByRole("button", { name: "Apply again" }).click();
    await outcome(page, "It would succeed");
    await outcome(page, `replace /0/0 "${lost}" was "`);
    await apply(page);
    await shows(page, "Conflicts", `Now"${lost}"`);
    await everywhere(`{"0":["${lost}"]}`);

    await checkPage(page, "documents-five");

    await button(page, "Evict e…").click();
    const dialog = page.getByRole("dialog");
    await dialog.getByRole("textbox").fill("d");
    await page.keyboard.press("Enter");
    await dialog.getByText("To evict this member, type its name: e").waitFor();
    await dialog.getByText(/This node holds \d+ transactions? from e/).waitFor();
    await dialog.getByRole("textbox").fill("e");
    await shoot(page, "documents-evict");
    await page.keyboard.press("Enter");
    await shows(page, "Outcome", /Evicted e. All nodes reject its transactions above \d+/);
    await shows(page, "Members", "evicted above");
    await shows(page, "History", "all final");
    await closePage(page);
  });

  test("reports a member that is down or silent, and keeps history and finality over a restart", async () => {
    await using b = await documentNode("b");
    await using a = await documentNode("a", { peers: [b.host] });
    await a.patch(list);
    await a.patch(append("both"));
    const page = await follow(browser, a);
    await shows(page, "Agreement", "converged");
    await shows(page, "History", "2, all final");
    await b.end("SIGTERM");
    await page.getByText("Not connected, and may have newer changes").waitFor();
    await a.patch(append("alone"));
    await page.getByText("b lacks 1 transaction").waitFor();

    await a.kill();
    await shows(page, "Agreement", "unknown");
    await a.start();
    await shows(page, "Agreement", "not heard");
    await page.getByText("No contact since this node started: b.").waitFor();
    await shows(page, "History", "3, 1 tentative");
    await page.getByRole("slider").focus();
    await page.keyboard.press("ArrowLeft");
    await row(page, "alone").waitFor({ state: "detached" });
    await row(page, "both").waitFor();
    await button(page, "Back to now").click();
    await shows(page, "Conflicts", "None");
    await shoot(page, "documents-not-heard");

    await b.start({ flags: ["--name", "b", "--document-peers", a.host] });
    await shows(page, "Agreement", "converged");
    await shows(page, "History", "3, all final");
    await closePage(page);
  });

  test("shows an alert with the differing hash for DIVERGED, and the error of a failed link", async () => {
    await using a = await documentNode("a");
    await using b = await documentNode("b", { peers: [a.host] });
    await a.patch(list);
    await b.holds(`{"0":[]}`);
    const page = await openPage(browser, `${a.url}/`);
    // Replicas cannot be made to diverge, so the test alters the status response instead.
    await page.route("**/status", async (route) => {
      const answer = await route.fetch();
      const status = (await answer.json()) as DocumentStatus;
      if (!("agreement" in status)) return route.fulfill({ response: answer });
      const members = status.members.map((each) =>
        each.source === "b"
          ? { ...each, vclock: status.view.vclock, hash: "beef".repeat(16) }
          : each,
      );
      return route.fulfill({
        response: answer,
        json: { ...status, agreement: "DIVERGED", members },
      });
    });
    await page.goto(`${a.url}/documents`);
    const alarm = page.getByRole("alert").filter({ hasText: "DIVERGED" });
    await alarm.waitFor();
    assert.match(await alarm.innerText(), /b has beefbeef/);
    await shows(page, "Agreement", /DIVERGED/);
    await shows(page, "Vector clocks", "beefbeef DIFFERS");
    await shoot(page, "documents-diverged");
    await page.unrouteAll({ behavior: "ignoreErrors" });
    await closePage(page);

    const other = await follow(browser, b);
    await a.end("SIGTERM");
    await shows(other, "Links", "down");
    await other.getByLabel("Nodes", { exact: true }).locator("p.bad").waitFor();
    await shoot(other, "documents-peer-down");
    await closePage(other);
  });
});
