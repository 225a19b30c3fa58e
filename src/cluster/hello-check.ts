/** Decides whether a node may connect. Pure. The texts are read at the dialing node. */
import { type Build, buildOf, firstLevel, firstLevelVersion } from "../base/feature-level.ts";
import { type PeerHello, PeerRefusal, type Welcome } from "./messages.ts";
import { isRemoved, levelOf } from "./roster.ts";

/** The means by which nodes authenticate each other. */
export interface Credentials {
  /** Shown to the others. */
  readonly secret: string | undefined;
  /** Whether a node that shows this secret may connect; empty = it has shown none. */
  admits(secret: string): boolean;
}

/** Throws {@link PeerRefusal}. */
export function checkSecret({ secret }: PeerHello, credentials: Credentials): void {
  if (credentials.admits(secret)) return;
  const fault = secret === "" ? "none was shown" : "another one was shown";
  const text = `it wants the secret of its peers, and ${fault}: --peer-token-file`;
  throw new PeerRefusal("SECRET", text);
}

/** Throws {@link PeerRefusal}. */
export function checkHello(hello: PeerHello, self: Welcome, build: Build): void {
  if (hello.cluster !== "" ? hello.cluster !== self.clusterId : hello.purpose !== "ask") {
    const text = `it belongs to the cluster "${self.clusterName}" (${self.clusterId}), and this data directory to another cluster (${hello.cluster}); check the address, and keep this directory, which may hold the only data of its cluster`;
    throw new PeerRefusal("CLUSTER", text);
  }
  if (hello.to !== 0 && hello.to !== self.node)
    throw new PeerRefusal("NODE", "the address belongs to another node now");
  if (hello.from === self.node)
    throw hello.purpose === "ask" ? copied() : new PeerRefusal("NODE", "it is this node");
  if (hello.roster > 0 && self.roster.version === 0 && self.roster.members[0]?.node === self.node)
    throw new PeerRefusal("NODE", "its data directory is a copy from before the cluster began");
  checkLevel(hello, build, levelOf(self.roster));
  if (isRemoved(self.roster, hello.from))
    throw new PeerRefusal("REMOVED", removalText(self.clusterId));
}

export function removalText(clusterId: string): string {
  return `this node was removed from the cluster ${clusterId}; its files are kept; to join again, start it with a new data directory`;
}

/** Each side must support the other's level: it could not apply the log otherwise. */
function checkLevel(hello: PeerHello, own: Build, level: number): void {
  const { maxLevel } = buildOf(hello);
  const isUnknown = hello.maxLevel === undefined && hello.version !== firstLevelVersion;
  if (isUnknown || maxLevel < level) {
    const text = `the cluster is at feature level ${level}, which this node's version does not support; install version ${own.version}`;
    throw new PeerRefusal("VERSION", text);
  }
  // Not VERSION, which would end the start of the dialer: the outdated node is this one.
  if ((hello.level ?? firstLevel) > own.maxLevel) {
    const text = `its version ${own.version} does not support feature level ${hello.level}; upgrade it`;
    throw new PeerRefusal("NODE", text);
  }
}

export function copied(): PeerRefusal {
  const text = "a running node has the id of this one: the data directory was copied";
  return new PeerRefusal(
    "COPIED",
    `${text}; stop the other node, or join with a new data directory`,
  );
}
