/**
 * Plays the stories of scenario.ts with the built package, on SeaweedFS and on a directory. A small
 * disk needs the right to create a mount namespace.
 *
 *     npm run build && node test/long/archive/main.ts [--only REGEX] [--kills N] [--seed N]
 */
import { spawnSync } from "node:child_process";
import { parseArgs } from "node:util";
import { refuse } from "../../../scripts/checks/options.mjs";
import { limits } from "../../../src/base/limits.ts";
import { S3Server, noS3 } from "../../support/processes/s3-server.ts";
import { wholeNumber } from "../flags.ts";
import { Volumes } from "../outage/outage-nodes.ts";
import { bucketPlace, directoryPlace } from "./places.ts";
import { lostDisk, smallDisk } from "./scenario.ts";
import { Shop } from "./shop.ts";

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    kills: { type: "string", default: "10" },
    seed: { type: "string", default: String(Date.now() % 1_000_000) },
    unshared: { type: "boolean", default: false },
  },
});
const sizes = {
  seed: wholeNumber(values, "seed", { min: 0 }),
  kills: wholeNumber(values, "kills"),
  // With ten kills, a base becomes due among them.
  mebibytesPerKill: 28,
  selfRestores: 2,
  idleMs: limits.archiveAliveEveryMs + 2_000,
};

const all = [
  "lost-disk bucket",
  "lost-disk directory",
  "small-disk bucket",
  "small-disk directory",
];
const names = all.filter((name) => new RegExp(values.only).test(name));
if (names.length === 0) refuse(`--only matches none of: ${all.join(", ")}`);

// The script runs again in a mount namespace of its own, so that no mount can outlast it.
if (!values.unshared && spawnSync("unshare", ["--mount", "true"]).status === 0) {
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1), "--unshared"];
  process.exit(spawnSync("unshare", ["--mount", ...again], { stdio: "inherit" }).status ?? 1);
}
const noMounts = !values.unshared && "a small disk needs root and unshare";

// Most of the time is spent waiting, so the two stores run side by side.
await Promise.all(
  ["bucket", "directory"].map(async (store) => {
    for (const name of names.filter((each) => each.endsWith(store)))
      await play(name).catch((error: unknown) => {
        console.log(`failed: ${name}, with --seed ${sizes.seed}:`, error);
        process.exitCode = 1;
      });
  }),
);

async function play(name: string): Promise<void> {
  const [isSmall, isBucket] = [name.startsWith("small-disk"), name.endsWith("bucket")];
  const obstacle = (isSmall && noMounts) || (isBucket && noS3);
  if (obstacle !== false) return console.log(`skipped: ${name}: ${obstacle}`);
  const startMs = performance.now();
  using volumes = new Volumes(isSmall ? "disk" : "memory");
  await using s3 = isBucket ? await S3Server.start() : undefined;
  // A silent store is the harder case for a small disk, because no error announces it.
  const place = s3
    ? await bucketPlace(s3, isSmall ? "silence" : "reset")
    : directoryPlace(volumes.directory.path);
  await using shop = new Shop(place, volumes.add("shop"));
  const summary = await (isSmall ? smallDisk(shop) : lostDisk(shop, sizes));
  const seconds = Math.round((performance.now() - startMs) / 1_000);
  console.log(`${name}: All held: ${summary}, ${seconds} s`);
}
