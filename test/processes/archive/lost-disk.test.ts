/** The manual's commands for a lost disk, on a directory. bucket.test.ts runs them on S3. */
import { test } from "node:test";
import { notBuilt } from "../../support/processes/program.ts";
import { Manual, followAfterLostDisk } from "./manual.ts";

test("the manual's commands replace a lost disk", { skip: notBuilt }, async () => {
  using manual = new Manual();
  await followAfterLostDisk(manual);
});
