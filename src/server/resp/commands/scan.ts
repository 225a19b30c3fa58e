/** SCAN over all partitions: see node/requests/record-scan.ts. */
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import type { RespWriter } from "../../../protocol/resp/resp-writer.ts";
import { type Call, checkSyntax, integerOf, isWord, quoted } from "../call.ts";
import type { PlainCommand } from "../command.ts";
import { globMatches } from "../glob.ts";
import { RecordScan, isCursor } from "../../../node/requests/record-scan.ts";
import { writeResponse } from "../response-writer.ts";
import type { ServerContext } from "../../server-context.ts";

const defaultCount = 10;

interface ScanRequest {
  readonly cursor: number;
  readonly count: number;
  /** The glob pattern, decoded as latin1. */
  readonly match: string | undefined;
  /** False if TYPE names another type; every record is a string. */
  readonly strings: boolean;
}

export const scanCommand: PlainCommand = {
  kind: "plain",
  name: "SCAN",
  arity: -2,
  flags: ["readonly"],
  role: "read",
  group: "records",
  since: "0.1.0",
  usage: "cursor [MATCH pattern] [COUNT count] [TYPE type]",
  help: "Return a page of keys and the next cursor, which is 0 when the scan is complete.",
  keys: [0, 0, 0],
  run(call, { context }, reply) {
    const request = parseScan(call, context);
    writePage(new RecordScan(context.node, request).readLocally(), request, reply);
  },
  async query(call, { context }, isLocal) {
    const request = parseScan(call, context);
    const scan = await new RecordScan(context.node, request).query(isLocal);
    return (reply) => writePage(scan, request, reply);
  },
};

function writePage(scan: RecordScan, { match, strings }: ScanRequest, reply: RespWriter): void {
  const keys = scan.keys
    .filter((key) => strings && (match === undefined || globMatches(match, key)))
    .map((key) => Buffer.from(key, "latin1"));
  writeResponse([String(scan.cursor), keys], reply);
}

function parseScan(call: Call, context: ServerContext): ScanRequest {
  const cursor = integerOf(call, 1);
  if (cursor === undefined || !isCursor(cursor, context.node)) {
    throw new TrubaError("ERR", `invalid cursor ${quoted(call, 1)}`);
  }
  let count = defaultCount;
  let match: string | undefined;
  let strings = true;
  for (let i = 2; i < call.count; i += 2) {
    checkSyntax(i + 1 < call.count);
    if (isWord(call, i, "MATCH"))
      match = call.buffer.toString("latin1", call.start(i + 1), call.end(i + 1));
    else if (isWord(call, i, "TYPE")) strings = isWord(call, i + 1, "STRING");
    else {
      checkSyntax(isWord(call, i, "COUNT"));
      const value = integerOf(call, i + 1);
      if (value === undefined || value < 1)
        throw new TrubaError(
          "BADVALUE",
          `COUNT is ${quoted(call, i + 1)}; it must be a positive integer`,
        );
      count = Math.min(value, limits.scanMaxCount);
    }
  }
  return { cursor, count, match, strings };
}
