/**
 * Fetches values that are damaged on this node from other replicas, and serves their requests. A
 * request has its own connection, and one section each way:
 *
 *     values (JSON: references of one partition)      values (a block: values/value-block.ts)
 *
 * The block has the requested values in order. After them it repeats, with a length of 0, the
 * references that the replica may be able to supply later.
 */
import { must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError, errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { OnDoubt, OtherReplicas } from "../../values/files/file-faults.ts";
import { type NodeReference, referenceKey } from "../../values/reference.ts";
import { decodeBlock, encodeBlock, inBatches } from "../../values/value-block.ts";
import { sectionsOf } from "./checkpoints.ts";
import type { ClusterNode } from "../cluster-parts.ts";
import type { Directory } from "../directory.ts";
import { sectionKinds } from "../links/frames.ts";
import type { Link } from "../links/link.ts";
import type { LocalReplicas } from "../local-replicas.ts";
import { readerOf } from "../links/messages.ts";
import { type Member, isLeaving } from "../roster/roster.ts";

interface RepairParts extends Pick<Environment, "clock" | "logger"> {
  readonly node: ClusterNode;
  readonly local: LocalReplicas;
  readonly directory: Directory;
  readonly dial: (node: number) => Promise<Link>;
}

type Copies = Map<NodeReference, Buffer>;

interface Answers {
  readonly copies: Copies;
  readonly onDoubt: OnDoubt;
}

const readReferences = readerOf<NodeReference[]>([
  { partition: 0, position: 0, offset: 0, length: 0, checksum: 0 },
]);

export class ValueRepairs implements OtherReplicas {
  readonly #parts: RepairParts;
  readonly #links = new Set<Link>();
  #last: Promise<unknown> = Promise.resolve();
  #isStopped = false;

  constructor(parts: RepairParts) {
    this.#parts = parts;
  }

  get exist(): boolean {
    return !this.#parts.local.isAlone;
  }

  /** One at a time, so that a lost file cannot open a connection for each of its reads at once. */
  copiesOf(references: readonly NodeReference[], onDoubt: OnDoubt): Promise<Copies> {
    const fetching = this.#last.then(() => this.#askAll(references, onDoubt));
    this.#last = fetching;
    return fetching;
  }

  /** Never rejects. */
  async serve(link: Link): Promise<void> {
    const { partitions, values } = this.#parts.node;
    const next = sectionsOf(link);
    const answer = async (): Promise<void> => {
      const references = readReferences((await next()).body);
      const bytes = references.reduce((sum, { length }) => sum + Math.abs(length), 0);
      if (bytes > limits.peerFrameMaxBytes || references.some((it) => !partitions[it.partition]))
        throw new TrubaError("BADVALUE", "the request for values is invalid");
      const doubts = references.filter(({ partition }) => !values.files.isLoaded(partition));
      const block = await encodeBlock(references, (put) =>
        values.files.readIntact(references, put, (each) => doubts.push(each)),
      );
      const later = doubts.map((each) => ({ ...each, length: 0 }));
      link.send(
        sectionKinds.values,
        Buffer.concat([block, await encodeBlock(later, async () => {})]),
      );
      // The peer closes the link once it has the block.
      await next();
    };
    await this.#withLink(link, answer).catch(() => {});
  }

  stop(): void {
    this.#isStopped = true;
    for (const link of this.#links) link.close("this node is stopping");
  }

  async #askAll(references: readonly NodeReference[], onDoubt: OnDoubt): Promise<Copies> {
    const { local } = this.#parts;
    const copies: Copies = new Map();
    for (const partition of new Set(references.map((each) => each.partition)))
      for (const holder of local.holdersOf(partition)) {
        if (holder.node === local.facts.node) continue;
        const missing = references.filter((it) => it.partition === partition && !copies.has(it));
        if (await this.#maybeAsk(holder, missing, { copies, onDoubt })) continue;
        // The removal of a dead member may need a transfer, which must not wait for that member.
        if (isLeaving(local.roster, holder.node) && !this.#parts.directory.isReachable(holder.node))
          continue;
        for (const each of missing)
          onDoubt(each, `${holder.name}, which may have a copy, does not respond`);
      }
    return copies;
  }

  async #maybeAsk(
    holder: Member,
    references: readonly NodeReference[],
    answers: Answers,
  ): Promise<boolean> {
    const { directory, logger } = this.#parts;
    if (this.#isStopped || !directory.isReachable(holder.node)) return false;
    try {
      for (const batch of inBatches(references, limits.valueBlockBytes))
        await this.#ask(holder, batch, answers);
      return true;
    } catch (error) {
      const facts = { partition: references[0]?.partition, why: errorText(error) };
      logger.warn(facts, `failed to read values from ${holder.name}`);
      return false;
    }
  }

  async #ask(
    { node, name }: Member,
    references: readonly NodeReference[],
    { copies, onDoubt }: Answers,
  ): Promise<void> {
    const link = await this.#parts.dial(node);
    const next = sectionsOf(link);
    link.send(sectionKinds.values, JSON.stringify(references));
    const { body } = await this.#withLink(link, next);
    const values = decodeBlock(body, must(references[0]).partition);
    const later = new Set(values.slice(references.length).map((it) => referenceKey(it.reference)));
    for (const [index, wanted] of references.entries()) {
      const value = values[index];
      if (value?.isDamaged === false && value.reference.checksum === wanted.checksum)
        copies.set(wanted, value.bytes);
      else if (later.has(referenceKey(wanted))) onDoubt(wanted, `${name} cannot read its copy now`);
    }
  }

  /** The link's heartbeats would continue while the peer's disk is stalled. */
  async #withLink<T>(link: Link, work: () => Promise<T>): Promise<T> {
    const maxMs = this.#isStopped ? 0 : limits.peerSilenceMaxMs;
    const timer = this.#parts.clock.after(maxMs, () => link.close("the request has timed out"));
    this.#links.add(link);
    try {
      return await work();
    } finally {
      timer.cancel();
      this.#links.delete(link);
      link.close("the request has ended");
    }
  }
}
