/**
 * Writes a sample of value files: a reference in each table that has them, and values in a pack, a
 * kept segment and the log. test/values/stored.test.ts opens it.
 *
 *     node --import tsx scripts/store-values.ts test/stored/values-FORMAT.json.gz
 */
import { writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { must } from "../src/base/assert.ts";
import { ValueWorld, valueOf } from "../test/values/value-world.ts";

const target = must(process.argv[2], "name the file to write");
const world = await ValueWorld.open();
await world.call("queue.alter", { queue: "q", keepMs: 3_600_000, keepValues: true });
await world.push([1, 2]);
const { task, lease } = must((await world.call("queue.pop", { queue: "q" })).tasks[0]);
await world.call("queue.ack", { queue: "q", leases: [{ task, lease }], result: valueOf(3) });
const { session } = await world.call("session.new", { kind: "job", data: valueOf(4) });
await world.call("session.signal", { session, data: valueOf(5) });
for (const number of [6, 7]) {
  world.node.values.files.setDiskShort(number === 6);
  await world.set([number]);
  await world.turnOver();
}
await world.set([8]);
await world.clock.drive(world.host.stop());
const files = world.files
  .paths()
  .filter((path) => !path.includes("spare"))
  .map((path) => [path, Buffer.from(world.files.contents(path)).toString("base64")]);
writeFileSync(target, gzipSync(JSON.stringify(files)), { flag: "wx" });
