/** A task's name and its own settings, as facts and as the fields of a form. */
import { durationText } from "../../src/base/time/duration.ts";
import type { Profile } from "../../src/protocol/push-rules.ts";
import { durationField, wholeNumberField, wordField } from "../parts/fields.ts";
import type { Fact } from "../parts/layout.tsx";

export const profileFields = {
  name: wordField("Name", { hint: "What kind of task it is, such as send-receipt." }),
  maxDeliveries: wholeNumberField("Max deliveries", {
    hint: "Instead of the queue's; 0 for no limit.",
  }),
  backoffMs: durationField("First back-off", {
    hint: "Instead of the worker's. It doubles with each failure.",
  }),
  backoffMaxMs: durationField("Longest back-off", { hint: "For example 1h." }),
};

export function profileFacts(profile: Profile): Fact[] {
  const { name, maxDeliveries, backoffMs, backoffMaxMs } = profile;
  return [
    ["Task name", name],
    ["Max deliveries", maxDeliveries === 0 ? "no limit" : maxDeliveries],
    ["First back-off", backoffMs && durationText(backoffMs)],
    ["Longest back-off", backoffMaxMs && durationText(backoffMaxMs)],
    ["Once done", keepText(profile.keepDone, profile.keepDoneForMs, profile.keepDoneCount)],
    ["Once dead", keepText(profile.keepDead, profile.keepDeadForMs, profile.keepDeadCount)],
  ];
}

function keepText(keeps?: boolean, forMs?: number, count?: number): string | undefined {
  if (keeps === false || count === 0) return "removed";
  if ((forMs ?? count) === undefined) return keeps && "kept";
  const age = forMs === undefined ? "" : ` within ${durationText(forMs)}`;
  return `keeps ${count === undefined ? "those" : `the last ${count}`}${age}`;
}
