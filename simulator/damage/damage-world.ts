/** A node or a cluster with known items in every kind of file. Its waits throw Violation. */
import { must } from "../../src/base/assert.ts";
import { TrubaError, errorText, systemErrorCode } from "../../src/base/errors.ts";
import { detached } from "../../src/machines/owner.ts";
import type { Node } from "../../src/node/node.ts";
import { healthError } from "../../src/node/readiness.ts";
import { partitionOfSlot, slotOfName } from "../../src/slots/slots.ts";
import type { TraceLine } from "../cluster/trace.ts";
import { Violation } from "../cluster/violation.ts";
import type { HostOptions, MemberHost } from "../members/member-host.ts";
import { MemberWorld } from "../members/member-world.ts";
import type { Item } from "./intact-items.ts";

const segmentBytes = 32_768;
const context = { owner: detached };
/** With the names of their directories. */
const documents = [
  ["notes", "nzxxizlt"],
  ["plans", "obwgc3tt"],
] as const;

/** Everything in this directory runs with these limits. */
export const damageLimits = {
  valueCacheMinBytes: 0,
  valueCacheDefaultBytes: 0,
  walSegmentBytes: segmentBytes,
  walSegmentMinBytes: segmentBytes,
  batchMaxBytes: segmentBytes / 4,
  checkpointSegmentsCount: 3,
};

export interface DamageShape extends Pick<HostOptions, "placement" | "maxLevel"> {
  readonly hosts: number;
  readonly partitions: number;
  readonly onLine?: ((line: TraceLine) => void) | undefined;
}

export class DamageWorld extends MemberWorld {
  /** All acknowledged items, oldest first. */
  readonly items: Item[] = [];
  /** Why a host's last process has ended, if damage or a read error was the reason. */
  readonly refusals = new Map<MemberHost, string>();
  readonly #partitions: number;

  constructor(seed: number, { hosts, onLine, ...options }: DamageShape) {
    super(seed, { hosts, onLine, latencyMaxMs: 1 });
    this.#partitions = options.partitions;
    const join = hosts === 1 ? [] : this.hosts.map(({ address }) => address);
    for (const host of this.hosts) {
      host.hasDamage = true;
      host.options = {
        ...options,
        walSegmentBytes: segmentBytes,
        cluster: { join, rebalanceAfterMs: 500 },
      };
    }
  }

  override failed(host: MemberHost, cause: unknown): void {
    const code = cause instanceof TrubaError ? cause.code : systemErrorCode(cause);
    if (code === "DATADAMAGED" || code === "EIO") this.refusals.set(host, errorText(cause));
    else super.failed(host, cause);
  }

  start(hosts: readonly MemberHost[]): void {
    for (const host of hosts) {
      this.refusals.delete(host);
      host.start();
    }
  }

  /** Same as `/health/ready?strict=true` on every host. */
  get isHealthy(): boolean {
    return this.hosts.every(({ node }) => node !== undefined && healthError(node) === undefined);
  }

  async until(goal: string, holds: () => boolean): Promise<void> {
    if (!(await this.within(60_000, holds)))
      throw new Violation(-1, `liveness: timed out waiting until ${goal}`);
  }

  async result<T>(call: Promise<T>): Promise<T> {
    const outcome = await this.outcome(call, 60_000);
    if (outcome === undefined) throw new Violation(-1, "liveness: a call never ends");
    if (outcome.status === "rejected") throw outcome.reason;
    return outcome.value;
  }

  /** Starts all hosts, and leaves packs, kept segments and checkpoints on them. */
  async fill(): Promise<void> {
    this.start(this.hosts);
    await this.until("the cluster has formed", () => this.isHealthy);
    const keys = Array.from({ length: 72 }, (_, at) => `short-lived ${at}`);
    const value = Buffer.alloc(5_000, 1);
    for (const key of keys) {
      await this.#repeat(({ requests }) => requests.call("record.set", { key, value }, context));
      await this.write(1);
    }
    for (const key of keys)
      await this.#repeat(({ requests }) => requests.call("record.delete", { key }, context));
    await this.checkpoint();
  }

  async checkpoint(): Promise<void> {
    await this.pass(200);
    for (const { node } of this.hosts) await this.result(must(node).checkpoint());
    await this.pass(1_100);
  }

  /** Writes items one by one: large records, small records, and members of documents. */
  async write(count: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      const item = this.#itemOf(this.items.length);
      const { key, value, document } = item;
      await this.#repeat((node) =>
        document === undefined
          ? node.requests.call("record.set", { key, value: Buffer.from(value) }, context)
          : node.documents.patch(document, JSON.stringify([{ op: "add", path: `/${key}`, value }])),
      );
      this.items.push(item);
    }
  }

  /** Reads all items. A wrong value is a violation. */
  async read(node: Node): Promise<{ readable: Item[]; codes: Map<Item, string> }> {
    const codes = new Map<Item, string>();
    const reads = this.items.map(async (item) => {
      const found = await valueOf(node, item).catch((error: unknown) => {
        if (!(error instanceof TrubaError)) throw error;
        codes.set(item, error.code);
      });
      if (found === undefined) return [];
      if (found !== item.value) throw new Violation(-1, `P7: ${item.key} has a wrong value`);
      return [item];
    });
    return { readable: (await this.result(Promise.all(reads))).flat(), codes };
  }

  #itemOf(number: number): Item {
    const key = `item${String(number).padStart(4, "0")}`;
    const value = `<${number}${"~".repeat(number % 5 < 3 ? 2_500 : 40)}${number}>`;
    const [document, name] = must(documents[number % 2]);
    if (number % 5 === 4) return { key, value, document, directory: `documents/${name}` };
    return {
      key,
      value,
      directory: `partitions/000${partitionOfSlot(slotOfName(key), this.#partitions)}`,
    };
  }

  /** Repeats a write through elections, on the first host that is ready. */
  async #repeat(write: (node: Node) => Promise<unknown>): Promise<void> {
    for (let tries = 1; ; tries++) {
      await this.until("a node is ready", () => this.hosts.some(({ isReady }) => isReady));
      try {
        await this.result(write(must(this.hosts.find(({ isReady }) => isReady)?.node)));
        return;
      } catch (error) {
        if (!(error instanceof TrubaError) || tries === 100) throw error;
        await this.pass(200);
      }
    }
  }
}

async function valueOf(node: Node, { key, document }: Item): Promise<string | undefined> {
  if (document !== undefined)
    return new RegExp(`"${key}":"(.*?)"`).exec((await node.documents.read(document)).text)?.[1];
  const { value } = await node.requests.call("record.get", { key }, context);
  return value ? Buffer.from(value).toString() : undefined;
}
