/** The short version of test/long/archive/, which plays it on both kinds of store. */
import { join } from "node:path";
import { test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { bucketPlace, directoryPlace } from "../../long/archive/places.ts";
import { lostDisk } from "../../long/archive/scenario.ts";
import { Shop } from "../../long/archive/shop.ts";
import { notBuilt } from "../../support/processes/program.ts";
import { S3Server, noS3 } from "../../support/processes/s3-server.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const idleMs = 2.5 * limits.archiveEveryMs;
const sizes = { seed: 1, kills: 1, mebibytesPerKill: 2, selfRestores: 0, idleMs };
const store = noS3 ? "a directory" : "a bucket";

test(
  `${store} has the noted writes after an outage, kills and a lost disk`,
  { skip: notBuilt },
  async (t) => {
    using folder = new TemporaryDirectory();
    await using s3 = noS3 ? undefined : await S3Server.start();
    const place = s3 ? await bucketPlace(s3) : directoryPlace(folder.path);
    await using shop = new Shop(place, join(folder.path, "data"));
    t.diagnostic(await lostDisk(shop, sizes));
  },
);
