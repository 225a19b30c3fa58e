/** The verbs of records. Their words are those of Redis. */
import { limits } from "../base/limits.ts";
import { bytes, choice, count, duration, flag, moment, text } from "./field.ts";
import { defineVerbs } from "./verb-facts.ts";

const key = text(`key of the record: text of 1 to ${limits.recordKeyMaxBytes} bytes`, {
  code: "BADKEY",
  example: "0d5d3807-5fbf-4228-a657-5a091c4e497f",
});
const value = bytes("value of the record");
const version = count("version of the record; 0 = it does not exist", { example: 12 });
const ifVersion = count("only if the record has this version; 0 = does not exist").option(
  "IFVERSION",
);
const expiryMs = duration("how long the record lives", {
  min: 1,
  max: limits.expiryMaxSeconds * 1_000,
  inMs: true,
});
const status = {
  status: choice(
    ["created", "updated", "deleted", "missing", "exists", "notfound", "conflict"],
    "what was done, or which condition did not hold",
  ),
  version,
  copies: count("copies that hold the write; 0 = nothing was written", { example: 1 }),
};

const group = { group: "records", since: "0.1.0" } as const;

export const recordVerbs = defineVerbs(group, {
  "record.set": {
    kind: "write",
    help: "Writes a record, under one condition at most.",
    request: {
      key,
      value,
      ifAbsent: flag("only if there is no such record").option("NX"),
      ifPresent: flag("only if there is such a record").option("XX"),
      ifVersion,
      expiryMs: expiryMs.option("PX"),
    },
    response: status,
    errors: ["TOOLARGE"],
  },
  "record.delete": {
    kind: "write",
    help: "Deletes a record.",
    request: { key, ifVersion },
    response: status,
  },
  "record.get": {
    kind: "read",
    help: "Reads a record.",
    request: { key },
    response: {
      version,
      value: value.orNull(),
      expiresAtMs: moment("when it expires; absent: never").optional(),
    },
  },
  "record.check": {
    kind: "write",
    since: "0.2.0",
    help: "In a group: nothing is applied unless the record has this version.",
    request: { key, ifVersion: version.with({ word: "IFVERSION" }) },
    response: { version },
    errors: ["NOTFOUND", "VERSIONCONFLICT"],
  },
});
