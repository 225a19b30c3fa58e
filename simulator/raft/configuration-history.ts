/**
 * All configurations of a group, for the invariants. Every replica has the same configuration after
 * the same entry, and each is one step from the previous one (thesis chapter 4).
 */
import type { Configuration, Index, ReplicaId } from "../../src/raft/vocabulary.ts";

interface Noted {
  readonly index: Index;
  readonly configuration: Configuration;
  readonly text: string;
}

export class ConfigurationHistory {
  readonly #violated: (invariant: string, text: string) => Error;
  /** Rising indices. */
  readonly #noted: Noted[] = [];

  constructor(violated: (invariant: string, text: string) => Error) {
    this.#violated = violated;
  }

  /**
   * Records a replica's configuration. Unless `complete`, configurations since the last one may
   * have been missed. Throws the error made by the constructor's `violated`.
   */
  note(
    replica: {
      readonly id: ReplicaId;
      readonly configuration: Configuration;
      readonly configurationIndex: Index;
    },
    complete: boolean,
  ): void {
    const { id, configuration, configurationIndex: index } = replica;
    const text = textOf(configuration);
    const newest = this.#noted.at(-1);
    if (newest !== undefined && index <= newest.index) {
      const known = this.#noted.find((noted) => noted.index === index);
      if (known === undefined || known.text === text) return;
      throw this.#violated(
        "Configuration Safety (thesis 4.1)",
        `after entry ${index} replica ${id} has ${text}; another one had ${known.text}`,
      );
    }
    if (complete && newest !== undefined && !isOneStep(newest.configuration, configuration)) {
      throw this.#violated(
        "One Change At A Time (thesis 4.1, 4.3)",
        `replica ${id} has ${text} after entry ${index}, which is not one step from ${newest.text} after entry ${newest.index}`,
      );
    }
    this.#noted.push({ index, configuration, text });
  }
}

/** Whether a majority of the voters, and of any outgoing voters, holds. False without voters. */
export function majorityHolds(
  { voters, outgoing }: Configuration,
  holds: (member: ReplicaId) => boolean,
): boolean {
  const isMajority = (members: readonly ReplicaId[]): boolean =>
    members.filter(holds).length > members.length / 2;
  return isMajority(voters) && (outgoing.length === 0 || isMajority(outgoing));
}

/** Whether the change is one of the thesis's steps, in which old and new majorities overlap. */
function isOneStep(before: Configuration, after: Configuration): boolean {
  const wasJoint = before.outgoing.length > 0;
  const isJoint = after.outgoing.length > 0;
  if (wasJoint) {
    if (isJoint && !sameMembers(before.outgoing, after.outgoing)) return false;
    return sameMembers(before.voters, after.voters);
  }
  if (isJoint) return sameMembers(before.voters, after.outgoing);
  return difference(before.voters, after.voters) + difference(after.voters, before.voters) <= 1;
}

function sameMembers(a: readonly ReplicaId[], b: readonly ReplicaId[]): boolean {
  return difference(a, b) + difference(b, a) === 0;
}

/** How many of `a` are not in `b`. */
function difference(a: readonly ReplicaId[], b: readonly ReplicaId[]): number {
  return a.filter((member) => !b.includes(member)).length;
}

function textOf(configuration: Configuration): string {
  const { voters, outgoing, learners, learnersNext, autoLeave } = configuration;
  const lists = [
    ["voters", voters],
    ["outgoing", outgoing],
    ["learners", learners],
    ["learners next", learnersNext],
  ] as const;
  const parts = lists
    .filter(([, members]) => members.length > 0)
    .map(([name, members]) => `${name} ${[...members].sort((a, b) => a - b).join(" ")}`);
  return `(${parts.join("; ")}${autoLeave ? "; auto" : ""})`;
}
