import assert from "node:assert/strict";
import { test } from "node:test";
import { isLocalHost } from "../../../src/server/http/admittance.ts";

test("isLocalHost accepts loopback hosts and rejects names that only resemble them", () => {
  for (const host of ["127.0.0.1", "127.1", "::1", "::ffff:127.0.0.1", "LOCALHOST", "a.localhost"])
    assert.equal(isLocalHost(host), true, host);
  for (const host of ["127.example.com", "127.0.0.1.example", "localhost.example", "0.0.0.0", "::"])
    assert.equal(isLocalHost(host), false, host);
});
