/** Record read commands. Each renders its reply from the fetched records, in or outside MULTI. */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import type { ValueOutcome } from "../../../machines/outcome.ts";
import { notInteger } from "../../../machines/records/counter.ts";
import { type Call, integerOf } from "../call.ts";
import { type CommandFacts, type ReadCommand, keysCount } from "../command.ts";
import { valuesTooLarge } from "../../record-query.ts";
import { findRecord, keyAt, viewRecord } from "../../record-read.ts";
import { writeResponse } from "../response-writer.ts";
import type { RespClient } from "../resp-client.ts";
import { renderOld } from "./record-writes.ts";

type Facts = Pick<CommandFacts, "name" | "help"> &
  Partial<CommandFacts & Pick<ReadCommand, "readsValues">>;

const ofManyKeys = { arity: -2, usage: "key [key ...]", keys: [1, -1, 1] } as const;
const since = "0.4.0";

function read(facts: Facts, render: ReadCommand["render"]): ReadCommand {
  const command: ReadCommand = {
    kind: "read",
    arity: 2,
    flags: ["readonly", "fast"],
    role: "read",
    group: "records",
    since: "0.1.0",
    usage: "key",
    keys: [1, 1, 1],
    readsValues: true,
    ...facts,
    render(records, call, client) {
      for (const { version } of records) countRead(client, version > 0);
      render(records, call, client);
    },
    run(call, client) {
      const records: ValueOutcome[] = [];
      for (let i = 1; i <= keysCount(command, call); i++)
        records.push(
          viewRecord(keyAt(call, i, client.context), client.context.node, command.readsValues),
        );
      command.render(records, call, client);
    },
  };
  return command;
}

function countRead({ context: { counters } }: RespClient, isHit: boolean): void {
  if (isHit) counters.keyHits++;
  else counters.keyMisses++;
}

function readOne(
  facts: Facts,
  render: (record: ValueOutcome, client: RespClient, call: Call) => void,
): ReadCommand {
  return read(facts, ([record], call, client) => render(must(record), client, call));
}

function readExpiry(facts: Facts, unitMs: number, from: "now" | "1970"): ReadCommand {
  const help = `${facts.help}; -1 if it never expires, -2 if it does not exist.`;
  const all = { ...facts, help, readsValues: false };
  return readOne(all, ({ version, expiresAtMs }, { reply, context }) => {
    const fromMs = from === "now" ? context.node.requests.logTimeMs : 0;
    if (expiresAtMs === undefined) reply.integer(version === 0 ? -2 : -1);
    else reply.integer(Math.round(Math.max(0, expiresAtMs - fromMs) / unitMs));
  });
}

const get: ReadCommand = {
  ...readOne({ name: "GET", help: "Return a record's value, or nil." }, (record, { reply }) =>
    renderOld(record, reply),
  ),
  // Fast path: GET is the most frequent read, so it replies straight from the stored row.
  run(call, client, reply) {
    const { records, address } = findRecord(keyAt(call, 1, client.context), client.context.node);
    if (address !== 0 && records.hasReference(address))
      return get.render([records.view(address)], call, client);
    countRead(client, address !== 0);
    if (address === 0) reply.nullBulk();
    else
      reply.bulk(records.buffer(address), records.valueStart(address), records.valueEnd(address));
  },
};

function renderValues(records: readonly ValueOutcome[], _call: Call, client: RespClient): void {
  const { reply } = client;
  const bytes = records.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
  if (bytes > limits.answerMaxBytes) return client.writeError(valuesTooLarge(bytes));
  reply.array(records.length);
  for (const record of records) renderOld(record, reply);
}

function renderRange({ value }: ValueOutcome, client: RespClient, call: Call): void {
  const { reply } = client;
  const [first, last] = [integerOf(call, 2), integerOf(call, 3)];
  if (first === undefined || last === undefined) return client.writeError(notInteger);
  if (value === undefined || (first < 0 && first > last)) return reply.bulkText("");
  const part = value.subarray(first, (last < 0 ? Math.max(0, value.length + last) : last) + 1);
  reply.bulk(part, 0, part.length);
}

function renderRecord({ version, value }: ValueOutcome, { reply, context }: RespClient): void {
  const status = value === undefined ? "missing" : "found";
  const copies = value === undefined ? 0 : context.node.cluster.replicas;
  writeResponse({ status, copies, version, value: value ?? null }, reply);
}

export const recordReads: readonly ReadCommand[] = [
  get,
  read(
    {
      ...ofManyKeys,
      name: "MGET",
      help: "Return the values of several records, with nil for each missing record.",
    },
    renderValues,
  ),
  read(
    {
      ...ofManyKeys,
      name: "EXISTS",
      readsValues: false,
      help: "Count the given keys that exist. A key given twice counts twice.",
    },
    (records, _call, { reply }) =>
      reply.integer(records.filter(({ version }) => version > 0).length),
  ),
  readOne(
    {
      name: "TYPE",
      readsValues: false,
      help: "Return string if the record exists, otherwise none.",
    },
    ({ version }, { reply }) => reply.simple(version === 0 ? "none" : "string"),
  ),
  readOne(
    {
      name: "STRLEN",
      help: "Return the length of a record's value in bytes, or 0 if it is missing.",
    },
    ({ value }, { reply }) => reply.integer(value?.length ?? 0),
  ),
  readOne(
    {
      name: "GETRANGE",
      since,
      arity: 4,
      usage: "key start end",
      help: "Return an inclusive byte range of a value. Negative offsets count from the end.",
    },
    renderRange,
  ),
  readExpiry({ name: "TTL", help: "Return a record's time to live in seconds" }, 1_000, "now"),
  readExpiry({ name: "PTTL", help: "Return a record's time to live in milliseconds" }, 1, "now"),
  readExpiry(
    { name: "EXPIRETIME", since, help: "Return a record's expiry as Unix time in seconds" },
    1_000,
    "1970",
  ),
  readExpiry(
    { name: "PEXPIRETIME", since, help: "Return a record's expiry as Unix time in milliseconds" },
    1,
    "1970",
  ),
  readOne(
    {
      name: "RECORD.GET",
      help: "Return a record's status (found, missing), replica count (copies), version and value.",
    },
    renderRecord,
  ),
];
