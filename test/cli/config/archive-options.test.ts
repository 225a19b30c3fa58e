/** The archive's settings in flags, variables and truba.yaml. */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { onProcessExit } from "../../../src/base/process-exit.ts";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";
import { archiveOptions } from "../../../src/cli/config/archive-options.ts";
import { loadConfiguration } from "../../../src/cli/config/configuration.ts";
import { planReload } from "../../../src/cli/config/reload-plan.ts";
import { filesOf, load, problems, refuses } from "./configuration-fixture.ts";

suite("the archive's configuration", () => {
  test("reaches the node from all three sources", () => {
    const { values } = load({
      file: "archive: data-archive\narchive-keep: 1h\narchive-backup-every: 1s",
      environment: { TRUBA_ARCHIVE_EVERY: "10ms", TRUBA_ARCHIVE_RESTORE: "true" },
      flags: { archiveClaim: true },
    });
    const { store, ...settings } = must(archiveOptions(must(values), new VirtualClock()));
    assert.equal(store.name, resolve("data-archive"));
    const times = { everyMs: 10, keepMs: 3_600_000, backupEveryMs: 1_000 };
    const switches = { restore: true, claim: true, singleWriter: false };
    assert.deepEqual(settings, {
      ...times,
      ...switches,
      onWaiting: undefined,
      onExit: onProcessExit,
    });
  });

  test("refuses values out of range, conflicts and keys in a URL", () => {
    for (const [flags, problem] of [
      [{ archiveEvery: "9ms" }, /from 10ms to 1m/],
      [{ archiveEvery: "61" }, /from 10ms to 1m/],
      [{ archiveKeep: "7" }, /from 1h/],
      [{ archiveBackupEvery: "999ms" }, /from 1s/],
      [{ archive: "data/backup" }, /lies inside the data directory/],
      [{ archive: "s3://key:hush@bucket" }, /^(?!.*hush).*must not contain keys/],
      [{ log: "postgres://app@localhost/shop" }, /PostgreSQL log/],
      [{ archiveRestore: true, join: "localhost:1" }, /--join/],
      [{ archiveRestore: true, archiveSingleWriter: true }, /single-writer/],
    ] as const)
      refuses({ flags: { archive: "backup", ...flags } }, problem);
    refuses({ environment: { TRUBA_ARCHIVE: "" } }, /^TRUBA_ARCHIVE: archive is empty/);
  });

  test("requires the archive for its other settings, but only of a node", () => {
    const environment = { TRUBA_ARCHIVE_REGION: "auto", TRUBA_ARCHIVE_RESTORE: "false" };
    assert.deepEqual(problems({ environment }), [
      "TRUBA_ARCHIVE_REGION: archive-region requires archive, the place of the backup",
    ]);
    assert.deepEqual(
      loadConfiguration({ flags: {}, environment, files: filesOf({}) }).problems,
      [],
    );
  });

  test("changes only with a restart", () => {
    const reread = load({ file: "archive: backup\narchive-keep: 2d" });
    const plan = planReload({ current: load({}), reread, hasPeers: false, wallMs: 0 });
    assert.deepEqual(plan.needsRestart, ["archive", "archive-keep"]);
  });
});
