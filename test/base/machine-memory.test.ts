/** The memory limit in the files of Linux's control groups. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { hardLimitBytes } from "../../src/base/machine-memory.ts";

/** `files` are below /sys/fs/cgroup. */
function limitOf(groups: string, files: Record<string, string>, reportedBytes = Infinity): number {
  const read = (path: string): string =>
    path === "/proc/self/cgroup" ? groups : (files[path.replace("/sys/fs/cgroup/", "")] ?? "");
  return hardLimitBytes(read, reportedBytes);
}

suite("the limit of a process's control groups", () => {
  test("the lowest limit of a group and its parents applies", () => {
    const files = {
      "a/memory.max": "512\n",
      "a/b/memory.max": "max\n",
      "a/b/c/memory.max": "900\n",
    };
    assert.equal(limitOf("0::/a/b/c\n", files, 900), 512);
    assert.equal(limitOf("0::/other\n", files), Infinity);
  });

  test("a container's group is found at the root of the mount", () => {
    assert.equal(limitOf("0::/\n", { "memory.max": "512\n" }), 512);
    const files = { "memory/memory.limit_in_bytes": "512\n" };
    assert.equal(limitOf("5:cpu:/\n4:memory:/docker/app\n0::/\n", files), 512);
  });

  test("version 1 reports the limit of a parent that the container cannot see", () => {
    const files = {
      "memory/memory.limit_in_bytes": "9223372036854771712\n",
      "memory/memory.stat": "cache 0\nhierarchical_memory_limit 512\n",
    };
    assert.equal(limitOf("4:cpu,memory:/ecs/task/app\n", files), 512);
  });

  test("a soft limit does not count, although Node reports it", () => {
    const soft = { "memory/memory.soft_limit_in_bytes": "256\n" };
    const hard = { "memory/memory.limit_in_bytes": "2048\n" };
    assert.equal(limitOf("4:memory:/app\n", { ...soft, ...hard }, 256), 2_048);
    assert.equal(limitOf("4:memory:/app\n", soft, 256), Infinity);
    assert.equal(limitOf("0::/app\n", { "app/memory.high": "256\n" }, 256), Infinity);
  });

  test("without those files, the limit is the one that Node reports", () => {
    assert.equal(limitOf("", {}, 512), 512);
  });
});
