/**
 * Launches a real Chromium, and opens pages whose errors fail the test. Screenshots go to
 * test-artifacts/.
 */
import assert from "node:assert/strict";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { artifacts } from "../repository.ts";
import { byRound } from "../round.ts";

// @inputs none

/** The same engine without the browser's own windows, which cost CPU time even when headless. */
const shell = "/usr/bin/chromium-headless-shell";
const executablePath = process.env["CHROMIUM"] ?? (existsSync(shell) ? shell : "/usr/bin/chromium");

/** The reason to skip a suite that needs Chromium, or false. */
export const noChromium: string | false = existsSync(executablePath)
  ? false
  : `not installed: ${executablePath}`;

/** The timeout of every wait in a page. */
const waitMaxMs = 120_000;

const keepsScreenshots = byRound({ short: false, long: true });

export async function launch(...flags: readonly string[]): Promise<Browser> {
  mkdirSync(artifacts, { recursive: true });
  // Imported lazily, because that takes a second and the suite may be skipped.
  const { chromium } = await import("playwright-core");
  return chromium.launch({
    executablePath,
    args: ["--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", ...flags],
  });
}

/** Tests provoke failed requests, and the browser logs an error for each. These are ignored. */
const expected = /Failed to load resource|ERR_|WebSocket connection to/;

/**
 * Opens the page in its own context. {@link closePage} throws if it logs an error or opens a
 * dialog.
 */
export async function openPage(
  browser: Browser,
  url: string,
  options: BrowserContextOptions = {},
): Promise<Page> {
  const context = await browser.newContext(options);
  const page = await context.newPage();
  page.setDefaultTimeout(waitMaxMs);
  const errors: string[] = [];
  pageErrors.set(page, errors);
  page.on("pageerror", (error) => errors.push(error.message));
  page.on("console", (message) => {
    if (message.type() === "error" && !expected.test(message.text())) errors.push(message.text());
  });
  page.on("dialog", (dialog) => {
    errors.push(`a dialog: ${dialog.message()}`);
    void dialog.dismiss();
  });
  await page.goto(url);
  return page;
}

const pageErrors = new WeakMap<Page, string[]>();

/** Closes the page. Throws if it has logged an error or opened a dialog. */
export async function closePage(page: Page): Promise<void> {
  await page.context().close();
  assert.deepEqual(pageErrors.get(page), []);
}

/** Saves a screenshot of the whole page, in the long round only. */
export async function shoot(page: Page, name: string): Promise<void> {
  if (!keepsScreenshots) return;
  await page.screenshot({ path: join(artifacts, `${name}.png`), fullPage: true });
}

/** Returns by how many pixels the page is wider than its window. */
export function overflowOf(page: Page): Promise<unknown> {
  return page.evaluate("Math.max(0, document.documentElement.scrollWidth - innerWidth)");
}

/** Starts measuring the page's main thread. Returns a function that reads its CPU time in ms. */
export async function processorTimeOf(page: Page): Promise<() => Promise<number>> {
  const session = await page.context().newCDPSession(page);
  await session.send("Performance.enable", { timeDomain: "threadTicks" });
  return async () => {
    const { metrics } = await session.send("Performance.getMetrics");
    return 1_000 * Number(metrics.find(({ name }) => name === "TaskDuration")?.value);
  };
}

const looks = [
  ["narrow", 390, "light"],
  ["dark", 1280, "dark"],
  ["wide", 1280, "light"],
] as const;

/** A script that lists serious accessibility violations, each with its first element. */
const seriousViolations = `axe.run({ resultTypes: ["violations"] }).then(({ violations }) => violations
  .filter(({ impact }) => impact === "serious" || impact === "critical")
  .map(({ id, nodes }) => id + ": " + nodes[0].html))`;

/**
 * Checks the page in a narrow, a dark and a wide view, saves screenshots, and leaves it wide.
 * Throws if it overflows, or if axe finds a serious violation.
 */
export async function checkPage(page: Page, name: string): Promise<void> {
  const { default: axe } = await import("axe-core");
  if (await page.evaluate("globalThis.axe === undefined")) await page.evaluate(axe.source);
  for (const [look, width, colorScheme] of looks) {
    await page.setViewportSize({ width, height: 800 });
    await page.emulateMedia({ colorScheme });
    await shoot(page, `${name}-${look}`);
    assert.equal(await overflowOf(page), 0, `${name}, ${look}: wider than its window`);
    // The other two views already cover all elements and both colour schemes.
    if (look === "wide") continue;
    assert.deepEqual(await page.evaluate(seriousViolations), [], `${name}, ${look}`);
  }
}
