/** Decides whether a cluster may move to a feature level, on either engine. Pure. */
import { TrubaError } from "../../base/errors.ts";
import { shown } from "../../base/shown-value.ts";
import type { KnownNode, LevelChange } from "../cluster-view.ts";

type Candidate = Pick<KnownNode, "node" | "name" | "isUp" | "version" | "maxLevel">;

/**
 * Every member must support the level, because an older version cannot apply the entries that
 * follow. Returns the ids of the members that
 * `without` skips. Throws TrubaError BADVALUE for an unknown name, and otherwise BADCHANGE.
 */
export function checkUpgrade(
  members: readonly Candidate[],
  { level, without }: LevelChange,
): number[] {
  for (const name of without) {
    // A member may have the same name as its dead predecessor.
    const named = members.filter((member) => member.name === name);
    if (named.length === 0) {
      const names = members.map((member) => member.name).join(", ");
      throw new TrubaError(
        "BADVALUE",
        `cannot skip ${shown(name)}: no member has that name; the members are ${names}`,
      );
    }
    if (named.every(({ isUp }) => isUp))
      throw new TrubaError("BADCHANGE", `${name} is running; only a dead member can be skipped`);
  }
  const skipped = members.filter(({ name, isUp }) => !isUp && without.includes(name));
  const staying = members.filter((member) => !skipped.includes(member));
  const reasons = outdatedReasons(staying, level);
  if (reasons.length === 0) return skipped.map(({ node }) => node);
  const text = `not all members support feature level ${level}; ${reasons.join("; ")}`;
  throw new TrubaError("BADCHANGE", text);
}

/** A clause with a remedy for each member that lacks the level. */
export function outdatedReasons(members: readonly Candidate[], level: number): string[] {
  return members
    .filter(({ maxLevel }) => maxLevel < level)
    .map(({ name, version, isUp }) => {
      const software = version === "" ? "an older version" : `version ${version}`;
      return isUp
        ? `${name} runs ${software}: upgrade it`
        : `${name} is down and last ran ${software}: upgrade and start it, or skip it with "truba upgrade finish --without ${name}"`;
    });
}
