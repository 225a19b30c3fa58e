/**
 * Chooses the events that a retry skips. The worker does this when the run fails, because only a
 * replay shows whether the code has reacted to a failure.
 */
import { must } from "../../../../base/assert.ts";
import { keyOfCall } from "../../../../protocol/workflow-history.ts";
import { Blocked, Replay } from "../replay/replay.ts";

/** The `skips` of the run's `failed` event. */
export async function skipsOfRetry(replay: Replay): Promise<readonly number[]> {
  if (replay.isExhausted) return replay.exhausted.skips;
  const { places, lastPlaces } = replay.failures.toRepeat(replay.end?.value);
  const hasLaterCalls = places.length > lastPlaces.length;
  const needsTrial = hasLaterCalls || replay.scopes.isUsed;
  for (const skips of hasLaterCalls ? [places, lastPlaces] : [places])
    if (skips.length === 0 || !needsTrial || (await replaysWithout(replay, skips)))
      return [...skips, ...replay.exhausted.places];
  return replay.exhausted.places;
}

/** Whether the code would make the same calls after the same events, the skipped calls included. */
async function replaysWithout(replay: Replay, places: readonly number[]): Promise<boolean> {
  const trial = new Replay(replay.parts);
  try {
    await trial.run(replay.records, places);
  } catch (error) {
    if (error instanceof Blocked) return false;
    throw error;
  }
  // A failed fallback may have acted, so the failure that led to it must stay.
  const isOpenAgain = (place: number): boolean => {
    const event = must(replay.order.events[place]);
    const mayHaveActed = "type" in event && ["step", "task", "child"].includes(event.type);
    return !mayHaveActed || trial.calls.open.get(keyOfCall(event))?.cause === replay.causes[place];
  };
  const hasSameCauses = trial.causes.every((cause, place) => cause === replay.causes[place]);
  return hasSameCauses && places.every(isOpenAgain);
}
