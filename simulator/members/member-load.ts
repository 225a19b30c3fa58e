/**
 * Writes records and a document at random nodes, and requires that acknowledged writes are kept.
 */
import { must } from "../../src/base/assert.ts";
import { type Random, chance, randomBelow } from "../../src/base/random.ts";
import type { Node } from "../../src/node/node.ts";
import { slotOfAscii } from "../../src/slots/slots.ts";
import { drawInterval } from "../cluster/swarm.ts";
import { Violation } from "../cluster/violation.ts";
import { pick } from "../draws.ts";
import type { MemberHost } from "./member-host.ts";
import type { MemberWorld } from "./member-world.ts";

interface Acknowledged {
  readonly key: string;
  readonly value: string;
  readonly partition: number;
  /** The write is at this position of the log, or before. */
  readonly position: number;
}

const document = "changes";

export class MemberLoad {
  /** Clients stick to one cluster, as the library does. `undefined` accepts any cluster. */
  clusterId: string | undefined;
  acknowledged: Acknowledged[] = [];
  isPaused = false;
  writes = 0;
  patches = 0;
  /** The keys that were added to the document, and whether the writer waited until it was final. */
  readonly #changes = new Map<string, boolean>();
  readonly #world: MemberWorld;
  readonly #random: Random;

  constructor(world: MemberWorld, random: Random) {
    this.#world = world;
    this.#random = random;
  }

  start(): void {
    this.#world.time.after(Math.ceil(drawInterval(this.#random, 100)), () => {
      const running = this.#world.hosts.filter(({ node }) => node !== undefined);
      if (!this.isPaused && running.length > 0) {
        const { node, clock } = pick(this.#random, running);
        clock?.soon(() => {
          const { identity } = must(node);
          if (identity.clusterId !== (this.clusterId ?? identity.clusterId)) return;
          if (chance(this.#random, 0.2)) this.#patch(must(node));
          else this.#write(must(node));
        });
      }
      this.start();
    });
  }

  patchAt({ node, clock }: MemberHost): void {
    if (node !== undefined) clock?.soon(() => this.#patch(node));
  }

  /** The majority is lost: only the writes that one of these nodes has applied must be kept. */
  keepHeldBy(survivors: readonly Node[]): void {
    this.acknowledged = this.acknowledged.filter(({ partition, position }) =>
      survivors.some(({ partitions }) => must(partitions[partition]).position >= position),
    );
  }

  /** The text of the document at these nodes; empty if they do not answer at once. */
  async documentAt(survivors: readonly Node[]): Promise<string> {
    const reads = survivors.map(({ documents }) => documents.read(document));
    const read = await this.#world.outcome(Promise.all(reads), 100);
    return read?.status === "fulfilled" ? read.value.map(({ text }) => text).join() : "";
  }

  /** The majority is lost: the changes in the survivors' documents must be kept, final or not. */
  keepChangesIn(text: string): void {
    for (const key of this.#changes.keys())
      if (!text.includes(`"${key}"`)) this.#changes.delete(key);
  }

  /** A disk is lost without an orderly stop: only final changes of the document must be kept. */
  keepFinalChanges(): void {
    for (const [key, isFinal] of this.#changes) if (!isFinal) this.#changes.delete(key);
  }

  /**
   * Writes a change at the host and waits until it is final; the host must then have all earlier
   * changes. Throws Violation.
   */
  async requireDocument({ name, node }: MemberHost): Promise<void> {
    const { documents } = must(node);
    const expected = [...this.#changes.keys()];
    const final = documents.patch(document, addition(name), { untilFinal: true });
    const read = await this.#world.outcome(
      final.then(() => documents.read(document)),
      60_000,
    );
    if (read?.status !== "fulfilled")
      throw new Violation(
        -1,
        `Documents: a change at ${name} is not final: ${String(read?.reason)}`,
      );
    const lost = expected.filter((key) => !read.value.text.includes(`"${key}"`));
    if (lost.length > 0) throw new Violation(-1, `Documents: ${name} lacks ${lost.join(", ")}`);
  }

  /** Checks that a ready host returns every acknowledged record. Throws Violation. */
  async require(host: MemberHost): Promise<void> {
    const { requests } = must(host.node);
    const owner = requests.openOwner();
    const expected = [...this.acknowledged];
    const reads = expected.map(({ key }) => requests.call("record.get", { key }, { owner }));
    const read = await this.#world.outcome(Promise.all(reads));
    if (read?.status !== "fulfilled")
      throw new Violation(-1, `liveness: ${host.name} answers no reads: ${String(read?.reason)}`);
    for (const [at, { key, value, partition }] of expected.entries())
      if (Buffer.from(read.value[at]?.value ?? []).toString() !== value)
        throw new Violation(partition, `P1: the acknowledged ${key} is lost at ${host.name}`);
  }

  #patch({ documents }: Node): void {
    const key = `change${++this.patches}`;
    const untilFinal = chance(this.#random, 0.5);
    const done = (): void => void this.#changes.set(key, untilFinal);
    documents.patch(document, addition(key), { untilFinal }).then(done, () => {});
  }

  #write(node: Node): void {
    const { requests } = node;
    const key = `key${++this.writes}`;
    // Large enough that logs are trimmed, and new members need checkpoints.
    const value = key.padEnd(randomBelow(this.#random, 4_000), ".");
    const request = { key, value: Buffer.from(value) };
    const done = (): void => {
      const partition = node.routeOf(slotOfAscii(key)).id;
      const { position } = must(node.partitions[partition]);
      this.acknowledged.push({ key, value, partition, position });
    };
    requests.call("record.set", request, { owner: requests.openOwner() }).then(done, () => {});
  }
}

function addition(key: string): string {
  return JSON.stringify([{ op: "add", path: `/${key}`, value: 1 }]);
}
