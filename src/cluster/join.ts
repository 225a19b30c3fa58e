/**
 * A starting node's first contact with the addresses of `--join`. This changes nothing in the
 * cluster. A new node learns the settings for its folder here; it becomes a member later, when it
 * listens and has a link.
 */
import { delay } from "../base/time/clock.ts";
import type { Environment } from "../base/environment.ts";
import { TrubaError, errorText } from "../base/errors.ts";
import { type Build, firstLevel } from "../base/feature-level.ts";
import { limits } from "../base/limits.ts";
import type { Address } from "../base/network/network.ts";
import { addressText } from "../client/addresses.ts";
import { Bootstrap } from "./bootstrap.ts";
import type { ClusterMembership, ClusterOptions } from "./cluster-parts.ts";
import { dial } from "./link.ts";
import { type PeerHello, PeerRefusal, type Welcome, calleeText, helloVersion } from "./messages.ts";
import { namesakeOf, stayingMembers } from "./roster.ts";

const pauseMs = 250;
/** Refusals that a later attempt may not meet. */
const passing: ReadonlySet<string> = new Set(["BUSY", "MAXCONNECTIONS"]);

type Options = ClusterOptions & Build;

interface OwnIdentity {
  readonly clusterId: string;
  readonly clusterName: string;
  readonly nodeId: number;
  readonly membership?: ClusterMembership;
}

/** The node is to create the cluster, which then waits for `expected` nodes. */
export interface Founding {
  readonly expected: number;
}

/**
 * For a new folder: asks in turn until a member answers, or until this node may found the cluster.
 * Throws TrubaError BADCONFIG when the node is refused.
 */
export async function findCluster(
  environment: Environment,
  options: Options,
  name: string | undefined,
): Promise<Welcome | Founding> {
  if (otherAddresses(options).length === 0) {
    const text = `--join names only this node; name a member, or all nodes of a new cluster; a single node needs no --join`;
    throw new TrubaError("BADCONFIG", text);
  }
  const bootstrap = new Bootstrap(environment, options);
  const told = new Set<string>();
  await bootstrap.listen();
  try {
    for (;;) {
      const refusals: PeerRefusal[] = [];
      for (const address of otherAddresses(options)) {
        const { answersToFounder } = bootstrap;
        const answer = await ask(environment, options, address, {});
        if (!(answer instanceof Error)) {
          // The founder has heard that this node is empty since, so the welcome may be outdated.
          if (bootstrap.answersToFounder !== answersToFounder) break;
          checkCapacity(address, answer, name);
          return answer;
        }
        if (isLasting(answer)) throw refusedAt(address, answer);
        if (answer instanceof PeerRefusal) refusals.push(answer);
        const why = `${addressText(address)}: ${bootstrap.explain(answer)}`;
        if (!told.has(why)) environment.logger.warn({ why }, "--join: waiting for a member");
        told.add(why);
      }
      if (bootstrap.mayFound(refusals)) return { expected: refusals.length + 1 };
      await delay(environment.clock, pauseMs);
    }
  } finally {
    await bootstrap.close();
  }
}

/**
 * For a used folder: asks once. Throws TrubaError BADCONFIG when the node is refused, and no node
 * of its own cluster accepts it.
 */
export async function checkCluster(
  environment: Environment,
  options: Options,
  own: OwnIdentity,
): Promise<void> {
  const members = own.membership?.roster.members.filter(({ node }) => node !== own.nodeId) ?? [];
  const given = otherAddresses(options);
  let refusal: TrubaError | undefined;
  for (const [at, address] of [...given, ...members.map((each) => each.address)].entries()) {
    if (at >= given.length && refusal === undefined) return;
    const member = members.find((each) => addressText(each.address) === addressText(address));
    const answer = await ask(environment, options, address, {
      cluster: own.clusterId,
      from: own.nodeId,
      callee: member && calleeText(own.clusterName, member),
    });
    if (!(answer instanceof Error)) return;
    const why = `${addressText(address)}: ${errorText(answer)}`;
    environment.logger.warn({ why }, "--join: a node does not answer yet");
    if (!isLasting(answer)) continue;
    if (isFatal(answer, own.clusterId)) throw refusedAt(address, answer);
    // Another cluster at a member's address is that machine's mistake, not this one's.
    if (member === undefined || answer.code !== "CLUSTER") refusal ??= refusedAt(address, answer);
  }
  if (refusal !== undefined) throw refusal;
}

/** Whether the node must stop at once, whatever other members answer. */
export function isFatal({ code, message }: PeerRefusal, clusterId: string): boolean {
  return code === "COPIED" || (code === "REMOVED" && message.includes(clusterId));
}

export function refusedAt(address: Address, { message }: { message: string }): TrubaError {
  return new TrubaError("BADCONFIG", `refused by ${addressText(address)}: ${message}`);
}

/** An address to listen on, which no other machine can dial. */
export function isWildcard({ host }: Address): boolean {
  return host === "0.0.0.0" || host === "::";
}

async function ask(
  { clock }: Environment,
  options: Options,
  address: Address,
  known: Partial<PeerHello>,
): Promise<Welcome | Error> {
  const { network, secret = "", port } = options;
  const hello = {
    purpose: "ask",
    ...helloVersion(options, firstLevel),
    cluster: "",
    from: 0,
    run: 0,
    to: 0,
    roster: 0,
    secret,
    address: port && addressText(port.advertised),
    ...known,
  };
  try {
    const { link, welcome } = await dial({ network, clock }, address, hello);
    link.close("answered");
    return welcome;
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error));
  }
}

function isLasting(error: Error): error is PeerRefusal {
  return error instanceof PeerRefusal && !passing.has(error.code);
}

/** A list that all nodes share names this node too. */
function otherAddresses({ join, port }: Options): Address[] {
  const others = new Map(join.map((address) => [addressText(address), address]));
  if (port !== undefined) others.delete(addressText(port.advertised));
  return [...others.values()];
}

function checkCapacity(address: Address, { roster }: Welcome, name = ""): void {
  const members = stayingMembers(roster);
  if (members.length >= limits.membersMaxCount && namesakeOf(roster, name) === undefined) {
    const message = `the cluster has ${members.length} members, which is the limit`;
    throw refusedAt(address, { message });
  }
  const hidden = members.find((member) => isWildcard(member.address));
  if (hidden === undefined) return;
  const message = `its address for other nodes is ${addressText(hidden.address)}; start it with --advertise HOST:PORT`;
  throw refusedAt(address, { message });
}
