/**
 * Chooses the events that a plain retry skips. The worker does this when the run fails, because only
 * a replay shows whether the rest of the history depends on them.
 */
import { must } from "../../../../base/assert.ts";
import { Blocked, Replay } from "../replay/replay.ts";

/** The `skips` of the run's `failed` event. `undefined` if a plain retry is unsafe. */
export async function skipsOfPlainRetry(replay: Replay): Promise<readonly number[] | undefined> {
  if (replay.isExhausted) return replay.exhausted.skips;
  const plan = replay.failures.planRetry(replay.end?.value);
  if (plan === undefined) return undefined;
  const needsTrial = plan.skips.length > 0 && (plan.hasLaterCalls || replay.scopes.isUsed);
  if (needsTrial && !(await replaysWithout(replay, plan.skips))) return undefined;
  return [...plan.skips, ...replay.exhausted.places];
}

/** Whether each remaining event, and each idempotency key, would go to the same call as before. */
async function replaysWithout(replay: Replay, places: readonly number[]): Promise<boolean> {
  const trial = new Replay(replay.parts);
  try {
    await trial.run(replay.records, places);
  } catch (error) {
    if (error instanceof Blocked) return false;
    throw error;
  }
  const skips = new Set(places);
  // Calls of one name are numbered in the order in which the code makes them. That order may
  // change if the cause of one is skipped.
  const mayPassKey = (place: number): boolean => {
    const event = must(replay.order.events[place]);
    const hasKey = "type" in event && ["step", "task", "child"].includes(event.type);
    return hasKey && event.occurrence > 1 && skips.has(must(replay.causes[place]));
  };
  const hasSameCauses = trial.causes.every((cause, place) => cause === replay.causes[place]);
  return hasSameCauses && !places.some(mayPassKey);
}
