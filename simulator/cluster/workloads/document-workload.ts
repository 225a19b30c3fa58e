/**
 * Document writers. Each sends a patch to a random node, waits for the response, pauses and
 * repeats. Some runs also evict live nodes occasionally.
 */
import { must } from "../../../src/base/assert.ts";
import type { Clock } from "../../../src/base/time/clock.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import { chance, randomBelow } from "../../../src/base/random.ts";
import type { Random } from "../../../src/base/random.ts";
import type { Accepted } from "../../../src/documents/vocabulary.ts";
import { pick } from "../../draws.ts";
import type { DocumentNodes } from "../document-nodes.ts";
import type { DocumentShape } from "./document-shape.ts";
import { drawOperations } from "./document-write.ts";
import type { DocumentWrite } from "./document-write.ts";
import { drawInterval } from "../swarm.ts";
import type { Trace } from "../trace.ts";

export interface DocumentWorkloadParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly trace: Trace;
  readonly nodes: DocumentNodes;
  readonly shape: DocumentShape;
  readonly isWritten: () => boolean;
  /** Called before a node is evicted from this document. */
  readonly evicting: (document: string) => void;
  /** Whether the node's final verdicts will hold, barring new members. */
  readonly knowsAll: (host: number, document: string) => boolean;
}

/** How long a writer waits for a response. */
const patienceMs = 8_000;

/** Error codes that guarantee the write had no effect. */
const refusals: ReadonlySet<string> = new Set(["PATCHFAILED", "HASHCONFLICT", "BADPATCH"]);

export class DocumentWorkload {
  readonly writes: DocumentWrite[] = [];
  /** Documents, and the names that were evicted while their nodes lived. */
  readonly evicted: { readonly document: string; readonly source: string }[] = [];
  readonly #parts: DocumentWorkloadParts;
  /** Documents with an eviction that has started and is not known to have finished. */
  readonly #evicting = new Set<string>();
  #stopped = false;

  constructor(parts: DocumentWorkloadParts) {
    this.#parts = parts;
  }

  start(): void {
    const { shape } = this.#parts;
    for (let writer = 0; writer < shape.writers; writer++) this.#think();
    if (shape.evictEveryMs > 0) this.#planEviction();
  }

  /** No more writes. Unanswered writes count as unknown. */
  stop(): void {
    this.#stopped = true;
  }

  #think(): void {
    const { clock, random, shape } = this.#parts;
    clock.after((shape.thinkMaxMs * randomBelow(random, 1_001)) / 1_000, () => {
      if (this.#stopped || this.writes.length >= shape.writesMaxCount) return;
      if (this.#parts.isWritten()) this.#write();
    });
  }

  #write(): void {
    const { clock, random, trace, nodes, shape } = this.#parts;
    const { up } = nodes;
    if (up.length === 0) {
      this.#think();
      return;
    }
    const host = pick(random, up);
    const document = pick(random, shape.names);
    const word = `w-${this.writes.length + 1}`;
    const safe = shape.evictEveryMs > 0;
    const puts = !safe && chance(random, 0.04);
    const operations = puts ? "put" : drawOperations(random, word, safe);
    const disk = nodes.disk(host);
    const write: DocumentWrite = { word, document, host, disk, operations, fate: "open" };
    this.writes.push(write);
    const untilFinal = chance(random, shape.finalShare);
    const counts = untilFinal && this.#parts.knowsAll(host, document);
    const state = { over: false };
    const end = (): void => {
      if (state.over) return;
      state.over = true;
      timer.cancel();
      trace.say("client", -1, textOf(write));
      this.#think();
    };
    const timer = clock.after(patienceMs, end);
    this.#perform(write, untilFinal).then(
      (accepted) => {
        answered(write, accepted, counts);
        end();
      },
      (error: unknown) => {
        if (!(error instanceof TrubaError)) throw error;
        write.fate = refusals.has(error.code) ? "failed" : "unknown";
        if (write.fate === "unknown") write.trouble = `${error.code} ${error.message}`;
        end();
      },
    );
  }

  #perform(write: DocumentWrite, untilFinal: boolean): Promise<Accepted> {
    const { document, host, word, operations } = write;
    const options = { untilFinal };
    return this.#parts.nodes.ask(host, async (documents) => {
      if (operations !== "put")
        return documents.patch(document, JSON.stringify(operations), options);
      const whole = JSON.stringify({ k0: word, list: [word], map: {} });
      return documents.put(document, whole, options);
    });
  }

  #planEviction(): void {
    const { clock, random, shape } = this.#parts;
    clock.after(drawInterval(random, shape.evictEveryMs), () => {
      if (this.#stopped) return;
      void this.#evict();
      this.#planEviction();
    });
  }

  /** Asks one node to evict another. */
  async #evict(): Promise<void> {
    const { random, trace, nodes, shape, evicting } = this.#parts;
    const { up } = nodes;
    if (up.length < 2) return;
    const at = randomBelow(random, up.length);
    const host = must(up[at]);
    const victim = must(up[(at + 1 + randomBelow(random, up.length - 1)) % up.length]);
    const document = pick(random, shape.names);
    const source = must(nodes.on(victim)).sourceOf(document);
    if (must(nodes.on(host)).head(document)?.vclock[source] === undefined) return;
    // Two nodes that evict each other wait for ever, so the operator evicts one at a time.
    if (this.#evicting.has(document)) return;
    // Nor does it ask a node that has not yet heard of its own eviction.
    const asked = must(nodes.on(host)).sourceOf(document);
    if (this.evicted.some((one) => one.document === document && one.source === asked)) return;
    this.#evicting.add(document);
    trace.say("fault", -1, `h${host} evicts ${source} (h${victim}) from ${document}`);
    this.evicted.push({ document, source });
    evicting(document);
    try {
      const cut = await nodes.ask(host, async (documents) => documents.evict(document, source));
      this.#evicting.delete(document);
      trace.say("client", -1, `${source} is evicted from ${document}, its cut is ${cut}`);
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      trace.say("client", -1, `${source} is not evicted from ${document}: ${error.code}`);
    }
  }
}

function answered(write: DocumentWrite, accepted: Accepted, final: boolean): void {
  write.fate = "acknowledged";
  if (accepted.source !== undefined) write.source = accepted.source;
  if (accepted.id !== undefined) write.id = accepted.id;
  if (final) write.finalVerdict = accepted.verdict;
}

export function textOf(write: DocumentWrite): string {
  const { word, document, host, operations, fate, source, id, trouble } = write;
  const what = operations === "put" ? "put" : JSON.stringify(operations);
  const name = source === undefined ? "" : ` as ${source}:${id}`;
  const why = trouble === undefined ? "" : ` (${trouble})`;
  return `${word} of ${document} at h${host}: ${fate}${name}${why}, ${what}`;
}
