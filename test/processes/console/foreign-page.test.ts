/** What a page of another origin gets from a node with default settings, in Chromium. */
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { after, before, suite, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { connect, type Truba } from "../../../src/index.ts";
import { eventually } from "../../support/checks.ts";
import { launch, noChromium } from "../../support/processes/chromium.ts";
import { anyPort, notBuilt, ServerProcess } from "../../support/processes/program.ts";
import { listenLocally } from "../../support/resources.ts";

const patch = '[{"op":"add","path":"/planted","value":1}]';

// These scripts run in the page. Each returns what it has received, or "refused".
const fetched = (url: string, init: object = {}) =>
  `fetch("${url}", ${JSON.stringify(init)}).then((response) => response.text(), () => "refused")`;
const opened = (kind: string, url: string) => `new Promise((resolve) => {
  const source = new ${kind}("${url}");
  source.onopen = () => resolve("opened");
  source.onerror = () => resolve("refused");
})`;
const appended = (tag: string, properties: object) =>
  `void document.body.append(Object.assign(document.createElement("${tag}"), ${JSON.stringify(properties)}))`;

/** The line of the node's metrics that counts BADORIGIN. */
async function refusalsOf({ url }: ServerProcess): Promise<string | undefined> {
  return /BADORIGIN.*/.exec(await (await fetch(`${url}/metrics`)).text())?.[0];
}

suite("a page of another origin", { skip: notBuilt || noChromium }, () => {
  const site = createServer((_, response) => response.setHeader("content-type", "text/html").end());
  const node = new ServerProcess({ http: anyPort });
  let browser: Browser;
  let db: Truba;
  let siteUrl = "";
  before(async () => {
    siteUrl = `http://127.0.0.1:${await listenLocally(site)}`;
    [browser] = await Promise.all([launch(), node.start()]);
    db = await connect(node.address);
    await db.document("default").put({ note: "private" });
  });
  after(async () => {
    await Promise.all([browser.close(), db.close()]);
    await node[Symbol.asyncDispose]();
    site.close().closeAllConnections();
  });

  async function foreignPage(): Promise<Page> {
    const page = await browser.newPage();
    await page.goto(siteUrl);
    return page;
  }

  /** Waits until the node has refused a request of the script, which cannot see the response. */
  async function isRefused(page: Page, script: string): Promise<void> {
    const earlier = await refusalsOf(node);
    await page.evaluate(script);
    await eventually(
      async () => (await refusalsOf(node)) !== earlier,
      () => `the node has not refused ${script}`,
    );
  }

  test("reads nothing by fetch, EventSource or WebSocket", async () => {
    await using page = await foreignPage();
    const events = `${node.url}/v1/documents/default/events`;
    for (const script of [
      ...["/get", "/vclock", "/v1/backup", "/metrics", "/health/live", "/"].map((path) =>
        fetched(node.url + path),
      ),
      opened("EventSource", events),
      opened("WebSocket", events),
      opened("WebSocket", `${node.url}/ws`),
    ])
      assert.equal(await page.evaluate(script), "refused", script);
  });

  test("writes nothing by fetch, a form or a sandboxed frame, on either port", async () => {
    await using page = await foreignPage();
    const post = { method: "POST", mode: "no-cors", body: patch };
    await isRefused(page, fetched(`${node.url}/replace`, post));
    const srcdoc = `<script>${fetched(`${node.url}/replace`, post)}</script>`;
    await isRefused(page, appended("iframe", { sandbox: "allow-scripts", srcdoc }));
    const commands = { ...post, body: "\r\nSET planted 1\r\n" };
    assert.equal(await page.evaluate(fetched(`http://${node.address}/`, commands)), "refused");
    // A form sends NAME=VALUE, which is a valid patch here.
    await page.setContent(`<form method="post" enctype="text/plain" action="${node.url}/replace">
      <input name='[{"op":"add","path":"/planted","value":"' value='"}]'></form>`);
    await isRefused(page, "document.forms[0].submit()");
    assert.deepEqual((await db.document("default").get()).value, { note: "private" });
    assert.equal(await db.records().get("planted"), undefined);
  });

  test("takes no task by an image, a script or a prefetch", async () => {
    await db.queue("default").push("hello");
    await using page = await foreignPage();
    const url = `${node.url}/v1/queues/default/tasks?credit=5`;
    // Chromium does not mark requests to the last two hosts as cross-site.
    for (const host of ["127.0.0.1", "0.0.0.0", "[::ffff:127.0.0.1]"])
      await isRefused(page, appended("img", { src: url.replace("127.0.0.1", host) }));
    await isRefused(page, appended("script", { src: url }));
    const text = JSON.stringify({ prefetch: [{ urls: [url] }] });
    await isRefused(page, appended("script", { type: "speculationrules", text }));
    assert.equal((await db.queue("default").count()).waiting, 1);
  });

  test("may link to the console and to /test, which then work", async () => {
    for (const path of ["/#/documents/default", "/test"]) {
      await using page = await foreignPage();
      await page.setContent(`<a href="${node.url}${path}">Open</a>`);
      await page.getByRole("link").click();
      await page.getByText("private").first().waitFor();
    }
  });
});
