/**
 * Judges who owns a directory by the writes that write-witness.mjs notes, and never by Truba's owner
 * files. A process is the owner from its first write until it is killed, or until it has called
 * `close` and has no file open for writing. No other process may write in that time, so an owner
 * that is deposed while it lives is a failure too. All processes append to one file, which orders
 * their events.
 */
import assert from "node:assert/strict";
import { appendFileSync, closeSync, fstatSync, openSync, readSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../../src/base/assert.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { type OpenOptions, open } from "../../../src/index.ts";
import { eventually } from "../../support/checks.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import type { Contender } from "./contender.ts";

export interface Owner {
  readonly pid: string;
  isWriting: boolean;
  /** Whether a push of its own was acknowledged since it became the owner. */
  hasServed: boolean;
}

export class OwnershipJournal implements Disposable {
  readonly #place = new TemporaryDirectory();
  /** The working directory of the processes. */
  readonly directory = this.#place.path;
  readonly data = join(this.directory, "data");
  readonly #descriptor = openSync(join(this.directory, "events"), "a+");
  readonly #lines: string[] = [];
  readonly #acknowledged: string[] = [];
  readonly #closing = new Set<string>();
  #owner: Owner | undefined;
  #readBytes = 0;

  /** Judges the new events, and returns the current owner. */
  check(): Owner | undefined {
    const bytes = Buffer.alloc(fstatSync(this.#descriptor).size - this.#readBytes);
    readSync(this.#descriptor, bytes, 0, bytes.length, this.#readBytes);
    this.#readBytes += bytes.lastIndexOf("\n") + 1;
    for (const line of bytes.toString().split("\n").slice(0, -1)) this.#judge(line);
    return this.#owner;
  }

  /** Counts the events that match, except for acknowledgements. */
  count(pattern: RegExp): number {
    this.check();
    return this.#lines.filter((line) => pattern.test(line)).length;
  }

  /** Adds the latest events to the description of a failure. */
  explain(problem: string): string {
    return [`${problem}, after these events:`, ...this.#lines.slice(-40)].join("\n  ");
  }

  /** The event must come after the process's last one, and before the first one of its successor. */
  async kill(contender: Contender): Promise<void> {
    contender.child.kill("SIGSTOP");
    await eventually(() => !contender.isRunning);
    appendFileSync(this.#descriptor, `killed ${contender.pid}\n`);
    await contender.end("SIGKILL");
  }

  /** Opens the directory, and finds each acknowledged task exactly once. Returns their number. */
  async assertStored(options: OpenOptions = {}): Promise<number> {
    this.check();
    await using db = await open(this.data, { ...options, logger: silentLogger });
    const queue = db.queue("default");
    const stored: string[] = [];
    for (let left = (await queue.count()).waiting; left > 0; left -= 1_000) {
      const pops = Array.from({ length: Math.min(left, 1_000) }, () => queue.pop());
      const tasks = (await Promise.all(pops)).map((task) => must(task));
      stored.push(...tasks.map((task) => task.text()));
      await Promise.all(tasks.map((task) => task.ack()));
    }
    const distinct = new Set(stored);
    assert.equal(stored.length, distinct.size, "a task was stored twice");
    const lost = this.#acknowledged.filter((id) => !distinct.has(id));
    assert.deepEqual(lost, [], `${lost.length} acknowledged tasks were lost`);
    return this.#acknowledged.length;
  }

  [Symbol.dispose](): void {
    closeSync(this.#descriptor);
    this.#place[Symbol.dispose]();
  }

  #judge(line: string): void {
    const [event, pid = "", id = ""] = line.split(" ");
    if (event === "acknowledged") this.#acknowledged.push(id);
    else this.#lines.push(line);
    if (event === "failed") assert.fail(this.explain(`process ${pid} has reported an error`));
    const hasEnded = event === "closed" || event === "killed";
    if (event === "closing") this.#closing.add(pid);
    if (hasEnded) this.#closing.delete(pid);
    const owner = this.#owner;
    if (owner?.pid !== pid) {
      if (event === "writing") this.#changeOwner(pid);
    } else if (hasEnded) this.#owner = undefined;
    else if (event === "acknowledged") owner.hasServed = true;
    else if (event === "writing" || event === "written") owner.isWriting = event === "writing";
  }

  #changeOwner(pid: string): void {
    const former = this.#owner;
    if (former !== undefined && (former.isWriting || !this.#closing.has(former.pid)))
      assert.fail(this.explain(`two owners: process ${pid} writes beside process ${former.pid}`));
    this.#owner = { pid, isWriting: true, hasServed: false };
  }
}
