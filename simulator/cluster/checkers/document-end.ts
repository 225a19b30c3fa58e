/**
 * Checks that after healing, the documents on all nodes become equal and fully final within bounded
 * time. Members that lost their disks are evicted, as an operator would do.
 */
import type { Clock } from "../../../src/base/time/clock.ts";
import { must } from "../../../src/base/assert.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import { limits } from "../../../src/base/limits.ts";
import type {
  DocumentStatus,
  HistoryPage,
  PlacedTransaction,
} from "../../../src/documents/vocabulary.ts";
import type { Trace } from "../trace.ts";
import { SimulationError } from "../../node-state.ts";
import type { DocumentNodes } from "../document-nodes.ts";

/** The state of one document on one node at the end of the run. */
export interface DocumentAtEnd {
  readonly host: number;
  readonly text: string;
  readonly status: DocumentStatus;
  readonly history: readonly PlacedTransaction[];
}

/**
 * A silent link is closed after 10 s and redialed within 30 s, after which an evicted member
 * rejoins. The limit allows for this to happen twice.
 */
const convergeMaxMs = 120_000;
const pollEveryMs = 250;
const askAgainMs = 5_000;

export class DocumentEnd {
  readonly #clock: Clock;
  readonly #trace: Trace;
  readonly #nodes: DocumentNodes;
  readonly #names: readonly string[];
  readonly #pass: (ms: number) => Promise<void>;
  /** The operator's requests, and the time to repeat each. */
  readonly #asked = new Map<string, number>();
  #failed: SimulationError | undefined;
  /** Why a document could not be read. */
  #readError = "";

  constructor(parts: {
    clock: Clock;
    trace: Trace;
    nodes: DocumentNodes;
    names: readonly string[];
    pass: (ms: number) => Promise<void>;
  }) {
    this.#clock = parts.clock;
    this.#trace = parts.trace;
    this.#nodes = parts.nodes;
    this.#names = parts.names;
    this.#pass = parts.pass;
  }

  /**
   * `plainWrote`: how many transactions the plain peer has written, all of which must arrive.
   * Throws SimulationError.
   */
  async require(plainWrote: number): Promise<ReadonlyMap<string, readonly DocumentAtEnd[]>> {
    const startedMs = this.#clock.monotonicMs();
    const found = new Map<string, readonly DocumentAtEnd[]>();
    for (const name of this.#names) {
      let why = "";
      for (;;) {
        const ends = await this.#driven(this.#readAll(name));
        why = ends === undefined ? this.#readError : whyNotEqual(name, ends, plainWrote);
        if (ends !== undefined && why === "") {
          const whole = await this.#driven(this.#withHistory(name, ends));
          if (whole !== undefined) {
            found.set(name, whole);
            break;
          }
          why = "its history could not be read";
        }
        if (this.#clock.monotonicMs() - startedMs > convergeMaxMs)
          throw new SimulationError(
            `liveness: ${convergeMaxMs / 1_000} s after all was healed document ${name} is not equal and final everywhere: ${why}`,
          );
        if (ends !== undefined) this.#evictLost(name, ends);
        await this.#pass(pollEveryMs);
      }
    }
    return found;
  }

  /**
   * Reads a document, without its history, from all nodes. Returns an empty list if no node has it,
   * and `undefined` if a node does not respond.
   */
  async #readAll(name: string): Promise<DocumentAtEnd[] | undefined> {
    const ends: DocumentAtEnd[] = [];
    let absent = 0;
    this.#readError = "a node does not answer";
    for (const host of this.#nodes.hosts) {
      const documents = host.node?.documents;
      if (documents === undefined) return undefined;
      try {
        const { text } = await documents.read(name);
        const status = await documents.status(name);
        ends.push({ host: host.number, text, status, history: [] });
      } catch (error) {
        if (!(error instanceof TrubaError)) throw error;
        this.#readError = `it cannot be read at h${host.number}: ${error.code} ${error.message}`;
        if (error.code !== "NODOCUMENT") return undefined;
        absent++;
      }
    }
    return absent === 0 || ends.length === 0 ? ends : undefined;
  }

  async #withHistory(name: string, ends: readonly DocumentAtEnd[]): Promise<DocumentAtEnd[]> {
    const whole: DocumentAtEnd[] = [];
    for (const end of ends) {
      const history: PlacedTransaction[] = [];
      for (let from: number | undefined = 1; from !== undefined;) {
        const page: HistoryPage = await must(this.#nodes.on(end.host)).history(name, {
          from,
          count: limits.documentHistoryMaxCount,
        });
        history.push(...page.transactions);
        from = page.next;
      }
      whole.push({ ...end, history });
    }
    return whole;
  }

  /**
   * Evicts members that no node represents any more, through a node that will stay. Retries after a
   * while, since a member that had to answer may be gone too.
   */
  #evictLost(name: string, ends: readonly DocumentAtEnd[]): void {
    const alive = new Set(ends.map(({ status }) => status.source));
    const members = ends.flatMap(({ status }) => status.members);
    const leaving = new Set(
      members.filter(({ cut }) => cut !== undefined).map(({ source }) => source),
    );
    const lost = new Set(
      members
        .filter(({ source, kind }) => kind === "truba" && !alive.has(source))
        .map(({ source }) => source),
    );
    const able = ends.filter(({ status }) => !leaving.has(status.source));
    for (const source of lost) {
      // A node's new name is known only to the nodes that have met it since.
      const end = able.find(({ status }) => status.members.some((one) => one.source === source));
      if (end !== undefined) this.#evict(name, source, end.host);
    }
  }

  #evict(name: string, source: string, host: number): void {
    const key = `${name} ${source}`;
    const nowMs = this.#clock.monotonicMs();
    if ((this.#asked.get(key) ?? 0) > nowMs) return;
    this.#asked.set(key, nowMs + askAgainMs);
    this.#trace.say("client", -1, `${source} is to be evicted from ${name} by h${host}`);
    must(this.#nodes.on(host))
      .evict(name, source)
      .catch((error: unknown) => {
        if (error instanceof TrubaError) return;
        this.#failed ??= new SimulationError(String(error), { cause: error });
      });
  }

  /** Lets time pass until the promise settles. */
  async #driven<T>(promise: Promise<T>): Promise<T | undefined> {
    const state = { settled: false };
    const settle = (): void => {
      state.settled = true;
    };
    promise.then(settle, settle);
    for (let turns = 0; turns < 400; turns++) {
      if (this.#failed !== undefined) throw this.#failed;
      await this.#pass(turns < 20 ? 1 : 25);
      if (state.settled) return promise;
    }
    return undefined;
  }
}

/** Returns an empty string if the documents are equal and fully final. */
function whyNotEqual(name: string, ends: readonly DocumentAtEnd[], plainWrote: number): string {
  const [first] = ends;
  if (first === undefined) return "";
  for (const { host, text, status } of ends) {
    const { vclock, hash, transactions, final } = status.view;
    const here = `${JSON.stringify(vclock)} ${hash.slice(0, 8)}`;
    const there = `${JSON.stringify(first.status.view.vclock)} ${first.status.view.hash.slice(0, 8)}`;
    if (!isEqual(vclock, first.status.view.vclock) || text !== first.text)
      return `h${host} has ${here}, h${first.host} has ${there}`;
    if (transactions !== final)
      return `h${host} (${status.source}) has ${here}, ${final} of ${transactions} are final, frontier ${JSON.stringify(status.frontier)}, members ${JSON.stringify(status.members)}`;
    // After a restart, an indirectly connected member is "not heard" until something changes.
    if (status.agreement !== "converged" && status.agreement !== "not heard")
      return `h${host} (${status.source}) says ${status.agreement}; it has ${here}, members ${JSON.stringify(status.members)}`;
    if (name === "default" && (vclock["plain"] ?? 0) < plainWrote)
      return `h${host} has ${vclock["plain"] ?? 0} of ${plainWrote} transactions of the plain peer`;
  }
  return "";
}

function isEqual(
  a: Readonly<Record<string, number>>,
  b: Readonly<Record<string, number>>,
): boolean {
  const names = Object.keys(a);
  return names.length === Object.keys(b).length && names.every((name) => a[name] === b[name]);
}
