/** The outcomes that `once.ts` stores under request ids: a u8 tag, and the body with that tag. */
import { assert, must } from "../base/assert.ts";
import { type ErrorCode, errorCodes } from "../base/errors.ts";
import { runStates } from "../protocol/verbs/workflow-fields.ts";
import {
  type Layout,
  type Members,
  bool,
  constant,
  encode,
  f64,
  i32,
  list,
  mapped,
  oneOf,
  orUndefined,
  struct,
  text,
  u16,
  u32,
  u8,
} from "./layout.ts";
import { OperationReader } from "./operation.ts";
import { type Outcome, type RunOutcome, recordStatuses, sessionStatuses } from "./outcome.ts";
import { i64 } from "./queues/rows/int64.ts";

type OfKind<Kind> = Extract<Outcome, { kind: Kind }>;

interface Body {
  readonly tag: number;
  readonly kind: Outcome["kind"];
  readonly layout: Layout<Outcome>;
  /** For a further body of a kind: the optional member that selects it. */
  readonly selector?: string | undefined;
}

/** A tag never changes its meaning. `tasks` and `sessions` have none, since they are never stored. */
export const storedOutcome: Layout<Outcome> = {
  write(to, outcome) {
    const fits = ({ kind, selector }: Body): boolean =>
      kind === outcome.kind &&
      (selector === undefined || Reflect.get(outcome, selector) !== undefined);
    const { tag, layout } = must(bodies.findLast(fits), "this kind of outcome cannot be stored");
    to.u8(tag);
    layout.write(to, outcome);
  },
  read(from) {
    const stored = from.u8();
    const found = bodies.find(({ tag }) => tag === stored);
    return must(found, "a stored outcome has an unknown tag").layout.read(from);
  },
};

const reason = {
  code: mapped(
    text(u8),
    (code: ErrorCode): string => code,
    (name) =>
      must(
        errorCodes.find((known) => known === name),
        `unknown error code ${name}`,
      ),
  ),
  text: text(u16),
};

const bodies: readonly Body[] = [
  body(1, "record", { status: oneOf(recordStatuses), version: f64 }),
  // A value that a group has read is not stored: a retry of the group reads it again.
  body(2, "value", {
    version: constant<number>(0),
    value: constant<Buffer | undefined>(undefined),
  }),
  body(3, "group", { outcomes: list(u16, storedOutcome) }),
  body(4, "aborted", { index: u16, ...reason }),
  body(5, "error", reason),
  body(6, "done", {}),
  body(7, "error", { retryAfterMs: f64, ...reason }, "retryAfterMs"),
  body(8, "queue", { changed: bool }),
  body(9, "pushed", { duplicate: bool, task: f64 }),
  body(10, "settled", { settled: u32, leaseEndsAtMs: f64, lost: list(u16, f64) }),
  body(11, "count", { count: f64 }),
  body(12, "session", {
    status: oneOf(sessionStatuses),
    epoch: f64,
    dueAtMs: f64,
    recordsCount: f64,
    bytes: f64,
    session: text(u8),
  }),
  body(13, "integer", { value: mapped(i64, (value: bigint) => value, BigInt) }),
  runBody(14, {}),
  body(15, "inbox", { atMs: f64, sent: f64 }),
  body(16, "count", { count: f64, next: f64 }, "next"),
  { ...runBody(17, { lastEvent: f64 }), selector: "lastEvent" },
  body(18, "batch", {
    task: f64,
    count: u16,
    maxPayloadBytes: orUndefined(i32, -1),
    full: orUndefined(text(u16), ""),
  }),
];

export function encodeOutcome(outcome: Outcome): Buffer {
  return encode(storedOutcome, outcome);
}

export function decodeOutcome(bytes: Buffer): Outcome {
  const reader = OperationReader.over(bytes);
  const outcome = storedOutcome.read(reader);
  assert(reader.at === bytes.length, "a stored outcome has trailing bytes");
  return outcome;
}

function body<Kind extends Outcome["kind"]>(
  tag: number,
  kind: Kind,
  members: Members<Omit<OfKind<Kind>, "kind">>,
  selector?: keyof OfKind<Kind> & string,
): Body {
  const layout = struct<unknown>({ kind: constant(kind), ...members });
  return { tag, kind, layout: layout as Layout<Outcome>, selector };
}

/** One byte stands for both `changed` and `created`. */
type StoredRun = Pick<RunOutcome, "state" | "id" | "lastEvent"> & {
  readonly change: "none" | "changed" | "created";
};

function runBody(tag: number, further: Members<Pick<RunOutcome, "lastEvent">>): Body {
  const layout = mapped(
    struct<StoredRun>({
      state: oneOf(runStates),
      change: oneOf(["none", "changed", "created"]),
      id: text(u8),
      ...further,
    }),
    (run: RunOutcome): StoredRun => ({
      ...run,
      change: run.created ? "created" : run.changed ? "changed" : "none",
    }),
    ({ change, ...run }): RunOutcome => ({
      kind: "run",
      ...run,
      changed: change !== "none",
      ...(change === "created" && { created: true }),
    }),
  );
  return { tag, kind: "run", layout: layout as Layout<Outcome> };
}
