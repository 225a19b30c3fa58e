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
  readonly #open = new Set<DocumentStream>();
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
    const stream = new DocumentStream({
      documents: this.#documents,
      name,
      output,
      textOf: (event) => this.#textOf(event),
    });
    this.#open.add(stream);
    output.onClosed(() => {
      this.#open.delete(stream);
      stream.closed();
    });
  }

  /** Ends all streams. */
  end(error: TrubaError): void {
    for (const stream of this.#open) stream.end(error);
  }

  #textOf(event: DocumentEvent): string {
    const known = this.#texts.get(event);
    if (known !== undefined) return known;
    const text = JSON.stringify(event);
    this.#texts.set(event, text);
    return text;
  }
}

interface StreamParts {
  readonly documents: DocumentService;
  readonly name: string;
  readonly output: EventOutput;
  readonly textOf: (event: DocumentEvent) => string;
}

class DocumentStream {
  readonly #output: EventOutput;
  readonly #watch: ReturnType<DocumentService["watch"]>;
  #ended = false;

  constructor({ documents, name, output, textOf }: StreamParts) {
    this.#output = output;
    this.#watch = documents.watch(name, {
      event: (event) => {
        if (!this.#ended) output.sendText(event.kind, textOf(event));
      },
      ready: () => !output.full,
      ended: (error) => this.end(error),
    });
    output.onDrained(() => {
      if (!this.#ended) this.#watch.resume();
    });
  }

  end(error: Error): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#output.send("ended", error instanceof TrubaError ? problemOf(error) : bugProblem);
    this.#output.end();
  }

  /** The client is gone. */
  closed(): void {
    this.#ended = true;
    this.#watch.close();
  }
}
