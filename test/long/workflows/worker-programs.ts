/** Worker processes that a round kills and replaces. Each prints "ready", and never ends by itself. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { Program } from "../../support/processes/library-program.ts";

// @inputs test/long/workflows/ dist

export class WorkerPrograms implements AsyncDisposable {
  readonly programs: Program[] = [];
  readonly #file: string;

  /** `name` is a file in this folder. */
  constructor(name: string) {
    this.#file = join(import.meta.dirname, name);
  }

  async replace(place: number, words: readonly string[]): Promise<void> {
    const ended = await this.programs[place]?.end("SIGKILL");
    if (ended !== undefined)
      assert.equal(ended.signal, "SIGKILL", `a worker has ended by itself: ${ended.stderr}`);
    const worker = new Program([this.#file, ...words], import.meta.dirname);
    this.programs[place] = worker;
    assert.ok(await worker.says(/ready/, 60_000), worker.text);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.programs.map((worker) => worker.end("SIGKILL")));
  }
}
