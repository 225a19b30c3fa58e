/** The documents' page over several real nodes. Screenshots go to test-artifacts/. */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import type { Browser } from "playwright-core";
import type { DocumentStatus } from "../../src/documents/vocabulary.ts";
import { closePage, launch, noChromium, openPage, overflowOf, shoot } from "./fixtures/chromium.ts";
import {
  append,
  apply,
  dark,
  follow,
  list,
  narrow,
  outcome,
  row,
  wide,
} from "./fixtures/documents-page.ts";
import { eventually } from "./fixtures/eventually.ts";
import { notBuilt } from "./fixtures/program.ts";
import { documentNode } from "./fixtures/document-node.ts";

suite("the documents' page over several nodes", { skip: notBuilt || noChromium }, () => {
  let browser: Browser;
  before(async () => {
    browser = await launch();
  });
  after(() => browser.close());

  test("over five nodes: links, clocks, tentative and final, a conflict and what was lost applied again, a member evicted", async () => {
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
    await page.locator("#agreement", { hasText: "converged" }).waitFor();
    await page.locator("#links-count", { hasText: "4 of 4 up" }).waitFor();
    assert.equal(
      await page.locator("#matrix tbody th").count(),
      6,
      "five members, and what all hold",
    );
    assert.equal(await page.locator("#map circle").count(), 5);
    await page.locator("#timeline-count", { hasText: "all final" }).waitFor();
    await shoot(page, "documents-five");

    // Without e nothing new becomes final. Then a and b write one path while they are apart.
    await e.kill();
    await page.locator("#links-count", { hasText: "3 of 3 up" }).waitFor();
    for (const node of [b, c, d]) await node.end("SIGTERM");
    await a.patch([{ op: "replace", path: "/0/0", value: "of a" }]);
    await page.locator("#tentative li", { hasText: "of a" }).waitFor();
    await page.locator("#waits", { hasText: "no word of" }).waitFor();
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
    const conflict = page.locator("#conflicts li", { hasText: "/0/0" }).first();
    await conflict.waitFor();
    await shoot(page, "documents-conflict");
    const kept = await a.text();
    const lost = kept.includes("of a") ? "of b" : "of a";
    await conflict.getByRole("button", { name: /Apply .* again/ }).click();
    await outcome(page, "It would be ok here and now");
    await outcome(page, `replace /0/0 "${lost}" was "`);
    await apply(page);
    await everywhere(`{"0":["${lost}"]}`);

    const other = await follow(browser, b, narrow);
    await other.locator("#links tbody tr").nth(2).waitFor();
    assert.equal(await overflowOf(other), 0);
    await shoot(other, "documents-five-narrow");
    await closePage(other);
    const night = await follow(browser, b, dark);
    await night.locator("#conflicts li").first().waitFor();
    await shoot(night, "documents-five-dark");
    await closePage(night);

    await page.getByRole("button", { name: "Evict e…" }).click();
    const dialog = page.getByRole("dialog");
    await dialog.getByRole("textbox").fill("d");
    assert.equal(await dialog.getByRole("button", { name: "Evict" }).isDisabled(), true);
    await dialog.getByRole("textbox").fill("e");
    await shoot(page, "documents-evict");
    await page.keyboard.press("Enter");
    await dialog.getByText(/Done: transactions of e above \d+ are refused/).waitFor();
    await page.keyboard.press("Escape");
    await page.locator("#members tr", { hasText: "evicted above" }).waitFor();
    await page.locator("#timeline-count", { hasText: "all final" }).waitFor();
    await closePage(page);
  });

  test("while the other node is down, and over a restart: what was final, who was not heard, and the past", async () => {
    await using b = await documentNode("b");
    await using a = await documentNode("a", { peers: [b.host] });
    await a.patch(list);
    await a.patch(append("both"));
    const page = await follow(browser, a);
    await page.locator("#agreement", { hasText: "converged" }).waitFor();
    await page.locator("#timeline-count", { hasText: "2, all final" }).waitFor();
    await b.end("SIGTERM");
    await page.locator("#reason", { hasText: "Not linked now" }).waitFor();
    await a.patch(append("alone"));
    await page.locator("#reason", { hasText: "b lacks 1 transaction" }).waitFor();

    await a.kill();
    await page.locator("#agreement", { hasText: "not known" }).waitFor();
    await a.start();
    await page.locator("#agreement", { hasText: "not heard" }).waitFor();
    await page.locator("#reason", { hasText: "Not heard since this node started: b." }).waitFor();
    await page.locator("#timeline-count", { hasText: "3, 1 tentative" }).waitFor();
    await page.getByLabel("Time: behind so many").focus();
    await page.keyboard.press("ArrowLeft");
    await row(page, "alone").waitFor({ state: "detached" });
    await row(page, "both").waitFor();
    await page.getByRole("button", { name: "Back to now" }).click();
    await page.locator("#conflicts-none", { hasText: "None" }).waitFor();
    await shoot(page, "documents-not-heard");

    await b.start({ flags: ["--name", "b", "--document-peers", a.host] });
    await page.locator("#agreement", { hasText: "converged" }).waitFor();
    await page.locator("#timeline-count", { hasText: "3, all final" }).waitFor();
    await closePage(page);
  });

  test("shows DIVERGED as an alarm with both hashes, and a peer that is down with its trouble", async () => {
    await using a = await documentNode("a");
    await using b = await documentNode("b", { peers: [a.host] });
    await a.patch(list);
    await b.holds(`{"0":[]}`);
    const page = await openPage(browser, `${a.url}/`, wide);
    // Replicas cannot be made to differ, so the node's status is altered instead.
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
    assert.match(await page.locator("#agreement").innerText(), /DIVERGED/);
    await page.locator("#matrix .hash.bad", { hasText: "DIFFERS" }).waitFor();
    await shoot(page, "documents-diverged");
    await page.unrouteAll({ behavior: "ignoreErrors" });
    await closePage(page);

    const other = await follow(browser, b);
    await a.end("SIGTERM");
    await other.locator("#links .state.waiting").waitFor();
    await other.locator("#links .trouble").waitFor();
    await shoot(other, "documents-peer-down");
    await closePage(other);
  });
});
