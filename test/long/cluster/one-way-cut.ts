/** Drops packets in one direction with nftables. The process must run under `unshare -n`. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import type { ServerProcess } from "../../support/processes/program.ts";

/** Returns why one-way cuts are unavailable, or false. */
export function noCuts(): string | false {
  const { status } = spawnSync("unshare", [
    "-n",
    "sh",
    "-c",
    "ip link && ss -t && nft list tables",
  ]);
  return status === 0 ? false : "one-way cuts need root, unshare, iproute2 and nftables";
}

export class OwnNetwork {
  /** Throws unless the network is new: no interface is up in it, not even loopback. */
  constructor() {
    assert.equal(output("ip", "link", "show", "up"), "", "this network is in use; see unshare -n");
    output("ip", "link", "set", "lo", "up");
  }

  /** Drops the packets from or to a node, except those of its HTTP port. */
  cut(direction: "from" | "to", node: ServerProcess, all: readonly ServerProcess[]): void {
    const clientPorts = all.map(({ port }) => port);
    // Block new connections, because no rule would match their ports.
    this.#apply(`table ip cut { chain packets { type filter hook input priority 0; }; }
      add rule ip cut packets tcp dport { ${clientPorts.join()} } tcp flags & (syn|ack) == syn drop`);
    const dialed = [...output("ss", "-tnpH").matchAll(/:(\d+) +\S+:(\d+) .*pid=(\d+)/g)]
      .filter(([, , to, pid]) => Number(pid) === node.pid && clientPorts.includes(Number(to)))
      .map(([, from]) => from);
    const side = direction === "from" ? "sport" : "dport";
    this.#apply(`add rule ip cut packets tcp ${side} { ${[node.port, ...dialed].join()} } drop`);
  }

  heal(): void {
    this.#apply("delete table ip cut");
  }

  #apply(rules: string): void {
    output("nft", rules);
  }
}

function output(program: string, ...words: string[]): string {
  return execFileSync(program, words, { encoding: "utf8" });
}
