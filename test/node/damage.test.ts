/** P7: damage at rest is either harmless, or startup fails, names the file and changes nothing. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { dataDirectory } from "../../simulator/node-simulation.ts";
import type { NodeSimulation } from "../../simulator/node-simulation.ts";
import { contentsOf, fill, openDirectly, set, startNode } from "./node-world.ts";
import { byRound } from "../support/round.ts";

/** Multiplies the distance between two flipped bits. */
const stride = byRound({ short: 7, long: 1 });

/** Returns a stopped node with two partitions, runs, and a trimmed log that spans two segments. */
async function stoppedNode(): Promise<NodeSimulation> {
  const simulation = await startNode({ segmentBytes: 32_768 });
  for (const round of [0, 1]) {
    await fill(simulation, 30, 60 + round);
    assert.ok(await simulation.clock.drive(simulation.node.checkpoint()));
    await simulation.clock.advanceSettled(100);
  }
  // Makes checkpoints fail, so that the following writes stay in the log.
  simulation.files.fail({ on: "create", path: /\.run$/, code: "EIO", times: Infinity });
  for (let i = 0; i < 12; i++) {
    simulation.issue(i % 2, set(i, 3_000));
    await simulation.clock.settle();
  }
  await simulation.stop();
  simulation.files.clearFaults();
  return simulation;
}

function filesOf(simulation: NodeSimulation, pattern: RegExp): string[] {
  return simulation.files.paths().filter((path) => pattern.test(path));
}

/** Starts a damaged copy of the node. Returns the error, or `undefined` if all data is intact. */
async function refusalOf(simulation: NodeSimulation, damage: (copy: NodeSimulation) => void) {
  const copy = simulation.fork();
  await copy.die("kill");
  damage(copy);
  const before = contentsOf(copy);
  try {
    // Opening also compares the node with the model.
    assert.ok(await copy.open());
  } catch (error) {
    assert.ok(error instanceof TrubaError, String(error));
    assert.deepEqual(contentsOf(copy), before, "a refused start has changed the disk");
    await assert.rejects(openDirectly(copy), { code: error.code, message: error.message });
    return error;
  }
  await copy.die("kill");
  return undefined;
}

suite("P7: damage at rest", () => {
  test("a flipped bit anywhere in a run or manifest fails startup and names the file", async () => {
    const simulation = await stoppedNode();
    const paths = filesOf(simulation, /\.run$|manifest$/);
    assert.ok(paths.length >= 4, paths.join(" "));
    for (const path of paths) {
      const size = simulation.files.contents(path).length;
      for (let at = 0; at < size; at += stride * (path.endsWith("manifest") ? 5 : 37)) {
        const error = await refusalOf(simulation, ({ files }) => files.flipBit(path, at, at % 8));
        assert.equal(error?.code, "DATADAMAGED", `byte ${at} of ${path}`);
        assert.ok(error?.message.includes(path), error?.message);
      }
    }
  });

  test("P7: a flipped bit in the log fails startup and names the segment, unless no data is affected", async () => {
    const simulation = await stoppedNode();
    const segments = filesOf(simulation, /[0-9a-f]{16}\.wal$/);
    assert.ok(segments.length >= 2, segments.join(" "));
    let flips = 0;
    let refused = 0;
    for (const path of segments) {
      const bytes = simulation.files.contents(path);
      const end = bytes.findLastIndex((byte) => byte !== 0) + 1;
      for (let at = 0; at < end; at += 131 * stride) {
        flips++;
        const error = await refusalOf(simulation, ({ files }) => files.flipBit(path, at, at % 8));
        if (error === undefined) continue;
        refused++;
        assert.equal(error.code, "DATADAMAGED", `byte ${at} of ${path}`);
        assert.match(error.message, /[0-9a-f]{16}\.wal/);
      }
    }
    // The harmless flips hit the zeros between records, or the seal.
    assert.ok(flips * stride > 100 && refused > flips * 0.9, `${refused} of ${flips} refused`);
  });

  test("startup detects any missing segment, run, manifest or identity file", async () => {
    const simulation = await stoppedNode();
    for (const path of filesOf(simulation, /\.wal$|\.run$|manifest$|node\.json$/)) {
      const error = await refusalOf(simulation, ({ files }) => files.loseFile(path));
      assert.equal(error?.code, "DATADAMAGED", path);
    }
  });

  for (const [name, pattern] of [
    ["the log", /\/wal\//],
    ["all partitions", /\/partitions\//],
    ["one partition", /\/partitions\/0001\//],
  ] as const) {
    test(`startup detects the loss of ${name}`, async () => {
      const simulation = await stoppedNode();
      const error = await refusalOf(simulation, (copy) => {
        for (const path of filesOf(copy, pattern)) copy.files.loseFile(path);
      });
      assert.equal(error?.code, "DATADAMAGED");
      assert.match(must(error).message, /wal|partition/);
    });
  }

  test("startup detects a log that was lost before the first checkpoint", async () => {
    const simulation = await startNode();
    await fill(simulation, 10);
    await simulation.stop();
    const error = await refusalOf(simulation, (copy) => {
      for (const path of filesOf(copy, /\/wal\//)) copy.files.loseFile(path);
    });
    assert.equal(error?.code, "DATADAMAGED");
    assert.match(must(error).message, /has no segments, although .*node\.json exists/);
  });

  test("rejects an identity file of a later format with DATAVERSION", async () => {
    const simulation = await stoppedNode();
    const path = `${dataDirectory}/node.json`;
    const { checksum } = await import("../../src/base/checksum.ts");
    const [line] = Buffer.from(simulation.files.contents(path)).toString("utf8").split("\n");
    const later = must(line).replace('"format":3', '"format":4');
    const sum = checksum(Buffer.from(later)).toString(16).padStart(8, "0");
    const error = await refusalOf(simulation, ({ files }) => {
      files.overwrite(path, 0, Buffer.from(`${later}\n${sum}\n`));
    });
    assert.equal(error?.code, "DATAVERSION");
  });
});
