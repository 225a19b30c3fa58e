/** A group's configurations since its last checkpoint. The next checkpoint records one of them. */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { Members } from "../../raft/members.ts";
import type { ConfigurationChange } from "../../raft/membership-change.ts";
import { Progress } from "../../raft/progress.ts";
import type { Configuration, Index, ReplicaId } from "../../raft/vocabulary.ts";
import type { LogToken } from "./log-token.ts";

export interface ConfigurationPoint {
  /** The index of the entry as of which the configuration holds. */
  readonly index: Index;
  readonly configuration: Configuration;
}

export class ConfigurationPoints {
  /** The configurations, oldest first. Never empty. */
  #points: ConfigurationPoint[];

  constructor(first: ConfigurationPoint) {
    this.#points = [first];
  }

  get newest(): ConfigurationPoint {
    return must(this.#points.at(-1));
  }

  /**
   * Returns whether the point is new. A replica may start with a configuration ahead of its log.
   */
  add(point: ConfigurationPoint): boolean {
    if (point.index <= this.newest.index) return false;
    this.#points.push(point);
    return true;
  }

  /** The configuration in effect at `position`, or else the oldest known one. */
  at(position: Index): ConfigurationPoint {
    return this.#points.findLast(({ index }) => index <= position) ?? must(this.#points[0]);
  }

  /** Drops the configurations that were superseded at or before `position`. */
  dropBelow(position: Index): void {
    const needed = this.at(position).index;
    this.#points = this.#points.filter(({ index }) => index >= needed);
  }
}

/** Creates a history that starts with the token's configuration. */
export function pointsOf({ configuration, configurationIndex }: LogToken): ConfigurationPoints {
  return new ConfigurationPoints({ index: configurationIndex, configuration });
}

/** Creates placeholder progress; no messages are sent to these members. */
const noProgress = (): Progress =>
  new Progress({ next: 1, maxInflightMessages: 1, maxInflightBytes: 1 });

/** Applies a change as the core does: an invalid change has no effect. */
export function configurationAfter(
  configuration: Configuration,
  change: ConfigurationChange,
): Configuration {
  try {
    return Members.fromConfiguration(configuration, noProgress).after(change).toConfiguration();
  } catch (error) {
    if (error instanceof TrubaError && error.code === "BADCHANGE") return configuration;
    throw error;
  }
}

export function isMember(configuration: Configuration, replica: ReplicaId): boolean {
  const { voters, outgoing, learners, learnersNext } = configuration;
  return [voters, outgoing, learners, learnersNext].some((members) => members.includes(replica));
}

/** Whether the replica is the only voter of the configuration. */
export function isSoleVoter({ voters, outgoing }: Configuration, replica: ReplicaId): boolean {
  return voters.length === 1 && voters[0] === replica && outgoing.length === 0;
}
