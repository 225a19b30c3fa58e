/** Decides whether a cluster may move to a feature level, on either engine. Pure. */
import { TrubaError } from "../../base/errors.ts";
import { shown } from "../../base/shown-value.ts";
import type { KnownNode, Upgrade } from "../cluster-view.ts";

type Candidate = Pick<KnownNode, "node" | "name" | "isUp" | "version" | "maxLevel">;

/**
 * Every member must support the level, because an older version cannot apply the entries that
 * follow. Dead members count too, since they could not rejoin. Returns the ids of the members that
 * `without` skips. Throws TrubaError BADVALUE for an unknown name, and otherwise BADCHANGE.
 */
export function checkUpgrade(members: readonly Candidate[], { level, without }: Upgrade): number[] {
  for (const name of without) {
    // On PostgreSQL, an instance may have the same name as its dead predecessor.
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
  const reasons = members
    .filter((member) => member.maxLevel < level && !skipped.includes(member))
    .map(({ name, version, isUp }) =>
      isUp
        ? `${name} runs version ${version}: upgrade it`
        : `${name} is down and last ran version ${version}: upgrade and start it, or skip it with --without ${name}`,
    );
  if (reasons.length === 0) return skipped.map(({ node }) => node);
  const text = `not all members support feature level ${level}; ${reasons.join("; ")}`;
  throw new TrubaError("BADCHANGE", text);
}
