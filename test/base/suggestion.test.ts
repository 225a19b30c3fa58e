import assert from "node:assert/strict";
import { test } from "node:test";
import { suggestion } from "../../src/base/suggestion.ts";

test("suggests the known name for a near miss, regardless of case and separators", () => {
  const known = ["lease", "maxDeliveries", "http-origins", "concurrency"];
  const meant: Readonly<Record<string, string>> = {
    leaseMs: "lease",
    lease_ms: "lease",
    maxdeliveries: "maxDeliveries",
    max_deliveries: "maxDeliveries",
    HTTP_ORIGIN: "http-origins",
    concurency: "concurrency",
  };
  for (const [given, name] of Object.entries(meant))
    assert.equal(suggestion(given, known), `; did you mean ${name}?`);
  assert.equal(suggestion("colour", known), "");
});
