/**
 * A reference model that runs a program over a history by the documented rules. It shares no code
 * with the replayer, and identifies each call by its path, so it detects swapped outcomes.
 */
import assert from "node:assert/strict";
import { must } from "../../../src/base/assert.ts";
import type { CallEvent, HistoryEvent } from "../../../src/protocol/workflow-history.ts";
import { attemptsCount, type Input, type Leaf, runProgram } from "./random-program.ts";

export interface ModelCall {
  readonly type: string;
  readonly leaf: Leaf;
  readonly path: string;
  readonly occurrence: number;
  readonly events: CallEvent[];
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: Error) => void;
}

export class Model {
  readonly calls: ModelCall[] = [];
  readonly open = new Set<ModelCall>();
  /** `data` is the result or the error message. */
  end: { readonly next: string; readonly data?: string } | undefined;
  /** A stack of the finished steps that have an undo. */
  readonly #undoable: ModelCall[] = [];
  #rollbacks: Promise<unknown> = Promise.resolve();
  #hasReturned = false;
  #isCancelled = false;

  async start(input: Input): Promise<void> {
    const whileRunning = <T>(call: () => Promise<T>): Promise<T> =>
      this.#hasReturned ? new Promise(() => {}) : call();
    runProgram(input, {
      call: (leaf, path) => whileRunning(() => this.#ask(leaf.is, leaf, path)),
      rollback: () => whileRunning(() => this.#rollback()),
      restart: () => new Promise(() => this.#return({ next: "restart" })),
    }).then(
      (data) => this.#return({ next: "done", data }),
      (error: Error) => this.#return({ next: "failed", data: error.message }),
    );
    await this.#rest();
  }

  /** Returns the call that the event belongs to. */
  async give(event: HistoryEvent): Promise<ModelCall | undefined> {
    if (event.event === "failed") return undefined;
    if (event.event === "cancel") {
      this.#isCancelled = true;
      this.end = undefined;
      if (this.#hasReturned) this.#undoAndEnd();
      await this.#rest();
      return undefined;
    }
    const call = [...this.open].find(
      ({ type, leaf, occurrence }) =>
        type === event.type && nameOf(leaf) === event.name && occurrence === event.occurrence,
    );
    assert.ok(call, `no open call has the event ${JSON.stringify(event)}`);
    call.events.push(event);
    if (event.event === "attempt")
      assert.ok(call.events.length < attemptsCount, `${call.path} gets too many attempts`);
    if (event.event === "begun" || event.event === "attempt") return call;
    this.open.delete(call);
    if (event.event === "error") call.reject(Object.assign(new Error(), event.error));
    else if (event.event !== "done") call.resolve(undefined);
    else {
      const { value, signal: name } = event;
      if (call.type === "step" && "undo" in call.leaf) this.#undoable.push(call);
      const isList = "names" in call.leaf && call.leaf.names.length > 1;
      call.resolve(isList ? { name, value } : value);
    }
    await this.#rest();
    return call;
  }

  #ask(type: string, leaf: Leaf, path: string, given?: number): Promise<unknown> {
    const same = this.calls.filter(
      (call) => call.type === type && nameOf(call.leaf) === nameOf(leaf),
    );
    const occurrence = given ?? same.length + 1;
    return new Promise((resolve, reject) => {
      const call = { type, leaf, path, occurrence, events: [], resolve, reject };
      this.calls.push(call);
      this.open.add(call);
    });
  }

  #rollback(): Promise<void> {
    const rollback = this.#rollbacks.then(async () => {
      while (this.#undoable.length > 0) {
        const step = must(this.#undoable.at(-1));
        await this.#ask("undo", step.leaf, step.path, step.occurrence);
        this.#undoable.splice(this.#undoable.indexOf(step), 1);
      }
    });
    this.#rollbacks = rollback.catch(() => {});
    return rollback;
  }

  #return(end: Model["end"]): void {
    if (this.#hasReturned) return;
    this.#hasReturned = true;
    if (this.#isCancelled) this.#undoAndEnd();
    else this.end = end;
  }

  #undoAndEnd(): void {
    this.#rollback().then(
      () => (this.end = { next: "cancelled" }),
      (error: Error) => (this.end = { next: "failed", data: error.message }),
    );
  }

  /** Runs the program until it blocks. After a cancel, all calls except undos throw. */
  async #rest(): Promise<void> {
    for (;;) {
      await new Promise((resolve) => {
        setImmediate(resolve);
      });
      const thrown = [...this.open].filter(({ type }) => this.#isCancelled && type !== "undo");
      if (thrown.length === 0) return;
      for (const call of thrown) {
        this.open.delete(call);
        const error = { name: "Cancelled", message: "the run was cancelled" };
        if (!this.#hasReturned) call.reject(Object.assign(new Error(), error));
      }
    }
  }
}

function nameOf(leaf: Leaf): string {
  if (leaf.is === "waitFor") return leaf.names.join();
  return leaf.is === "sleep" ? "sleep" : leaf.name;
}
