/** Values as people write them: with spaces, quotes and units, or under other names. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { load, refuses } from "./configuration-fixture.ts";

suite("configuration values", () => {
  test("strips surrounding whitespace and quotes from values of every source", () => {
    for (const text of [" 4", "4 ", "4\r", '"4"', "'4'", "“4”", "\u00a04\u200b", "\ufeff4"])
      for (const given of [
        { flags: { partitions: text } },
        { environment: { TRUBA_PARTITIONS: text } },
        { file: `partitions: ${JSON.stringify(text)}` },
      ])
        assert.equal(load(given).values?.partitions, 4, JSON.stringify(given));
    assert.equal(load({ flags: { partitions: "1,024" } }).values?.partitions, 1_024);
    assert.equal(load({ environment: { TRUBA_NAME: '"a"\r' } }).values?.name, "a");
    assert.equal(load({ file: "cluster-name: Lager\u00a0Süd" }).values?.clusterName, "Lager Süd");
  });

  test("an empty variable is ignored unless its option is a path", () => {
    const environment = { TRUBA_NAME: "", TRUBA_CLUSTER_NAME: " ", TRUBA_HTTP_ORIGINS: '""' };
    const { values, sources } = load({ environment });
    assert.equal(values?.clusterName, "Truba");
    assert.equal(sources.get("clusterName"), "default");
    for (const variable of ["TRUBA_DATA", "TRUBA_TLS_CERT", "TRUBA_CONFIG"])
      refuses({ environment: { [variable]: "" } }, /is empty; it must be a path/);
    refuses({ flags: { name: "" } }, /name is empty/);
  });

  test("sizes accept units such as MiB and GiB", () => {
    const file = 'wal-segment-bytes: 64MiB\nrequest-ids-bytes: "1,000,000,000"\n';
    const { values } = load({ file, flags: { diskReserveBytes: "0.5GiB" } });
    assert.equal(values?.walSegmentBytes, 2 ** 26);
    assert.equal(values?.requestIdsBytes, 1e9);
    assert.equal(values?.diskReserveBytes, 2 ** 29);
    refuses(
      { flags: { walSegmentBytes: "64M" } },
      /must be a size from 16,777,216 to .* such as 67108864 or 64MiB; did you mean 64MiB\?$/,
    );
  });

  test("a port option is rejected with a hint at the address option", () => {
    for (const given of [
      { environment: { TRUBA_PORT: "9000" } },
      { environment: { TRUBA_HTTP_PORT: "9000" } },
      { unplaced: ["--port=9000"] },
      { file: "port: 9000" },
    ])
      refuses(
        given,
        /did you mean (TRUBA_HTTP|TRUBA_LISTEN|--listen|listen)\? It takes HOST:PORT$/,
      );
  });
});
