import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { clockContract } from "../../contract/clock.ts";

clockContract("SystemClock", () => ({
  clock: new SystemClock(),
  // No keep-alive is needed: a pending delay keeps the process running.
  run: (promise) => promise,
}));
