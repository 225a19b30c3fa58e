/** `emit`: checks the values of a run's steps, and decides when they are written. */
import { assert, must } from "../../../../base/assert.ts";
import { limits } from "../../../../base/limits.ts";
import { parseJson } from "../../../../patch/json-text.ts";
import type { SessionHandle } from "../../../../protocol/verbs/requests.ts";
import type { Caller } from "../../../caller.ts";
import { jsonText } from "../../../json-value.ts";
import { whenReady } from "../../../values.ts";
import type { Call } from "../calls/call-tree.ts";
import { callText } from "../calls/asks.ts";
import type { WorkflowValue } from "../../definition.ts";
import type { EmittingRun, SharedOutput } from "./shared-output.ts";
import type { OutputListener, Slice, UnwrittenEntries } from "../history/unwritten.ts";
import type { Wakeup } from "./wakeup.ts";
import { checkValueSize } from "../../value-size.ts";

interface OutputParts {
  readonly caller: Caller;
  readonly schema: WorkflowValue;
  readonly held: SessionHandle;
  readonly unwritten: UnwrittenEntries;
  readonly shared: SharedOutput;
  readonly wakeup: Wakeup;
  readonly report: (error: unknown, call: Call) => void;
}

const accepted = Promise.resolve();

/** The output of one delivery. */
export class OutputWriter implements EmittingRun, OutputListener {
  readonly parts: OutputParts;
  #askedAtMs = -Infinity;
  /** The write that it has asked for. */
  #state: "idle" | "shared" | "turn" = "idle";
  #slice: Slice | undefined;
  #name: string | undefined;
  #drained: Promise<void> | undefined;
  #onDrained: (() => void) | undefined;
  #isClosed = false;

  constructor(parts: OutputParts) {
    this.parts = parts;
  }

  outputWritten(): void {
    if (this.#state === "turn") this.#state = "idle";
    if (!this.#isFull) this.#resume();
    this.schedule();
  }

  take(): string | undefined {
    assert(this.#state === "shared", "a run joins a shared write that it has not asked for");
    const { held, unwritten } = this.parts;
    const slice = this.#isClosed ? undefined : unwritten.next(0);
    this.#slice = slice;
    if (slice?.output !== undefined)
      return `${(this.#name ??= `[${JSON.stringify(held.session)},${held.epoch},`)}${slice.output}]`;
    this.#state = "idle";
    return undefined;
  }

  settle(isWritten: boolean): void {
    const { unwritten, wakeup } = this.parts;
    if (this.#isClosed) return;
    this.#state = isWritten || unwritten.outputBytes === 0 ? "idle" : "turn";
    if (isWritten) unwritten.confirm(must(this.#slice));
    else wakeup.askNode();
    this.#slice = undefined;
  }

  /** Resolves when there is capacity for more. */
  add(event: string): Promise<void> {
    if (this.#isClosed) return accepted;
    this.parts.unwritten.add({ output: event });
    this.schedule();
    if (!this.#isFull) return accepted;
    this.#drained ??= new Promise((resolve) => {
      this.#onDrained = resolve;
    });
    return this.#drained;
  }

  /** The node discards the attempts that are still open. */
  close(): void {
    this.#isClosed = true;
    this.parts.shared.forget(this);
    this.#resume();
  }

  get #isFull(): boolean {
    return this.parts.unwritten.outputBytes >= limits.outputUnwrittenMaxBytes;
  }

  #resume(): void {
    this.#onDrained?.();
    this.#drained = this.#onDrained = undefined;
  }

  /** The first value after a pause is written at once, and the next ones share a write. */
  schedule(): void {
    const {
      caller: { clock },
      unwritten,
      shared,
    } = this.parts;
    if (this.#state !== "idle" || this.#isClosed || unwritten.outputBytes === 0) return;
    const nowMs = clock.monotonicMs();
    const delayMs = Math.ceil(this.#askedAtMs + limits.outputWriteEveryMs - nowMs);
    if (delayMs > 0 && !this.#isFull) return shared.defer(this, delayMs);
    this.#askedAtMs = nowMs;
    this.#state = "shared";
    shared.add(this);
  }
}

/** The output of one attempt. */
export class AttemptOutput {
  /** The last value that an asynchronous schema has got. Later ones wait, to keep their order. */
  checking: Promise<unknown> | undefined;
  readonly #writer: OutputWriter;
  readonly #call: Call;
  readonly #of: string;
  /** The call and the attempt, as the JSON of each event has them. */
  readonly #attempt: string;
  #hasValues = false;
  #hasEnded = false;

  constructor(writer: OutputWriter, call: Call) {
    this.#writer = writer;
    this.#call = call;
    this.#of = `a value that ${callText(call)} emits`;
    this.#attempt = `${JSON.stringify(call.key)},${call.attempts + 1}`;
  }

  emit(value: unknown): Promise<void> {
    const { schema } = this.#writer.parts;
    try {
      const stored = whenReady(schema.stableText(jsonText(value, this.#of)), (text) => {
        checkValueSize(text, this.#of);
        // The node must not refuse the write, in which the value is nested four levels deep.
        if (typeof value === "object") parseJson(`[[[[${text}]]]]`, this.#of);
        return text;
      });
      if (this.checking === undefined && !(stored instanceof Promise)) return this.#add(stored);
      const added = Promise.all([this.checking, stored]).then(([, text]) => this.#add(text));
      this.checking = Promise.allSettled([this.checking, added]).then(() => {});
      return this.#reported(added);
    } catch (error) {
      return this.#reported(Promise.reject(error));
    }
  }

  /** Returns the event to write with the attempt's result, if it has emitted anything. */
  commit(): string | undefined {
    this.#hasEnded = true;
    return this.#hasValues ? `["commit",${this.#attempt}]` : undefined;
  }

  discard(): void {
    this.#hasEnded = true;
    if (this.#hasValues) void this.#writer.add(`["discard",${this.#attempt}]`);
  }

  #add(text: string): Promise<void> {
    if (this.#hasEnded) return accepted;
    this.#hasValues = true;
    return this.#writer.add(`["value",${this.#attempt},${text}]`);
  }

  /** A step need not await `emit`, and an unhandled rejection would end the process. */
  #reported(emitted: Promise<void>): Promise<void> {
    emitted.catch((error: unknown) => this.#writer.parts.report(error, this.#call));
    return emitted;
  }
}
