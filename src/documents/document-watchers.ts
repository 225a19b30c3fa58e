/**
 * The watchers of a document. Each gets a snapshot, then one change per batch. A slow watcher skips
 * changes and gets a new snapshot when it is ready, so nothing is buffered for it.
 */
import type { DocumentEvent, DocumentListener, DocumentView, DocumentWatch } from "./vocabulary.ts";

/**
 * Requests the committed document. `take` is called in order with change events, without delay if
 * possible.
 */
export type AskView = (take: (view: DocumentView) => void) => void;

interface DocumentWatcher {
  readonly listener: DocumentListener;
  /** `asked` means that a snapshot is pending, which will include all changes made meanwhile. */
  state: "asked" | "live" | "behind" | "closed";
}

export class DocumentWatchers {
  readonly #ask: AskView;
  readonly #watchers = new Set<DocumentWatcher>();
  readonly #closed: () => void;

  /** `closed` is called whenever a watcher is removed. */
  constructor(ask: AskView, closed: () => void) {
    this.#ask = ask;
    this.#closed = closed;
  }

  get count(): number {
    return this.#watchers.size;
  }

  add(listener: DocumentListener): DocumentWatch {
    const watcher: DocumentWatcher = { listener, state: "asked" };
    this.#watchers.add(watcher);
    this.#snapshot(watcher);
    return {
      resume: () => {
        if (watcher.state === "behind") this.#snapshot(watcher);
      },
      close: () => {
        watcher.state = "closed";
        if (this.#watchers.delete(watcher)) this.#closed();
      },
    };
  }

  /** Sends an event to all live watchers. A change that is too large is sent as a `snapshot`. */
  tell(event: DocumentEvent): void {
    for (const watcher of this.#watchers) if (watcher.state === "live") send(watcher, event);
  }

  end(error: Error): void {
    for (const watcher of this.#watchers) {
      watcher.state = "closed";
      this.#watchers.delete(watcher);
      this.#closed();
      watcher.listener.ended(error);
    }
  }

  #snapshot(watcher: DocumentWatcher): void {
    watcher.state = "asked";
    this.#ask((view) => {
      if (watcher.state !== "asked") return;
      watcher.state = "live";
      send(watcher, { kind: "snapshot", ...view });
    });
  }
}

function send(watcher: DocumentWatcher, event: DocumentEvent): void {
  if (watcher.listener.ready()) watcher.listener.event(event);
  else watcher.state = "behind";
}
