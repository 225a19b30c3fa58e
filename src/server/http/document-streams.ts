/**
 * Each stream sends one document to one client, by server-sent events or WebSocket.
 *
 *     snapshot   the whole document: first, and again after the client fell behind
 *     change     a JSON Patch from the last reported state to the current one, and verdicts
 *     ended      a problem; nothing follows
 *
 * Nothing is buffered for a stalled client. Its stream reports that it is not ready, and the
 * document service sends a snapshot once it is (P8).
 */
import { TrubaError } from "../../base/errors.ts";
import type { DocumentEvent, DocumentService } from "../../documents/vocabulary.ts";
import type { EventOutput } from "./event-output.ts";
import { bugProblem, problemOf } from "./problem.ts";

export class DocumentStreams {
  readonly #documents: DocumentService;
  /** For each open stream, the function that ends it. */
  readonly #open = new Set<(error: Error) => void>();
  /** All watchers of a document get the same event, so it is serialised once. */
  readonly #texts = new WeakMap<DocumentEvent, string>();

  constructor(documents: DocumentService) {
    this.#documents = documents;
  }

  get count(): number {
    return this.#open.size;
  }

  /** Throws TrubaError before anything is sent. */
  open(name: string, output: EventOutput): void {
    let isOver = false;
    const end = (error: Error): void => {
      if (isOver) return;
      isOver = true;
      output.send("ended", error instanceof TrubaError ? problemOf(error) : bugProblem);
      output.end();
    };
    const watch = this.#documents.watch(name, {
      event: (event) => {
        if (!isOver) output.sendText(event.kind, this.#textOf(event));
      },
      ready: () => !output.full,
      ended: end,
    });
    this.#open.add(end);
    output.onDrained(() => {
      if (!isOver) watch.resume();
    });
    output.onClosed(() => {
      this.#open.delete(end);
      isOver = true;
      watch.close();
    });
  }

  /** Ends all streams. */
  end(error: TrubaError): void {
    for (const end of this.#open) end(error);
  }

  #textOf(event: DocumentEvent): string {
    return this.#texts.getOrInsertComputed(event, JSON.stringify);
  }
}
