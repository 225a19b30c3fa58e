/** The metrics that users of TaskFlux look for. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../support/checks.ts";
import { TestNode } from "./test-node.ts";

/** Maps each metric of TaskFlux to its equivalent in Truba. */
const metricNames: Readonly<Record<string, string>> = {
  "requests accepted": "truba_requests_total",
  "commands processed": "truba_operations_applied_total",
  "commands accepted": "truba_operations_accepted_total",
  "clients connected": "truba_connections",
  "clients connected in all": "truba_connections_accepted_total",
  "command queue length": "truba_pipeline_operations",
  "fsync duration": "truba_log_sync_duration_seconds_count",
  "log segments": "truba_log_segments",
  "log size": "truba_log_disk_bytes",
  "snapshot time": "truba_checkpoint_last_timestamp_seconds",
  "queue count": "truba_queues",
  tasks: "truba_tasks",
  "node id and version": "truba_node_info",
  serving: "truba_node_serving",
  start: "truba_node_start_time_seconds",
  "garbage collection": "nodejs_gc_duration_seconds_count",
};

test("a single node exports an equivalent of each TaskFlux metric", async () => {
  await using node = await TestNode.start();
  const url = `${await node.httpUrl()}/metrics`;
  let text = "";
  // That histogram has no sample before the first collection, which the scrapes bring about.
  await until(async () => {
    text = await (await fetch(url)).text();
    return text.includes("nodejs_gc_duration_seconds_count");
  });
  for (const [wish, name] of Object.entries(metricNames))
    assert.match(text, new RegExp(`^${name}(\\{| )`, "m"), wish);
});
