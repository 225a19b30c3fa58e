/**
 * Scans the record keys slowly, with each call at any node, so that replicas move and restart
 * between the calls. A complete scan has returned every key that lasts, exactly once.
 */
import { TrubaError } from "../../src/base/errors.ts";
import { RecordScan } from "../../src/node/requests/record-scan.ts";
import { Violation } from "../cluster/violation.ts";
import { Probe } from "./probe.ts";

export class Scanner extends Probe {
  readonly goal = "a scan is complete";
  readonly #keys = this.scene.tags.flatMap((tag) => [1, 2, 3, 4].map((n) => `{${tag}}scanned${n}`));

  protected async prepare(): Promise<void> {
    const value = Buffer.from("scanned");
    await Promise.all(this.#keys.map((key) => this.insist("record.set", { key, value })));
  }

  protected async round(): Promise<void> {
    const missing = new Set(this.#keys);
    for (let cursor = 0; ;) {
      await this.pause(this.isRunning ? 200 : 10);
      const connection = await this.connect();
      const scan = new RecordScan(connection.node, { cursor, count: 3 });
      const page = await connection.run("a scan", () => scan.query(false));
      connection.close();
      if (page instanceof TrubaError) continue;
      for (const key of page.keys) {
        if (this.#keys.includes(key) && !missing.delete(key))
          throw new Violation(-1, `Placement: a scan has repeated ${key}`);
      }
      cursor = page.cursor;
      if (cursor === 0) break;
    }
    this.scene.counts.scans++;
    if (missing.size > 0)
      throw new Violation(-1, `Placement: a scan has missed ${[...missing].join(", ")}`);
  }

  protected finish(): Promise<void> {
    return this.round();
  }
}
