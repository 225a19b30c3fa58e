/**
 * Logs what happens in the cluster: joins, removals, members' health, elections and lost
 * majorities. It compares this node's view with the previous one, so an event that affects many
 * partitions takes one line, and a lasting condition is logged once.
 */
import type { Logger } from "../../base/logger.ts";
import { addressText } from "../../base/network/addresses.ts";
import type { MemberHealth } from "../../protocol/cluster-status.ts";
import { PartitionSentences } from "../roster/list-text.ts";
import { MoveLog } from "./move-log.ts";
import type { PlaceParts } from "./places.ts";
import { type Roster, isLeaving, labelOf, memberOf } from "../roster/roster.ts";
import { electionWait } from "./waits.ts";

const checkEveryMs = 500;
/** An election, or the opening of a link, takes less than this and deserves no warning. */
const warnAfterMs = 3_000;

interface Leadership {
  /** The last leader that was logged. */
  leader: { readonly node: number; readonly name: string } | undefined;
  leaderlessMs: number;
}

export class EventLog {
  readonly #logger: Logger;
  readonly #parts: PlaceParts;
  readonly #moves: MoveLog;
  readonly #leaderships: Leadership[] = [];
  readonly #healths = new Map<number, MemberHealth>();
  #roster: Roster | undefined;
  #runningMs = 0;

  constructor(logger: Logger, parts: PlaceParts) {
    this.#logger = logger;
    this.#parts = parts;
    this.#moves = new MoveLog(logger, parts);
  }

  /** Called on every tick. */
  advance(passedMs: number): void {
    const { roster, isAlone } = this.#parts.local;
    const before = this.#roster ?? roster;
    this.#roster = roster;
    if (isAlone) return;
    if (roster !== before) {
      this.#logMembers(before, roster);
      this.#moves.noteRoster(before, roster);
    }
    this.#runningMs += passedMs;
    if (this.#runningMs % checkEveryMs >= passedMs) return;
    if (this.#runningMs >= warnAfterMs) this.#logHealth(roster);
    this.#logLeaders(roster);
    this.#moves.log();
  }

  #logMembers(before: Roster, roster: Roster): void {
    for (const { node, name, address } of roster.members) {
      if (memberOf(before, node) === undefined)
        this.#logger.info({ address: addressText(address) }, `${name} joined the cluster`);
      if (isLeaving(roster, node) && !isLeaving(before, node))
        this.#logger.info({}, `started removing ${labelOf(roster, { node, name })}`);
    }
    for (const member of before.members) {
      if (memberOf(roster, member.node) !== undefined) continue;
      this.#healths.delete(member.node);
      this.#logger.info({}, `removed ${labelOf(roster, member)} from the cluster`);
    }
  }

  #logHealth(roster: Roster): void {
    for (const member of roster.members) {
      const { node } = member;
      const problem = this.#parts.health.memberProblem(node);
      const health = problem?.kind ?? "healthy";
      if (health === (this.#healths.get(node) ?? "healthy")) continue;
      this.#healths.set(node, health);
      const name = labelOf(roster, member);
      if (problem === undefined) this.#logger.info({}, `${name} is healthy again`);
      else if (health === "down") this.#logger.warn({}, `${name} is down`);
      else this.#logger.warn({}, `${name} ${problem.text}; ${problem.remedy}`);
    }
  }

  #logLeaders(roster: Roster): void {
    const { node, directory } = this.#parts;
    const [elected, lost] = [new PartitionSentences(), new PartitionSentences()];
    for (const { id } of node.partitions) {
      const known = (this.#leaderships[id] ??= { leader: undefined, leaderlessMs: 0 });
      const { leader: previous, leaderlessMs } = known;
      const leader = memberOf(roster, directory.leaderOf(id) ?? 0);
      known.leader = leader ?? previous;
      known.leaderlessMs = leader === undefined ? leaderlessMs + checkEveryMs : 0;
      if (leader === undefined) {
        const wait = known.leaderlessMs === warnAfterMs ? electionWait(this.#parts, id) : undefined;
        if (wait !== undefined) lost.add(id, wait);
      } else if (leaderlessMs >= warnAfterMs)
        elected.add(
          id,
          (which) => `regained the majority of ${which}; the leader is ${leader.name}`,
        );
      else if (previous === undefined) elected.add(id, (which) => `${leader.name} leads ${which}`);
      else if (previous.node !== leader.node)
        elected.add(
          id,
          (which) =>
            `${leader.name} was elected leader of ${which}, after ${labelOf(roster, previous)}`,
        );
    }
    for (const text of lost.texts) this.#logger.warn({}, text);
    for (const text of elected.texts) this.#logger.info({}, text);
  }
}
