/** A task's name and its own retries, as facts and as the fields of a form. */
import { durationText } from "../../src/base/time/duration.ts";
import { durationField, wholeNumberField, wordField } from "../parts/fields.ts";
import type { Fact } from "../parts/layout.tsx";
import type { ListedTask } from "../task-pages.ts";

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

export function profileFacts(profile: Pick<ListedTask, keyof typeof profileFields>): Fact[] {
  const { name, maxDeliveries, backoffMs, backoffMaxMs } = profile;
  return [
    ["Task name", name],
    ["Max deliveries", maxDeliveries === 0 ? "no limit" : maxDeliveries],
    ["First back-off", backoffMs && durationText(backoffMs)],
    ["Longest back-off", backoffMaxMs && durationText(backoffMaxMs)],
  ];
}
