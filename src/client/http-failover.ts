/**
 * Chooses the node that a client speaks to over HTTP. After a failure the other known nodes are
 * asked for their status, and the first that is ready takes over. If none is, the client stays.
 */
import { KnownNodes } from "./known-nodes.ts";

/** The fields of `/v1/status` that a client reads. Version 0.3.0 has no id and no nodes. */
export interface NodeStatus {
  readonly timeMs: number;
  readonly ready: boolean;
  readonly clusterId?: string;
  readonly level?: number;
  readonly nodes?: readonly { readonly http?: string }[];
}

export interface HttpFailoverParts {
  /** One or more, each without a slash at its end. */
  readonly urls: readonly [string, ...string[]];
  readonly discover: boolean | undefined;
  status(url: string): Promise<NodeStatus>;
  /** {@link HttpFailover.url} is another one now. */
  moved(): void;
}

export class HttpFailover {
  readonly #parts: HttpFailoverParts;
  readonly #known: KnownNodes;
  #url: string;
  #moving: Promise<void> | undefined;

  constructor(parts: HttpFailoverParts) {
    this.#parts = parts;
    this.#known = new KnownNodes(parts.urls, parts.discover);
    this.#url = parts.urls[0];
  }

  get url(): string {
    return this.#url;
  }

  /** Set while another node is looked for. Never rejects. */
  get moving(): Promise<void> | undefined {
    return this.#moving;
  }

  /** Takes the status of the node at `url`. Learned nodes get its scheme, so TLS stays TLS. */
  learn(url: string, { clusterId, nodes = [] }: NodeStatus): void {
    if (url !== this.#url) return;
    const { protocol } = new URL(url);
    const listed = nodes
      .map(({ http = "" }) => `${protocol}//${http}`)
      .filter((text) => URL.canParse(text))
      .map((text) => new URL(text).origin);
    this.#known.learn({ clusterId, listed, reached: spellings(url) });
  }

  /** The node at `url` did not answer, or cannot serve. */
  failed(url: string): void {
    if (url !== this.#url || this.#moving !== undefined) return;
    const own = spellings(url);
    this.#known.failed(own);
    const others = this.#known.candidates().filter((other) => !own.includes(other));
    if (others.length > 0)
      this.#moving = this.#move(others).finally(() => (this.#moving = undefined));
  }

  async #move(others: readonly string[]): Promise<void> {
    for (const url of others) {
      const status = await this.#parts.status(url).catch(() => undefined);
      const isOurs = this.#known.isGiven(url) || this.#known.isSameCluster(status?.clusterId);
      if (status?.ready === true && isOurs) {
        this.#url = url;
        this.learn(url, status);
        this.#parts.moved();
        return;
      }
      this.#known.failed([url]);
    }
  }
}

function spellings(url: string): readonly string[] {
  return [url, url.replace(/\/\/localhost(?=:|$)/, "//127.0.0.1")];
}
