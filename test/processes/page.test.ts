/** The node's page in Chromium. Screenshots go to test-artifacts/. */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import type { Browser } from "playwright-core";
import { closePage, launch, noChromium, openPage, overflowOf, shoot } from "./fixtures/chromium.ts";
import { notBuilt, anyPort, ServerProcess } from "./fixtures/program.ts";
import { tokenOf, tokensYaml } from "./fixtures/tokens.ts";

// Run in the page.
const focused = `document.activeElement.getAttribute("aria-label") ?? document.activeElement.textContent`;
const inlineScript = `{
  const script = document.createElement("script");
  script.textContent = "globalThis.ran = true";
  document.body.append(script);
}`;

const push = async (url: string, queue: string, count: number): Promise<void> => {
  for (let i = 0; i < count; i++)
    await fetch(`${url}/v1/queues/${queue}/tasks`, { method: "POST", body: "x" });
};

suite("the node's page", { skip: notBuilt || noChromium }, () => {
  let browser: Browser;
  before(async () => {
    browser = await launch();
  });
  after(() => browser.close());

  test("shows the node as it is and follows it, wide and narrow, light and dark", async () => {
    await using server = await ServerProcess.start({
      http: anyPort,
      settings: "sessions:\n  checkout:\n    number: 1\n",
      flags: ["--cluster-name", "Warehouse 13", "--name", "first"],
    });
    const { url } = server;
    await push(url, "default", 3);
    const markup = "<img src=x onerror=alert(1)>".replaceAll(" ", "_");
    await fetch(`${url}/v1/queues/${encodeURIComponent(markup)}`, { method: "PUT" });
    const page = await openPage(browser, url, { viewport: { width: 1280, height: 900 } });
    await page.getByText("serving", { exact: true }).waitFor();
    assert.equal(
      await page.getByRole("heading", { level: 1 }).innerText(),
      "Warehouse 13 node first",
    );
    assert.equal(await page.title(), "Warehouse 13: first");
    const row = page.locator("#queues tbody tr", { hasText: "default" });
    assert.deepEqual(
      (await row.locator("td").allInnerTexts()).slice(0, 5),
      ["fifo", "3", "0", "0", "0"].map((text, i) => (i === 0 ? "priority, lowest first" : text)),
    );
    assert.equal(await page.locator("#queues tbody th", { hasText: "<img" }).innerText(), markup);
    assert.equal(await page.locator("img").count(), 0);
    assert.equal(await page.locator("#sessions tbody th").innerText(), "checkout");
    assert.equal(await page.locator("#partitions tbody tr").count(), 4);
    assert.match(
      await page.locator("#commands").innerText(),
      new RegExp(`redis-cli -h 127\\.0\\.0\\.1 -p ${server.port} `),
    );
    await push(url, "default", 2);
    await row.locator("td", { hasText: /^5$/ }).waitFor({ timeout: 5_000 });
    await shoot(page, "page-wide");

    for (const [name, options] of [
      ["narrow", { viewport: { width: 360, height: 740 } }],
      ["dark", { viewport: { width: 1100, height: 900 }, colorScheme: "dark" }],
    ] as const) {
      const other = await openPage(browser, url, options);
      await other.getByText("serving", { exact: true }).waitFor();
      assert.equal(await overflowOf(other), 0, name);
      await shoot(other, `page-${name}`);
      await other.goto(`${url}/api`);
      assert.equal(await overflowOf(other), 0, `${name} /api`);
      await other.locator("#post_queues_queue_pop summary").click();
      await other.getByText("leaseEndsAtMs").first().waitFor();
      await shoot(other, `api-${name}`);
      await closePage(other);
    }

    await server.end("SIGTERM");
    await page.getByText("not reached").waitFor({ timeout: 5_000 });
    assert.match(await page.getByRole("alert").innerText(), /does not answer/);
    await shoot(page, "page-gone");
    await closePage(page);
  });

  test("asks for a token where the node wants one, and works by the keyboard alone", async () => {
    const settings = tokensYaml(tokenOf("read", "a-secret"));
    await using server = await ServerProcess.start({ http: anyPort, settings });
    const page = await openPage(browser, server.url, { viewport: { width: 800, height: 600 } });
    const field = page.getByLabel("Token");
    await field.waitFor();
    await shoot(page, "page-token");
    // The field has the focus already.
    await page.keyboard.type("wrong");
    await page.keyboard.press("Enter");
    await page.getByText("does not know this token").waitFor();
    await page.keyboard.type("a-secret");
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { name: "Queues" }).waitFor();
    assert.equal(await field.isVisible(), false);
    const reached = new Set<string>();
    for (let i = 0; i < 30; i++) {
      await page.keyboard.press("Tab");
      reached.add(String(await page.evaluate(focused)));
    }
    for (const name of ["To the content", "HTTP interface", "Copy: Node.js", "Copy: HTTP address"])
      assert.ok(reached.has(name), name);
    await closePage(page);
  });

  test("loads nothing from elsewhere and runs nothing inline", async () => {
    await using server = await ServerProcess.start({ http: anyPort });
    const { url } = server;
    const context = await browser.newContext();
    const page = await context.newPage();
    const elsewhere: string[] = [];
    page.on("request", (request) => {
      if (!request.url().startsWith(url)) elsewhere.push(request.url());
    });
    await page.goto(url);
    await page.getByText("serving", { exact: true }).waitFor();
    await page.evaluate(inlineScript);
    assert.equal(await page.evaluate("'ran' in globalThis"), false);
    assert.deepEqual(elsewhere, []);
    await context.close();
  });
});
