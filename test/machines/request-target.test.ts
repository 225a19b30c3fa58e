/** The target of every operation that can have a request id. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { targetOf } from "../../src/machines/once/request-target.ts";
import { type Operation, OperationReader, OperationWriter } from "../../src/machines/operation.ts";
import type { Owner } from "../../src/machines/owner.ts";
import { cutOperation, goesBack } from "../../src/machines/workflows/retry/cut.ts";
import {
  declarationOf,
  declarationOperation,
} from "../../src/machines/definitions/declaration-operation.ts";
import { isDeclaration } from "../../src/node/requests/declaration.ts";
import { operationOf } from "../../src/node/requests/request-operation.ts";
import type { AnyRequest, Verb } from "../../src/protocol/verbs/requests.ts";
import { verbs } from "../../src/protocol/verbs/verbs.ts";

type Asked = readonly [Verb, object?];

const data = Buffer.from("x");
const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
const leases = [{ task: 1, lease: 1 }];

const ofQueue: Asked[] = [
  ...(["create", "delete", "purge", "pause", "resume"] as const).map((verb): Asked => [
    `queue.${verb}`,
  ]),
  ...(["ack", "nack", "extend", "reclaim", "check"] as const).map((verb): Asked => [
    `queue.${verb}`,
    { leases },
  ]),
  ["queue.alter", { maxSize: 1 }],
  ["queue.alter", { implementation: "priority" }],
  ["queue.push", { payload: data }],
  ["queue.push", { payload: data, traceparent, name: "mail" }],
  ["queue.pushmany", { payloads: [data] }],
  ["queue.pushbatch", { payloads: [data], name: "mail" }],
  ["queue.ack", { leases, result: data }],
  ["queue.ackmany", { leases, results: [data] }],
  ["queue.progress", { task: 1, lease: 1, progress: "1" }],
  ["queue.update", { task: 1, lease: 1, payload: data }],
  ["queue.cancel", { task: 1 }],
  ["queue.move", { task: 1, to: "other" }],
  ["queue.purge", { state: "done" }],
  ["queue.ondead"],
  ["definition.queue", { maxSize: 1 }],
  ["queue.report", { leases, step: "start" }],
  ["queue.retry"],
  ["queue.revive", { keepDeliveries: true }],
  ["queue.revive", { match: "text" }],
];

const ofSession: Asked[] = [
  ...(["touch", "reclaim", "delete", "store", "turn", "signal", "revive", "remove"] as const).map(
    (verb): Asked => [`session.${verb}`],
  ),
  ["session.append", { data }],
  ["session.replace", { data }],
  ["session.signal", { kind: "cart" }],
  ["session.remove", { kind: "cart" }],
  ["workflow.turn", { seen: 0 }],
  ["workflow.carry", { index: 0, data }],
  ["workflow.fail", { data: '{"name":"Error","message":"no"}' }],
];

const ofRun: Asked[] = [
  ["workflow.start"],
  ["workflow.start", { traceparent, input: "1" }],
  ["workflow.signal", { name: "go" }],
  ["workflow.signal", { name: "go", start: "1" }],
  ["workflow.ask", { name: "how", question: "q" }],
  ["workflow.forget", { question: "q" }],
  ["workflow.cancel"],
  ["workflow.retry"],
  ["workflow.retry", { from: "pay" }],
  ["workflow.remove"],
];

const ofSchedule: Asked[] = [
  ["schedule.create", { everyMs: 1_000, payload: data }],
  ...(["pause", "resume", "run", "delete"] as const).map((verb): Asked => [`schedule.${verb}`]),
];

/** Each row is one target: the fields that name it, and its requests. */
function targetsNamed(name: string): (readonly [object, Asked[]])[] {
  const session = `{${name}}0000000000000001`;
  const creations: Asked[] = [["session.new"], ["session.new", { traceparent, afterMs: 1, data }]];
  return [
    [
      { key: name },
      [["record.set", { value: data }], ["record.delete"], ["record.check", { ifVersion: 1 }]],
    ],
    [{ queue: name }, ofQueue],
    [{ session, epoch: 1 }, ofSession],
    [{ session: `{${name}}0000000000000002`, epoch: 1 }, ofSession],
    [{ kind: name }, creations],
    [{ kind: "cart", tag: name }, creations],
    [{ kind: name }, [["session.createkind"], ["session.closekind"], ["definition.kind"]]],
    [{ workflow: name }, [["workflow.define"], ["workflow.delete"], ["definition.workflow"]]],
    [{ workflow: name }, [["workflow.start"], ["workflow.start", { traceparent, input: "1" }]]],
    [{ workflow: "order", group: name }, [["workflow.start"]]],
    [{ workflow: name, id: "7" }, ofRun],
    [{ workflow: "order", id: name }, ofRun],
    [{ schedule: name, queue: "mails" }, ofSchedule],
    [{ schedule: "daily", queue: name }, ofSchedule],
    [{ schedule: "daily", kind: name }, ofSchedule],
    [{ receipt: name, slot: 1, untilMs: 1_700_000_000_000 }, [["workflow.receipt"]]],
    [
      { queue: "mails", session, restarts: 0, call: "1" },
      [
        ["workflow.pushtask", { payload: data, traceparent }],
        ["workflow.checktask"],
        ["workflow.checktask", { cancel: true }],
        ["workflow.checktask", { stop: true }],
      ],
    ],
  ];
}

function operationFor(asked: AnyRequest, owner: Owner): Operation {
  if (isDeclaration(asked)) return declarationOperation(declarationOf(asked), () => true);
  if (asked.verb === "workflow.retry" && goesBack(asked.request))
    return cutOperation(asked.request);
  return operationOf(asked, { owner, tag: "t" });
}

test("P3: the requests to one target share it and its slot, and all other targets differ", () => {
  const seen = new Set<string>();
  const writer = new OperationWriter();
  const reader = new OperationReader();
  let connection = 0;
  for (const [names, requests] of ["a", "b"].flatMap(targetsNamed)) {
    const found = requests.map(([verb, fields]) => {
      const asked = { verb, request: { ...names, ...fields } } as AnyRequest;
      const owner = { node: 1, incarnation: 1, connection: ++connection };
      const operation = operationFor(asked, owner);
      writer.write(operation, Buffer.from("order-17"));
      reader.open(writer.take(), 0);
      return [targetOf(reader), operation.slot] as const;
    });
    const [target = "", slot] = found[0] ?? [];
    for (const [at, each] of found.entries())
      assert.deepEqual(each, [target, slot], requests[at]?.[0]);
    assert.ok(target !== "" && !seen.has(target), target);
    seen.add(target);
  }
});

test("the table above has every verb that writes one operation", () => {
  const listed = targetsNamed("a").flatMap(([, requests]) => requests.map(([verb]) => verb));
  const unlisted = Object.entries(verbs).filter(
    ([verb, { kind }]) =>
      (kind === "write" || kind === "admin") &&
      !verb.startsWith("doc.") &&
      !listed.includes(verb as Verb),
  );
  assert.deepEqual(
    unlisted.map(([verb]) => verb),
    ["workflow.emit"],
  );
});
