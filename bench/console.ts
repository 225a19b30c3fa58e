/**
 * The console in Chromium, against a node with much data and a node with a hundredth of it: the
 * time until each view is shown, the bytes of the first view, and the node's CPU for an open page.
 *
 *     npm run build && node --import tsx bench/console.ts [--quick] [--rounds 5] [--dir DIR]
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import type { Browser, Page } from "playwright-core";
import { closePage, launch, openPage } from "../test/support/processes/chromium.ts";
import { freePort } from "../test/support/resources.ts";
import { fill } from "./harness/console-data.ts";
import { describeMachine, processorSeconds, spread } from "./harness/measure.ts";
import { Arena } from "./harness/servers.ts";
import { grouped, machineReport, markdownTable, spreadText } from "./harness/table.ts";

const targets = { ratio: 2, firstViewBytes: 150_000, cpuPercent: 2 };

/** Each view, and a text that proves that it shows the data. */
const views = {
  "/#/": "emails",
  "/#/queues": "tenant-1",
  "/#/queues?sort=waiting": "\t19\t",
  "/#/queues/emails": "ann@example.com",
  "/#/queues/emails?state=dead": "the mailbox is full",
  "/#/workflows": "order",
  "/#/workflows/order": "order-",
  "/#/workflows/order?state=failed": "the card was declined",
  "/#/workflows/order/order-7": "charge",
  "/#/sessions": "bench",
  "/#/schedules": "report-1",
  "/#/records": "user:",
  "/#/cluster": "leader",
};

/** Resolves when the page has been complete for 100 ms, with the time at which it became so. */
const watchShown = `globalThis.shown = new Promise((resolve) => {
  let timer;
  new MutationObserver(() => {
    const atMs = performance.now();
    if (document.querySelector('main[aria-busy="false"]') !== null)
      timer ??= setTimeout(resolve, 100, atMs);
    else timer = void clearTimeout(timer);
  }).observe(document, { subtree: true, childList: true, attributeFilter: ["aria-busy"] });
})`;

const transferredBytes = `performance.getEntries().reduce((sum, each) => sum + (each.transferSize ?? 0), 0)`;

const { values } = parseArgs({
  options: {
    quick: { type: "boolean", default: false },
    rounds: { type: "string" },
    dir: { type: "string" },
  },
});
const rounds = Number(values.rounds ?? (values.quick ? 1 : 5));
if (!(rounds >= 1)) throw new Error(`--rounds is ${values.rounds}; give a number from 1`);
/** Three polls of a page. */
const cpuSeconds = 6;

interface FilledNode {
  readonly pid: number;
  readonly url: string;
}

async function startNode(arena: Arena, share: number): Promise<FilledNode> {
  const http = `127.0.0.1:${await freePort()}`;
  const { pid, port } = await arena.startWith("truba", ["--http", http]);
  await fill(port, share);
  return { pid, url: `http://${http}` };
}

/** A new browser context has a cold cache. */
async function show(browser: Browser, url: string): Promise<{ page: Page; shownMs: number }> {
  const page = await openPage(browser, "about:blank");
  await page.addInitScript(watchShown);
  await page.goto(url);
  return { page, shownMs: Number(await page.evaluate("shown")) };
}

async function load(browser: Browser, url: string, text: string) {
  const { page, shownMs } = await show(browser, url);
  const bytes = Number(await page.evaluate(transferredBytes));
  const content = await page.locator("main").innerText();
  if (!content.includes(text)) throw new Error(`${url} does not show "${text}":\n${content}`);
  await closePage(page);
  return { shownMs, bytes };
}

async function measureViews(browser: Browser, small: FilledNode, full: FilledNode): Promise<void> {
  const rows = [["View", "a hundredth, ms", "all, ms", "ratio", `at most ${targets.ratio}`]];
  for (const [path, text] of Object.entries(views)) {
    const timeAt = async ({ url }: FilledNode) => (await load(browser, url + path, text)).shownMs;
    const pairs: [number, number][] = [];
    for (let round = values.quick ? 1 : 0; round <= rounds; round++) {
      const pair: [number, number] = [await timeAt(small), await timeAt(full)];
      // Round 0 is the warm-up.
      if (round > 0) pairs.push(pair);
    }
    const times = [pairs.map(([ms]) => ms), pairs.map(([, ms]) => ms)];
    const ratios = pairs.map(([smallMs, fullMs]) => fullMs / smallMs);
    rows.push([path, ...times.map((ms) => spreadText(ms, 0)), ...judged(ratios, targets.ratio)]);
  }
  console.log(`\n${markdownTable(rows)}`);
  const { bytes } = await load(browser, `${full.url}/#/`, views["/#/"]);
  const verdict = bytes < targets.firstViewBytes ? "met" : "missed";
  console.log(`\nThe first view transfers ${grouped(bytes)} bytes.`);
  console.log(`Target, under ${grouped(targets.firstViewBytes)}: ${verdict}.`);
}

async function measureCpu(browser: Browser, { pid, url }: FilledNode): Promise<void> {
  const percent = async (): Promise<number> => {
    const before = processorSeconds(pid);
    await sleep(1_000 * cpuSeconds);
    return (100 * (processorSeconds(pid) - before)) / cpuSeconds;
  };
  const idle: number[] = [];
  const added = new Map(["/#/", "/#/queues"].map((path) => [path, [] as number[]]));
  for (let round = 0; round < rounds; round++) {
    const idlePercent = await percent();
    idle.push(idlePercent);
    for (const [path, percents] of added) {
      const { page } = await show(browser, url + path);
      percents.push((await percent()) - idlePercent);
      await closePage(page);
    }
  }
  const rows = [["Open page", "added CPU, % of a core", `at most ${targets.cpuPercent}`]];
  for (const [path, percents] of added) rows.push([path, ...judged(percents, targets.cpuPercent)]);
  console.log(`\n${markdownTable(rows)}\n\nThe idle node uses ${spreadText(idle, 2)} %.`);
}

function judged(figures: readonly number[], most: number): string[] {
  return [spreadText(figures, 2), spread(figures).median <= most ? "met" : "missed"];
}

const arena = new Arena(values.dir);
try {
  console.log(machineReport(describeMachine(arena.directory)));
  const small = await startNode(arena, 0.01);
  const full = await startNode(arena, values.quick ? 0.02 : 1);
  await using browser = await launch();
  await measureViews(browser, small, full);
  await measureCpu(browser, full);
} finally {
  await arena.close();
}
