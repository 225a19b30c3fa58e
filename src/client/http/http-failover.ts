/**
 * Chooses the node that an HTTP client talks to. After a failure it asks the other known nodes for
 * their status and switches to the first that is ready. If none is, it keeps the current node.
 *
 * HTTP has no lasting connection whose loss would reveal that a node was replaced. So after a
 * failure or an idle period, the node's cluster id is checked again before the next request.
 */
import type { Clock } from "../../base/time/clock.ts";
import type { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { KnownNodes } from "../known-nodes.ts";
import { tryInOrder } from "../node-search.ts";
import { isTooOld, type ReportedVersion, versionRefusal, withOtherNodes } from "../node-version.ts";

/** The fields of `/v1/status` that a client reads. */
export interface NodeStatus extends ReportedVersion {
  readonly database?: object;
  readonly timeMs: number;
  readonly ready: boolean;
  readonly clusterId: string;
  readonly nodes: readonly { readonly http?: string }[];
}

export interface HttpFailoverParts {
  /** Without trailing slashes. */
  readonly urls: readonly [string, ...string[]];
  readonly discover: boolean | undefined;
  readonly clock: Clock;
  status(url: string, signal: AbortSignal | undefined): Promise<NodeStatus>;
  /** Called when {@link HttpFailover.url} has changed. */
  moved(from: string): void;
}

export class HttpFailover {
  /** The error for a node of another cluster. Cleared when a node of the right cluster responds. */
  foreign: TrubaError | undefined;
  readonly #parts: HttpFailoverParts;
  readonly #known: KnownNodes;
  #url: string;
  #moving: Promise<void> | undefined;
  /** Ends the search for another node, once the node in use is ready. */
  #search: AbortController | undefined;
  /** When the node in use last answered as a member of the cluster, by the monotonic clock. */
  #trustedMs = -Infinity;
  /** The nodes whose last status was refused for its version or level. */
  readonly #refusedVersions = new Map<string, TrubaError>();

  constructor(parts: HttpFailoverParts) {
    this.#parts = parts;
    this.#known = new KnownNodes(parts.urls, parts.discover);
    this.#url = parts.urls[0];
  }

  get url(): string {
    return this.#url;
  }

  /** Set during the search for another node. Never rejects. */
  get moving(): Promise<void> | undefined {
    return this.#moving;
  }

  /** Whether the node in use must pass {@link check} before it gets another request. */
  get isInDoubt(): boolean {
    const quietMs = this.#parts.clock.monotonicMs() - this.#trustedMs;
    if (this.#refusedVersions.has(this.#url)) return true;
    return this.#known.isPinned && quietMs > limits.clientClusterCheckAfterMs;
  }

  /** Records that the node at `url` has responded to a request. */
  answered(url: string): void {
    if (url === this.#url && !this.isInDoubt) this.#trustedMs = this.#parts.clock.monotonicMs();
  }

  /** Checks a node's status. Rejects with TrubaError if it is too old, or of another cluster. */
  async check(url: string, status: NodeStatus): Promise<void> {
    const byVersion = this.#noteVersion(url, status);
    if (byVersion !== undefined) {
      this.failed(url);
      await this.#moving;
      const isFinal =
        url === this.#url &&
        this.#parts.urls.every((each) => isTooOld(this.#refusedVersions.get(each)));
      throw isFinal || !isTooOld(byVersion) ? byVersion : withOtherNodes(byVersion);
    }
    const refusal = await this.#refusal(url, status);
    if (refusal === undefined) return this.#learn(url, status);
    this.failed(url);
    this.foreign = refusal;
    throw refusal;
  }

  /** Records that the node at `url` did not respond or cannot serve requests. */
  failed(url: string): void {
    if (url !== this.#url) return;
    this.#trustedMs = -Infinity;
    if (this.#moving !== undefined) return;
    const own = spellings(url);
    this.#known.failed(own);
    const others = this.#known.candidates().filter((other) => !own.includes(other));
    if (others.length > 0)
      this.#moving = this.#move(others).finally(() => (this.#moving = undefined));
  }

  #noteVersion(url: string, status: NodeStatus | undefined): TrubaError | undefined {
    const refusal = status && versionRefusal(url, status);
    if (refusal === undefined) this.#refusedVersions.delete(url);
    else this.#refusedVersions.set(url, refusal);
    return refusal;
  }

  async #refusal(
    url: string,
    status: NodeStatus,
    signal?: AbortSignal,
  ): Promise<TrubaError | undefined> {
    const idAt = async (other: string): Promise<string | undefined> => {
      const theirs = await this.#parts.status(other, signal);
      return isTooOld(versionRefusal(other, theirs)) ? undefined : theirs.clusterId;
    };
    return this.#known.refusal(url, status.clusterId) ?? this.#known.checkFirst(url, status, idAt);
  }

  /** Learned nodes get the scheme of `url`, so TLS stays TLS. */
  #learn(url: string, { clusterId, ready, nodes }: NodeStatus): void {
    if (url !== this.#url) return;
    if (ready) this.#search?.abort();
    this.foreign = undefined;
    this.#trustedMs = this.#parts.clock.monotonicMs();
    const { protocol } = new URL(url);
    const listed = nodes
      .map(({ http = "" }) => `${protocol}//${http}`)
      .filter((text) => URL.canParse(text))
      .map((text) => new URL(text).origin);
    this.#known.learn({ clusterId, listed, reached: spellings(url) });
  }

  async #move(others: readonly string[]): Promise<void> {
    this.#search = new AbortController();
    const { signal } = this.#search;
    await tryInOrder(others, { clock: this.#parts.clock, signal }, async (url) => {
      const status = await this.#parts.status(url, signal).catch(() => undefined);
      if (this.#noteVersion(url, status) !== undefined) return this.#known.failed([url]);
      const refusal = status && (await this.#refusal(url, status, signal));
      if (!signal.aborted) this.foreign = refusal ?? this.foreign;
      if (status?.ready !== true || refusal !== undefined || signal.aborted)
        return this.#known.failed([url]);
      const from = this.#url;
      this.#url = url;
      this.#learn(url, status);
      this.#parts.moved(from);
    });
  }
}

function spellings(url: string): readonly string[] {
  return [url, url.replace(/\/\/localhost(?=:|$)/, "//127.0.0.1")];
}
