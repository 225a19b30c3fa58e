/** All scenarios that compare Truba with BullMQ. */
import { adding } from "./scenarios/adding.ts";
import { deduplication } from "./scenarios/deduplication.ts";
import { failing } from "./scenarios/failing.ts";
import { moving } from "./scenarios/moving.ts";
import { reading } from "./scenarios/reading.ts";
import { removing } from "./scenarios/removing.ts";
import { schedulers } from "./scenarios/schedulers.ts";
import { working } from "./scenarios/working.ts";
import type { Scenarios } from "./stage.ts";

export const scenarios: Scenarios = {
  ...adding,
  ...deduplication,
  ...failing,
  ...moving,
  ...reading,
  ...removing,
  ...schedulers,
  ...working,
};
