/** Generates sessions, records and document changes through the library. Each must apply once. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { text as asText } from "../../../src/client/definitions.ts";
import { must } from "../../../src/base/assert.ts";
import { connect as connectHttp } from "../../../src/client/http/connect-http.ts";
import { connect } from "../../../src/embedded/connect.ts";
import type { Truba } from "../../../src/client/truba.ts";
import { eventually } from "../../support/checks.ts";
import type { ProcessCluster } from "../../support/processes/cluster.ts";

export class StepLoad implements AsyncDisposable {
  readonly #libraries: Truba[] = [];
  readonly #loops: Promise<void>[] = [];
  readonly #done: Record<"sessions" | "records" | "changes", string[]> = {
    sessions: [],
    records: [],
    changes: [],
  };
  readonly #errors: unknown[] = [];
  #count = 0;
  #isOver = false;

  async start(cluster: ProcessCluster): Promise<void> {
    this.#libraries.push(await connect(cluster.node(0).address));
    this.#libraries.push(await connectHttp(cluster.node(1).url));
    const first = must(this.#libraries[0]);
    await first.sessions("steps").create();
    await first.document("changes").put({ list: [] }, { until: "final" });
    const { sessions, records, changes } = this.#done;
    for (const db of this.#libraries) {
      // `onError` ignores a handler's lost connection, which is not a failed call.
      const handling = db
        .sessions("steps")
        .handle({ concurrency: 4, backoff: { max: "100ms" }, onError() {} }, (session) =>
          session.records.length < 3 ? { append: `${session.records.length}` } : { sleep: "1d" },
        );
      handling.finished().catch((error: unknown) => this.#errors.push(error));
      this.#repeat(sessions, (word) => db.sessions("steps").start(word));
      this.#repeat(records, (word) => db.records().set(word, word));
      this.#repeat(changes, (word) =>
        db
          .document("changes")
          .patch([{ op: "add", path: "/list/-", value: word }], { until: "durable" }),
      );
    }
  }

  /** Stops the load. Throws unless everything was done once. */
  async check(cluster: ProcessCluster): Promise<string> {
    this.#isOver = true;
    await Promise.all(this.#loops);
    assert.deepEqual(this.#errors, []);
    const { sessions, records, changes } = this.#done;
    const db = must(this.#libraries[0]);
    for (const word of records) assert.equal((await db.records().get(word))?.text(), word);
    let found: string[] = [];
    const areFinished = async (): Promise<boolean> => {
      found = await this.#sessions(db);
      return found.every((text) => text.split(" ").length >= 3);
    };
    await eventually(areFinished, () => "sessions are unfinished", 90_000);
    assert.deepEqual(found.toSorted(), sessions.map((word) => `${word} 1 2`).toSorted());
    await db.document("changes").patch([{ op: "add", path: "/end", value: 1 }], { until: "final" });
    for (const { url } of cluster.running) {
      const { list } = (await (await fetch(`${url}/v1/documents/changes`)).json()) as {
        list: string[];
      };
      assert.equal(new Set(list).size, list.length, "a change was made twice");
      assert.deepEqual(list.toSorted(), changes.toSorted());
    }
    return `${sessions.length} sessions, ${records.length} records, ${changes.length} document changes`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#libraries.map((db) => db.close()));
  }

  async #sessions(db: Truba): Promise<string[]> {
    const texts: string[] = [];
    for (let after: string | undefined; ;) {
      const page = await db
        .sessions("steps", { record: asText() })
        .list({ steps: true, count: 500, ...(after && { after }) });
      if (page.length === 0) return texts;
      texts.push(...page.map(({ records }) => records.join(" ")));
      after = page.at(-1)?.session;
    }
  }

  #repeat(done: string[], call: (word: string) => Promise<unknown>): void {
    const loop = async (): Promise<void> => {
      for (; !this.#isOver; await sleep(40)) {
        const word = `w${++this.#count}`;
        await call(word).then(
          () => done.push(word),
          (error: unknown) => this.#errors.push(error),
        );
      }
    };
    this.#loops.push(loop());
  }
}
