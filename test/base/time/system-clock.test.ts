import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { clockContract } from "../../contract/clock.ts";

clockContract("SystemClock", () => ({
  clock: new SystemClock(),
  // Nothing else keeps the process here: a delay does.
  run: (promise) => promise,
}));
