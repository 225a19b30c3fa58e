/** Drives the console of a real node in Chromium, as a user would. */
import { after, before } from "node:test";
import type { Browser, Locator, Page } from "playwright-core";
import type { Truba } from "../../../src/client/truba.ts";
import { connect } from "../../../src/embedded/connect.ts";
import { eventually } from "../checks.ts";
import { closePage, launch, openPage } from "./chromium.ts";
import { ServerProcess, anyPort, fourPartitions } from "./program.ts";

/** Text that would run a script if it were rendered as HTML. */
export const markup = "<img/src=x/onerror=alert(1)>";

export class ConsolePage implements AsyncDisposable {
  readonly page: Page;

  private constructor(page: Page) {
    this.page = page;
  }

  static async open(browser: Browser, url: string): Promise<ConsolePage> {
    return new ConsolePage(await openPage(browser, url));
  }

  /** Loads the route from scratch, as from a bookmark, and waits for its data. */
  async visit(fragment: string): Promise<void> {
    const { origin } = new URL(this.page.url());
    await this.page.goto("about:blank");
    await this.page.goto(`${origin}/#/${fragment}`);
    await this.loaded();
  }

  /** Navigates to the route without reloading the page, which is much quicker. */
  async switchTo(fragment: string): Promise<void> {
    const notFound = this.page.getByRole("heading", { name: "Page not found" });
    await this.page.evaluate(`location.hash = "#/nowhere"`);
    await notFound.waitFor();
    await this.page.evaluate(`location.hash = ${JSON.stringify(`#/${fragment}`)}`);
    await notFound.waitFor({ state: "detached" });
    await this.loaded();
  }

  async loaded(): Promise<void> {
    await this.page.locator("main[aria-busy=false]").waitFor();
  }

  link(name: string | RegExp): Locator {
    return this.page.getByRole("link", { name, exact: true });
  }

  button(name: string): Locator {
    return this.page.getByRole("button", { name, exact: true });
  }

  /** Waits for this text in the view. */
  async sees(text: string | RegExp): Promise<void> {
    await this.page.locator("main").getByText(text).first().waitFor();
  }

  /** Waits until the first cells of the table's rows have these texts. */
  async seesRows(table: string, expected: readonly (string | number)[]): Promise<void> {
    const cells = `[...document.querySelectorAll('table[aria-label="${table}"] tbody th')]`;
    const texts = `JSON.stringify(${cells}.map((cell) => (cell.querySelector("a") ?? cell).textContent))`;
    const wanted = JSON.stringify(expected.map(String));
    let seen: unknown;
    await eventually(
      async () => (seen = await this.page.evaluate(texts)) === wanted,
      () => `${table} has ${String(seen)}, not ${wanted}`,
    );
  }

  /** Fills the open dialog, by the labels of its fields, and presses its button. */
  async submit(button: string, fields: Readonly<Record<string, string>> = {}): Promise<void> {
    const dialog = this.page.getByRole("dialog");
    for (const [label, text] of Object.entries(fields))
      await dialog.getByLabel(label, { exact: true }).fill(text);
    await dialog.getByRole("button", { name: button, exact: true }).click();
  }

  /** Waits until the outcome of an action shows this text. */
  async reports(text: string | RegExp): Promise<void> {
    await this.page.getByRole("status", { name: "Outcome" }).getByText(text).waitFor();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return closePage(this.page);
  }
}

/** A node, a client and a page that the tests of one suite share. */
export function sharedConsole(): { db: Truba; ui: ConsolePage; port: number } {
  const shared = {} as { db: Truba; ui: ConsolePage; port: number };
  let server: ServerProcess;
  let browser: Browser;
  before(async () => {
    [server, browser] = await Promise.all([
      ServerProcess.start({ http: anyPort, flags: fourPartitions }),
      launch(),
    ]);
    shared.port = server.port;
    shared.db = await connect(server.address);
    shared.ui = await ConsolePage.open(browser, server.url);
  });
  after(async () => {
    await using _server = server;
    await using _browser = browser;
    await using _db = shared.db;
    await using _ui = shared.ui;
  });
  return shared;
}
