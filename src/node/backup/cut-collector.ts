/**
 * Obtains a cut (a pinned checkpoint) of each partition for a backup. It comes from the local
 * replica or, in a spread cluster, from any node that has a replica. Every cut is taken after the
 * backup started, so one cut can replace another until its first byte is sent. After that, losing
 * the replica fails the backup.
 */
import { must } from "../../base/assert.ts";
import { delay } from "../../base/time/clock.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError, errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Directory } from "../../cluster/directory.ts";
import type { Link } from "../../cluster/links/link.ts";
import { memberOf } from "../../cluster/roster/roster.ts";
import { emergencyStop } from "../emergency-stop.ts";
import type { Identity } from "../identity/identity.ts";
import {
  type Cut,
  type CutSource,
  type Cuts,
  cutReplicas,
  failureOf,
  releaseCuts,
} from "./local-cut.ts";
import { fetchCuts, serveCuts } from "./remote-cut.ts";

export interface CutCollectorNode extends CutSource {
  readonly identity: Identity;
  readonly peers: {
    readonly directory: Directory;
    dial(node: number, purpose: "backup"): Promise<Link>;
  };
  readonly failure: Error | undefined;
  fail(error: Error): void;
}

const retryMs = 250;

export class CutCollector {
  readonly #environment: Environment;
  readonly #node: CutCollectorNode;
  readonly #links = new Set<Link>();
  readonly #serving = new Set<Promise<void>>();
  #isStopped = false;

  constructor(environment: Environment, node: CutCollectorNode) {
    this.#environment = environment;
    this.#node = node;
  }

  /**
   * Returns a cut for each partition, in the order of `ids`. The caller must release them. Throws
   * TrubaError STOPPED, or any error of a linearizable read.
   */
  async cut(ids: readonly number[]): Promise<Cut[]> {
    const cuts: Cuts = new Map();
    try {
      if (this.#node.peers.directory.forwards) await this.#cutAnywhere(ids, cuts);
      else await this.#cutAt(this.#node.identity.nodeId, ids, cuts);
      this.mustRun();
      return ids.map((id) => {
        const cut = must(cuts.get(id));
        if (cut instanceof TrubaError) throw cut;
        return cut;
      });
    } catch (error) {
      releaseCuts(cuts);
      throw error;
    }
  }

  /**
   * Call just before reading a cut. Takes a new cut if the original replica has become unavailable.
   */
  async readable(id: number, given: Cut): Promise<Cut> {
    if (!this.#node.peers.directory.forwards) return given;
    const [first] = given.files;
    const isGone = first && Error.isError(await given.read(first.name, 0, 0).catch(failureOf));
    if (isGone) given.release();
    const cut = isGone ? must((await this.cut([id]))[0]) : given;
    const failed = (error: unknown): never => {
      const text = `partition ${id} could not be read to its end; retry the backup (${failureOf(error).message})`;
      throw new TrubaError("STOPPED", text, { cause: error });
    };
    const read: Cut["read"] = (...piece) => cut.read(...piece).catch(failed);
    const values: Cut["values"] = async function* () {
      try {
        yield* cut.values();
      } catch (error) {
        failed(error);
      }
    };
    return { ...cut, read, values };
  }

  serve(link: Link): void {
    const cutHere = (ids: readonly number[]): Promise<Cuts> => {
      const { partitions } = this.#node;
      if (ids.some((id) => partitions[id] === undefined) || new Set(ids).size < ids.length)
        throw new TrubaError(
          "BADVALUE",
          `the cluster's number of partitions is ${partitions.length}`,
        );
      return cutReplicas(this.#node, ids, () => this.mustRun());
    };
    const serving = serveCuts(this.#track(link), cutHere)
      .catch((error: unknown) => this.#node.fail(new Error(errorText(error), { cause: error })))
      .finally(() => this.#serving.delete(serving));
    this.#serving.add(serving);
  }

  /** Resolves once no other node is reading this node's files. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const link of this.#links) link.close("this node is stopping");
    await Promise.all(this.#serving);
  }

  mustRun(): void {
    if (this.#node.failure !== undefined) throw emergencyStop(this.#node.failure);
    if (this.#isStopped) throw new TrubaError("STOPPED", "the node stopped during the backup");
  }

  /** Tries each replica in turn. Waits for a move or an election as long as a request would. */
  async #cutAnywhere(ids: readonly number[], cuts: Cuts): Promise<void> {
    const { clock } = this.#environment;
    const asked = new Map<number, number[]>();
    let endMs = Infinity;
    for (;;) {
      this.mustRun();
      const missing = ids.filter((id) => !cuts.has(id) || cuts.get(id) instanceof TrubaError);
      if (missing.length === 0) return;
      if (cuts.size > 0) endMs = Math.min(endMs, clock.monotonicMs() + limits.peerSilenceMaxMs);
      const byHost = new Map<number, number[]>();
      for (const id of missing) {
        const before = asked.get(id) ?? [];
        const host = this.#hostsOf(id).find((each) => !before.includes(each));
        if (host !== undefined) {
          asked.set(id, [...before, host]);
          byHost.getOrInsert(host, []).push(id);
          continue;
        }
        const last =
          cuts.get(id) ?? new TrubaError("NOQUORUM", "no node with a replica is connected");
        if (clock.monotonicMs() >= endMs) throw unreachable(id, last);
        cuts.set(id, last);
        asked.delete(id);
      }
      if (byHost.size === 0) await delay(clock, retryMs);
      // Wait for every attempt to finish, so that the caller can release all cuts after a failure.
      const rounds = [...byHost].map(([host, own]) => this.#cutAt(host, own, cuts));
      await Promise.allSettled(rounds);
      await Promise.all(rounds);
    }
  }

  #hostsOf(id: number): readonly number[] {
    const { peers, partitions, identity } = this.#node;
    const others = peers.directory.hostsOf(id);
    if (!peers.directory.keeps(id)) return others;
    // Try the local replica last if it is still catching up.
    return must(partitions[id]).serves
      ? [identity.nodeId, ...others]
      : [...others, identity.nodeId];
  }

  async #cutAt(host: number, ids: readonly number[], into: Cuts): Promise<void> {
    const cuts =
      host === this.#node.identity.nodeId
        ? await cutReplicas(this.#node, ids, () => this.mustRun())
        : await this.#fetch(host, ids);
    for (const [id, cut] of cuts) into.set(id, cut);
  }

  async #fetch(host: number, ids: readonly number[]): Promise<Cuts> {
    const { peers, identity } = this.#node;
    const name = memberOf(must(identity.membership).roster, host)?.name ?? `node ${host}`;
    const link = await peers.dial(host, "backup").catch(errorText);
    if (typeof link !== "string") return fetchCuts(this.#track(link), name, ids);
    const error = new TrubaError("NOQUORUM", `${name} cannot be reached: ${link}`);
    return new Map(ids.map((id) => [id, error]));
  }

  /** Registers the link so that it is closed when this node is stopping. */
  #track(link: Link): Link {
    for (const each of this.#links) if (each.isClosed) this.#links.delete(each);
    this.#links.add(link);
    if (this.#isStopped) link.close("this node is stopping");
    return link;
  }
}

function unreachable(id: number, cause: unknown): TrubaError {
  const text = `no replica of partition ${id} can be backed up: ${errorText(cause)}`;
  return new TrubaError("NOQUORUM", text, { cause });
}
