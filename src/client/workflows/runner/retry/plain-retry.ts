/**
 * Chooses the events that a retry skips. The worker does this when the run fails, because only a
 * replay shows whether the code has reacted to a failure.
 */
import { must } from "../../../../base/assert.ts";
import { keyOfCall } from "../../../../protocol/workflow-history.ts";
import { Blocked, Replay } from "../replay/replay.ts";

export interface PlannedRetry {
  /** Those of the run's `failed` event. */
  readonly skips: readonly number[];
  /** Even without them, this code would throw again before any call could start. */
  readonly failsAgain: boolean;
}

export async function planRetry(replay: Replay): Promise<PlannedRetry> {
  const { end, failures, exhausted, scopes } = replay;
  if (replay.isExhausted) return { skips: exhausted.skips, failsAgain: false };
  const planned = (skips: readonly number[], after: Replay | undefined): PlannedRetry => ({
    skips: [...skips, ...exhausted.places],
    failsAgain: after?.end?.next === "failed" && !end?.isAbrupt,
  });
  const { places, lastPlaces } = failures.toRepeat(end?.value);
  const hasLaterCalls = places.length > lastPlaces.length;
  const throwsLastFailure = !hasLaterCalls && failures.of(end?.value) !== undefined;
  if (throwsLastFailure && !scopes.isUsed) return planned(places, undefined);
  for (const skips of hasLaterCalls ? [places, lastPlaces] : [places]) {
    const trial = skips.length > 0 ? await replayWithout(replay, skips) : replay;
    if (trial !== undefined) return planned(skips, trial);
  }
  return planned([], replay);
}

/** `undefined` unless the code makes the same calls after the same events, the skipped ones too. */
async function replayWithout(
  replay: Replay,
  places: readonly number[],
): Promise<Replay | undefined> {
  const trial = new Replay(replay.parts);
  try {
    await trial.run(replay.records, places);
  } catch (error) {
    if (error instanceof Blocked) return undefined;
    throw error;
  }
  // A failed fallback may have acted, so the failure that led to it must stay.
  const isOpenAgain = (place: number): boolean => {
    const event = must(replay.order.events[place]);
    const mayHaveActed = "type" in event && ["step", "task", "child"].includes(event.type);
    return !mayHaveActed || trial.calls.open.get(keyOfCall(event))?.cause === replay.causes[place];
  };
  const hasSameCauses = trial.causes.every((cause, place) => cause === replay.causes[place]);
  return hasSameCauses && places.every(isOpenAgain) ? trial : undefined;
}
