/**
 * The console's document page in Chromium, with one real node. Screenshots go to test-artifacts/.
 */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import type { Browser } from "playwright-core";
import {
  checkPage,
  closePage,
  launch,
  noChromium,
  openPage,
  overflowOf,
  processorTimeOf,
  shoot,
} from "../../support/processes/chromium.ts";
import {
  append,
  apply,
  button,
  follow,
  list,
  narrow,
  outcome,
  row,
  selectedPointer,
  shows,
  transactions,
} from "../../support/processes/documents-page.ts";
import { notBuilt } from "../../support/processes/program.ts";
import { documentNode } from "../../support/processes/document-node.ts";
import { tokenOf, tokensYaml } from "../../support/processes/tokens.ts";

suite("the document page", { skip: notBuilt || noChromium }, () => {
  let browser: Browser;
  before(async () => {
    browser = await launch();
  });
  after(() => browser.close());

  test("applies patches, follows changes without polling, and restores an earlier state", async () => {
    await using a = await documentNode("a");
    const page = await follow(browser, a);
    const asked: string[] = [];
    page.on("request", (request) => {
      const { pathname, search } = new URL(request.url());
      asked.push(`${request.method()} ${pathname}${search}`);
    });
    await shoot(page, "documents-empty");
    for (const example of ["Make a list", "Append Hello", "Append World"]) {
      await page.getByRole("button", { name: example }).click();
      await apply(page);
    }
    await row(page, "World").waitFor();
    assert.equal(await a.text(), `{"0":["Hello","World"]}`);
    await shows(page, "Agreement", /converged/);
    await a.patch(append("from elsewhere"));
    await row(page, "from elsewhere").waitFor();
    await shows(page, "Final transactions", "from elsewhere");
    assert.equal(await transactions(page).count(), 4);

    await page.getByRole("slider").focus();
    await page.keyboard.press("ArrowLeft");
    await page.keyboard.press("ArrowLeft");
    await shows(page, "State", "This is the document after 2 transactions. 2 differences");
    await row(page, "World").waitFor({ state: "detached" });
    assert.match(await page.locator("output").innerText(), /^2 of 4, after a:2/);
    assert.match(page.url(), /#\/documents\/default\?at=2$/);
    await button(page, "Restore as a new patch…").click();
    await outcome(page, "It would succeed");
    await checkPage(page, "documents-past");
    await button(page, "Back to now").click();
    await row(page, "World").waitFor();
    await apply(page);
    await row(page, "World").waitFor({ state: "detached" });
    assert.equal(await a.text(), `{"0":["Hello"]}`);
    assert.equal(asked.filter((each) => each.endsWith("/events")).length, 0, "one connection");
    const reads = asked.filter((each) => /^GET \/(get|v1\/documents\/default)$/.test(each));
    assert.deepEqual(reads, [], "the document must arrive by events only");
    await closePage(page);
  });

  test("lists documents, opens them by name, and has a URL for each document and position", async () => {
    await using a = await documentNode("a");
    await a.patch(list);
    await a.patch(append("Hello"));
    const page = await openPage(browser, `${a.url}/`);
    await page.getByLabel("Sections").getByRole("link", { name: "Documents" }).click();
    await shows(page, "Documents", /default.*final.*2/);
    for (const name of ["no/name", ".."]) {
      await page.getByLabel("Name").fill(name);
      await page.keyboard.press("Enter");
      await page.getByText("A name has 1 to 128").waitFor();
    }
    await checkPage(page, "documents-list");
    await page.getByLabel("Name").fill("notes");
    await page.keyboard.press("Enter");
    await page.getByText("This document does not exist yet").waitFor();
    await shows(page, "History", "No transactions yet");
    await button(page, "Object").click();
    await apply(page);
    await row(page, "anna").waitFor();
    assert.match(page.url(), /#\/documents\/notes$/);
    await page.goBack();
    await page.getByRole("link", { name: "default" }).click();
    await row(page, "Hello").waitFor();
    assert.equal(await overflowOf(page), 0);

    await page.goto(`${a.url}/documents?name=notes`);
    await row(page, "anna").waitFor();
    await page.goto(`${a.url}/documents`);
    await row(page, "Hello").waitFor();
    await page.goto(`${a.url}/#/documents/default?at=1`);
    await page.reload();
    await shows(page, "State", "after 1 transaction.");
    assert.equal(await row(page, "Hello").count(), 0);
    await closePage(page);
  });

  test("pages and filters the history, and shows the state after a transaction", async () => {
    await using a = await documentNode("a");
    await a.patch(list);
    for (let i = 2; i <= 30; i++) await a.patch(append(`item ${i}`));
    const page = await follow(browser, a);
    await row(page, `"item 3"`).click();
    await button(page, "Last writer").click();
    await shows(page, "State", "Written by a:3 at");
    await button(page, "Older").click();
    await shows(page, "History", "1 to 5");
    assert.equal(await transactions(page).count(), 5);
    await transactions(page).getByText("a:4").click();
    await button(page, "Apply again…").click();
    await outcome(page, `add /0/29 "item 4"`);
    await button(page, "Show the document after it").click();
    await shows(page, "State", "after 4 transactions");
    await page.getByLabel("Verdict").selectOption("rejected");
    await shows(page, "History", "No match among 30 transactions");
    await closePage(page);
  });

  test("the patch form identifies an invalid operation, before and after submitting it", async () => {
    await using a = await documentNode("a");
    await a.patch(list);
    const page = await follow(browser, a);
    const field = page.getByLabel("JSON Patch");
    await field.fill(`[{"op":"add","path":"x"}, {"op":"remove","path":"/0"}]`);
    await shows(page, "Change", `Operation 0: "path" is "x"`);
    await shows(page, "Change", `Operation 0: "value" is missing`);
    assert.equal(await button(page, "Dry run").isDisabled(), true);
    await shoot(page, "documents-mistakes");
    await field.fill(`[{"op":"add","path":"/1","value":2},\n {"op":"test","path":"/1","value":3}]`);
    await button(page, "Dry run").click();
    await outcome(page, "It would be refused");
    await outcome(page, "Expected 3, found 2");
    await button(page, "Show it").click();
    assert.equal(
      await page.evaluate(
        `{ const field = document.activeElement; field.value.slice(field.selectionStart, field.selectionEnd) }`,
      ),
      `{"op":"test","path":"/1","value":3}`,
    );
    await shoot(page, "documents-refused");
    await field.fill(`[{"op":"replace","path":"/0","value":"x"}]`);
    await page.keyboard.press("Control+Shift+Enter");
    await outcome(page, "It would succeed");
    await outcome(page, `replace /0 "x" was []`);
    assert.equal(await a.text(), `{"0":[]}`, "a dry run changes nothing");
    await button(page, "Guard with tests").click();
    await a.patch(append("meanwhile"));
    await page.keyboard.press("Tab");
    await button(page, "Apply").click();
    await outcome(page, /Refused.*PATCHFAILED/);
    assert.equal(await a.text(), `{"0":["meanwhile"]}`);

    // Hide the next change's hash from the page, as if the change came just before the click.
    await page.route("**/default/status", (route) => route.abort());
    await shows(page, "Agreement", "unknown");
    await a.patch(append("unseen"));
    await page.getByLabel("Only if the document is unchanged").check();
    await button(page, "Append Hello").click();
    await button(page, "Apply").click();
    await outcome(page, /Refused.*HASHCONFLICT/);
    await closePage(page);
  });

  test("renders markup in names and values as plain text", async () => {
    const evil = `<img src=x onerror="globalThis.ran = true">`;
    await using a = await documentNode("a");
    await a.patch([{ op: "add", path: "/__proto__", value: { polluted: true } }]);
    await a.patch([
      { op: "add", path: `/${evil}`, value: { [evil]: [evil, `<script>1</script>`] } },
    ]);
    const page = await follow(browser, a);
    await button(page, "Open all").click();
    await row(page, "polluted").waitFor();
    await row(page, "<script>").waitFor();
    await row(page, "onerror").click();
    await button(page, "Last writer").click();
    await shows(page, "State", "Written by a:2");
    await transactions(page).locator("summary").first().click();
    await transactions(page).locator("pre", { hasText: "onerror" }).waitFor();
    await button(page, "Change…").click();
    await outcome(page, "It would succeed");
    await page
      .getByLabel("JSON Patch")
      .fill(JSON.stringify([{ op: "add", path: "/x", value: evil }]));
    await button(page, "Dry run").click();
    await page.getByText("The document as it would be").click();
    await page.getByRole("slider").focus();
    await page.keyboard.press("ArrowLeft");
    await shows(page, "State", "after 1 transaction");
    assert.equal(await page.locator("main img, main script").count(), 0);
    assert.deepEqual(await page.evaluate("[globalThis.ran, ({}).polluted]"), [
      undefined,
      undefined,
    ]);
    await shoot(page, "documents-markup");
    await closePage(page);
  });

  test("opens, scrolls and updates a 5 MB document without freezing the page", async () => {
    await using a = await documentNode("a");
    const value = Object.fromEntries(
      Array.from({ length: 5_000 }, (_, i) => [`user-${10_000 + i}`, { name: "x".repeat(160), i }]),
    );
    // The document exceeds the size limit of a patch, so it is written in pieces.
    for (let i = 0; i < 5; i++) await a.patch([{ op: "add", path: `/part${i}`, value }], "big");
    assert.ok((await a.ask("/v1/documents/big")).text.length > 4_500_000);
    const page = await follow(browser, a, undefined, "big");
    await row(page, "part4").waitFor();
    await page.getByLabel("Find a name or a value").fill("user-14998");
    for (let i = 0; i < 3; i++) await page.keyboard.press("Enter");
    await shows(page, "State", "3 of 5");
    assert.equal(await selectedPointer(page), "/part2/user-14998");
    await row(page, "user-14998").waitFor();
    await row(page, "user-14998").click();
    await page.getByRole("tree").focus();
    await page.keyboard.press("End");
    assert.ok((await page.getByRole("treeitem").count()) < 120);
    await transactions(page).nth(4).waitFor();
    const readFrom: number[] = [];
    page.on("request", (request) => {
      const from = /\/history\?from=(\d+)/.exec(request.url())?.[1];
      if (from !== undefined) readFrom.push(Number(from));
    });
    const busyMs = await processorTimeOf(page);
    for (let i = 0; i < 10; i++)
      await a.patch([{ op: "replace", path: "/part4/user-14999/i", value: -i }], "big");
    await shows(page, "Final transactions", "-9");
    const usedMs = await busyMs();
    assert.ok(usedMs < 1_000, `ten changes have kept the page busy for ${usedMs} ms`);
    assert.equal(Math.min(...readFrom), 5, "of the large patches, only the last is read again");
    assert.equal(await transactions(page).count(), 15);
    await shoot(page, "documents-big");
    await closePage(page);
  });

  test("the tree, the history and the patch form can be operated by keyboard alone", async () => {
    await using a = await documentNode("a");
    await a.patch(list);
    await a.patch(append("Hello"));
    const page = await follow(browser, a);
    await row(page, "Hello").waitFor();
    await transactions(page).nth(1).waitFor();
    const focused = () =>
      page.evaluate(
        `document.activeElement.getAttribute("aria-label") ?? document.activeElement.id + document.activeElement.textContent.trim()`,
      );
    const tabTo = async (name: RegExp): Promise<void> => {
      for (let i = 0; i < 60; i++) {
        if (name.test(String(await focused()))) return;
        await page.keyboard.press("Tab");
      }
      assert.fail(`${name} is not reached by Tab`);
    };
    await tabTo(/State of the document/);
    for (const key of ["Home", "ArrowDown", "ArrowDown"]) await page.keyboard.press(key);
    assert.equal(await selectedPointer(page), "/0/0");
    const active = await page.getByRole("tree").getAttribute("aria-activedescendant");
    const item = page.locator(`#${active}`);
    assert.equal(await item.getAttribute("aria-level"), "3");
    await page.keyboard.press("ArrowLeft");
    await page.keyboard.press("ArrowLeft");
    await row(page, "Hello").waitFor({ state: "visible" });
    assert.equal(
      await page.locator("[role=treeitem][aria-selected=true]").getAttribute("aria-expanded"),
      "false",
    );
    await tabTo(/^#2/);
    await page.keyboard.press("Enter");
    await transactions(page).locator("pre").first().waitFor();
    await tabTo(/^JSON Patch/);
    await page.keyboard.type(`[{"op":"add","path":"/keys","value":true}]`);
    await page.keyboard.press("Control+Shift+Enter");
    await outcome(page, "It would succeed");
    await page.keyboard.press("Control+Enter");
    await outcome(page, "applied and durable");
    assert.equal(await a.text(), `{"0":["Hello"],"keys":true}`);
    await closePage(page);
  });

  test("asks for a token, and hides all actions from the read role", async () => {
    await using a = await documentNode("a", {
      settings: tokensYaml(tokenOf("read", "a-secret"), tokenOf("write", "b-secret")),
    });
    const headers = { authorization: "Bearer b-secret" };
    await a.ask("/replace", { method: "POST", headers, body: JSON.stringify(list) });
    const page = await openPage(browser, `${a.url}/documents`);
    await page.getByLabel("Token").fill("wrong");
    await page.keyboard.press("Enter");
    await page.getByText("does not know this token").waitFor();
    await page.getByLabel("Token").fill("a-secret");
    await page.keyboard.press("Enter");
    await shows(page, "Updates", "live");
    await transactions(page).locator("summary").click();
    await button(page, "One transaction earlier").click();
    await shows(page, "State", "after 0 transactions");
    await button(page, "Show the document after it").waitFor();
    const actions = page.getByRole("button", { name: /Apply|Dry run|Change|Restore/ });
    assert.deepEqual(await actions.allInnerTexts(), []);
    await closePage(page);
  });

  test("reports a lost connection, and follows the document again after the node restarts", async () => {
    await using a = await documentNode("a");
    await a.patch(list);
    const page = await follow(browser, a, narrow);
    await shows(page, "Agreement", "converged");
    await a.kill();
    await shows(page, "Updates", "not connected");
    const notice = page.getByRole("alert").filter({ hasText: "This page shows its state at" });
    await notice.waitFor();
    await row(page, "0:").waitFor();
    await shows(page, "Agreement", "unknown");
    await page.getByText("It was converged when").waitFor();
    assert.equal(await overflowOf(page), 0);
    await shoot(page, "documents-lost");
    await button(page, "Try now").click();
    await shows(page, "Updates", "not connected");
    await a.start();
    await a.patch(append("back"));
    await row(page, "back").waitFor();
    assert.equal(await notice.count(), 0);
    await shows(page, "Agreement", "converged");
    await closePage(page);
  });

  test("disconnects when the tab is hidden or the page is left, and catches up on return", async () => {
    await using a = await documentNode("a");
    const page = await follow(browser, a);
    const closed = () =>
      page.waitForEvent("requestfailed", (request) => request.url().endsWith("/events"));
    const hide = (value: boolean) =>
      page.evaluate(`Object.defineProperty(document, "hidden", { value: ${value}, configurable: true });
        document.dispatchEvent(new Event("visibilitychange", { bubbles: true }))`);
    await page.clock.install();
    await hide(true);
    await Promise.all([closed(), page.clock.fastForward(60_000)]);
    await a.patch([{ op: "add", path: "/while", value: "hidden" }]);
    await hide(false);
    await row(page, "hidden").waitFor();
    await Promise.all([closed(), page.getByLabel("Breadcrumbs").getByRole("link").click()]);
    await closePage(page);
  });
});
