/**
 * Decides whether a dialing node may connect. Pure.
 *
 * Raft trusts every message on a link, so these checks are what keeps foreign, copied and removed
 * nodes out of it. The dialer prints the refusals: "this node" is the dialer, and "that node" is
 * the one that refuses.
 */
import { type Build, buildOf, firstLevel, minLevel, minVersion } from "../../base/feature-level.ts";
import { type PeerHello, PeerRefusal, type Welcome, wantsOnlyWelcome } from "./messages.ts";
import { isRemoved, levelOf } from "../roster/roster.ts";

/** How nodes authenticate each other. */
export interface Credentials {
  /** The secret that this node presents to its peers. */
  readonly secret: string | undefined;
  /** Whether a node that presents this secret may connect. An empty string means no secret. */
  admits(secret: string): boolean;
}

/** Throws {@link PeerRefusal} unless the dialer's secret is accepted. */
export function checkSecret({ secret }: PeerHello, credentials: Credentials): void {
  if (credentials.admits(secret)) return;
  const fault = secret === "" ? "sent none" : "sent a different one";
  const text = `that node requires the cluster secret, and this node ${fault}; check --peer-token-file`;
  throw new PeerRefusal("SECRET", text);
}

/** Checks the dialer's identity and version against `self`. Throws {@link PeerRefusal}. */
export function checkHello(hello: PeerHello, self: Welcome, build: Build): void {
  // Replica ids, terms and positions mean something only within one cluster, so another cluster's
  // leader could overwrite this log. A node without a cluster may only ask for the welcome.
  if (hello.cluster !== "" ? hello.cluster !== self.clusterId : !wantsOnlyWelcome(hello)) {
    const text = `that node belongs to cluster "${self.clusterName}" (${self.clusterId}), but this data directory belongs to another cluster (${hello.cluster}); check the address, and do not delete this directory, which may hold its cluster's only data`;
    throw new PeerRefusal("CLUSTER", text);
  }
  // An address can be reassigned. The dialer would take this node for the one that it
  // expected, and send it that node's messages.
  if (hello.to !== 0 && hello.to !== self.node)
    throw new PeerRefusal("NODE", "the address now belongs to another node");
  // Two processes with one node id share their replica ids, and could vote twice in one term.
  if (hello.from === self.node)
    throw hello.purpose === "ask"
      ? copiedDirectoryRefusal()
      : new PeerRefusal("NODE", "the address leads to this node itself");
  // The dialer has a committed roster, but this node believes that it is alone. It was started from
  // an old copy of its data directory, and would act as a sole voter with a diverging log.
  if (hello.roster > 0 && self.roster.version === 0 && self.roster.members[0]?.node === self.node)
    throw new PeerRefusal(
      "NODE",
      "that node's data directory is a copy from before the cluster was formed",
    );
  checkLevel(hello, build, levelOf(self.roster));
  // A removed node keeps its old replicas, and their stale configurations must not disturb the
  // cluster. This refusal also tells a node that was down during its removal to stop.
  if (isRemoved(self.roster, hello.from))
    throw new PeerRefusal("REMOVED", removalText(self.clusterId));
}

export function removalText(clusterId: string): string {
  return `this node was removed from the cluster ${clusterId}; its files are kept; to join again, start it with a new data directory`;
}

/**
 * Whether the node must stop immediately, whatever other members answer. A copied node could vote
 * twice. REMOVED counts only if it names this node's own cluster.
 */
export function isFatal({ code, message }: PeerRefusal, clusterId: string): boolean {
  return code === "COPIED" || (code === "REMOVED" && message.includes(clusterId));
}

/**
 * Each side must support the other's feature level, or it would fail on log entries that it cannot
 * decode.
 */
function checkLevel(hello: PeerHello, own: Build, level: number): void {
  const { maxLevel } = buildOf(hello);
  if (maxLevel < minLevel) throw new PeerRefusal("VERSION", tooOldText("this node"));
  if (maxLevel < level) {
    const text = `the cluster is at feature level ${level}, which this node's version does not support; install version ${own.version}`;
    throw new PeerRefusal("VERSION", text);
  }
  // The outdated node is the accepting one. VERSION would abort the dialer's startup, so use NODE.
  if ((hello.level ?? firstLevel) > own.maxLevel) {
    const text = `that node runs version ${own.version}, which does not support feature level ${hello.level}; upgrade it`;
    throw new PeerRefusal("NODE", text);
  }
}

/** Nodes before the previous release refuse this version too, but their advice is incomplete. */
export function withRemedy(refusal: string): string {
  const isTooOld = refusal.includes(`does not support feature level ${minLevel};`);
  return isTooOld ? tooOldText("that node") : refusal;
}

function tooOldText(subject: string): string {
  return `${subject} runs a version before ${minVersion}, which cannot work with versions after it; stop all nodes and start them with the new version, or first upgrade them all to ${minVersion}`;
}

export function copiedDirectoryRefusal(): PeerRefusal {
  const text = "another running node has this node's id, so the data directory was copied";
  return new PeerRefusal(
    "COPIED",
    `${text}; stop the other node, or join with a new data directory`,
  );
}
