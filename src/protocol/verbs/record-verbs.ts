/** The record verbs. Their option keywords follow Redis. */
import { limits } from "../../base/limits.ts";
import { bytes, choice, count, duration, flag, moment, text } from "./field.ts";
import { defineVerbs } from "./verb-facts.ts";

const key = text(`key of the record, 1 to ${limits.recordKeyMaxBytes} bytes`, {
  code: "BADKEY",
  example: "0d5d3807-5fbf-4228-a657-5a091c4e497f",
});
const value = bytes("value of the record");
const version = count("version of the record; 0 = it does not exist", { example: 12 });
const ifVersion = count("write only if the record has this version; 0 = it must not exist").guard(
  "IFVERSION",
);
const expiryMs = duration("time after which the record expires", {
  min: 1,
  max: limits.expiryMaxSeconds * 1_000,
  inMs: true,
});
const status = {
  status: choice(
    ["created", "updated", "deleted", "missing", "exists", "notfound", "conflict"],
    "result of the write, or the condition that failed",
  ),
  version,
  copies: count("number of replicas that hold the write; 0 = nothing was written", { example: 1 }),
};

const common = { group: "records", since: "0.1.0" } as const;

export const recordVerbs = defineVerbs(common, {
  "record.set": {
    kind: "write",
    traits: { partition: "key", effect: "adds", waits: false, traced: false },
    help: "Write a record, optionally under one condition.",
    request: {
      key,
      value,
      ifAbsent: flag("write only if the record does not exist").guard("NX"),
      ifPresent: flag("write only if the record exists").guard("XX"),
      ifVersion,
      expiryMs: expiryMs.option("PX"),
    },
    response: status,
    errors: ["TOOLARGE"],
  },
  "record.delete": {
    kind: "write",
    traits: { partition: "key", effect: "drains", waits: false, traced: false },
    help: "Delete a record.",
    request: { key, ifVersion },
    response: status,
  },
  "record.get": {
    kind: "read",
    traits: { partition: "key", effect: "none", waits: false, traced: false },
    help: "Read a record.",
    request: { key },
    response: {
      version,
      value: value.orNull(),
      expiresAtMs: moment("when the record expires; absent if it never does").optional(),
    },
  },
  "record.check": {
    kind: "write",
    traits: { partition: "key", effect: "none", waits: false, traced: false },
    since: "0.2.0",
    help: "In a group: abort the atomic group unless the record has this version.",
    request: { key, ifVersion: version.with({ word: "IFVERSION" }) },
    response: { version },
    errors: ["NOTFOUND", "VERSIONCONFLICT"],
  },
});
