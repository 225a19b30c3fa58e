/** Extends the simulator's membership world with the actions of an operator and a client. */
import assert from "node:assert/strict";
import type { HostOptions, MemberHost } from "../../simulator/members/member-host.ts";
import { MemberWorld } from "../../simulator/members/member-world.ts";
import { must } from "../../src/base/assert.ts";
import { readinessError } from "../../src/node/readiness.ts";

export class World extends MemberWorld {
  /** Starts a host. `join` has the numbers of the hosts that `--join` names. */
  launch(number: number, join: readonly number[], options: HostOptions = {}): MemberHost {
    const host = this.host(number);
    const cluster = { join: join.map((each) => this.host(each).address), ...options.cluster };
    host.options = { partitions: 2, ...options, cluster };
    host.start();
    return host;
  }

  async until(holds: () => boolean, maxMs = 10_000): Promise<void> {
    assert.ok(await this.within(maxMs, holds), `not within ${maxMs} ms: ${holds.toString()}`);
  }

  async result<T>(call: Promise<T>): Promise<T> {
    await this.outcome(call);
    return call;
  }

  async set({ node }: MemberHost, value: string, key = "key"): Promise<void> {
    const { requests } = must(node);
    const request = { key, value: Buffer.from(value) };
    await this.result(requests.call("record.set", request, { owner: requests.openOwner() }));
  }

  async get({ node }: MemberHost, key = "key"): Promise<string> {
    const { requests } = must(node);
    const call = requests.call("record.get", { key }, { owner: requests.openOwner() });
    return Buffer.from((await this.result(call)).value ?? []).toString();
  }

  remove({ node }: MemberHost, { name }: MemberHost): Promise<number> {
    return this.result(must(node).cluster.removeMember({ name, force: true }));
  }
}

export const why = ({ node }: MemberHost): string => readinessError(must(node))?.message ?? "ready";

export function wipe(host: MemberHost): void {
  host.end("kill");
  host.wipe();
}
