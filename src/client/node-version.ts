/**
 * The library has one behaviour, so it uses only nodes that serve at `minLevel` or above. Both
 * channels apply this rule before they send work to a node.
 */
import { hasCode, TrubaError } from "../base/errors.ts";
import { minLevel, minVersion } from "../base/feature-level.ts";
import { version as ownVersion } from "../base/version.ts";
import { saysUnknownCommand } from "../protocol/matched-texts.ts";

/** What a node has reported. A node of any release may answer, so every field may be missing. */
export interface ReportedVersion {
  readonly version?: string | undefined;
  readonly level?: number | undefined;
  readonly ready?: boolean | undefined;
}

/**
 * Returns an error if the node must get no work: NOTSUPPORTED, or the retryable NOCONNECTION while
 * it is too early to tell. `isShared` is for the owner of a shared directory.
 */
export function versionRefusal(
  address: string,
  node: ReportedVersion,
  isShared = false,
): TrubaError | undefined {
  const { version, level = 0, ready } = node;
  if (level >= minLevel) return undefined;
  if (needsFinish(node))
    return new TrubaError(
      "NOTSUPPORTED",
      `${address} runs Truba ${version} at feature level ${level}, but Truba ${ownVersion} needs level ${minLevel}; once all nodes run ${minVersion}, run "truba upgrade finish"`,
    );
  const order = compareWithMin(version);
  // A later version never serves below `minLevel`. Without a heartbeat, the requests fail too.
  if (order > 0 || (order === 0 && ready === undefined)) return undefined;
  if (order === 0)
    return new TrubaError(
      "NOCONNECTION",
      `${address} is not ready, and has not yet reached feature level ${minLevel}`,
    );
  const remedy = isShared
    ? "stop all processes of the old version that use this data directory"
    : `upgrade the servers first, and with ${minVersion} run "truba upgrade finish"`;
  return new TrubaError(
    "NOTSUPPORTED",
    `${address} runs ${version ? `Truba ${version}` : "an old version of Truba"}, but Truba ${ownVersion} needs ${minVersion} or later; ${remedy}`,
  );
}

/** Whether a {@link versionRefusal} holds until an operator acts. */
export function isTooOld(refusal: TrubaError | undefined): boolean {
  return refusal?.code === "NOTSUPPORTED";
}

/** Whether the node runs `minVersion`, and its upgrade to that version is not finished. */
export function needsFinish({ version, level = 0, ready }: ReportedVersion): boolean {
  return level < minLevel && ready === true && compareWithMin(version) === 0;
}

/** The refusal of one node is not final while another node may still become available. */
export function withOtherNodes(refusal: TrubaError): TrubaError {
  const text = `${refusal.message} (no other node is available)`;
  return new TrubaError("NOCONNECTION", text, { cause: refusal });
}

/** A node that is not ready may have yet to learn the cluster's level, so it cannot lower it. */
export function levelAfter(known: number, { level = known, ready }: ReportedVersion): number {
  return Math.max(ready === true ? minLevel : known, level);
}

/** Compares the major and minor numbers, since a patch release adds no feature level. */
function compareWithMin(version = ""): number {
  const [major = 0, minor = 0] = version.split(".").map((part) => parseInt(part, 10) || 0);
  const [minMajor = 0, minMinor = 0] = minVersion.split(".").map(Number);
  return major - minMajor || minor - minMinor;
}

/** A node of the previous release answers a verb that it lacks as an unknown command or path. */
export function asNotSupported(error: unknown, verb: string): unknown {
  const isUnknown =
    hasCode(error, "NOROUTE") || (hasCode(error, "ERR") && saysUnknownCommand(error.message));
  if (!isUnknown) return error;
  const text = `the node runs a version of Truba without ${verb}; upgrade it to ${ownVersion}`;
  return new TrubaError("NOTSUPPORTED", text, { cause: error });
}
