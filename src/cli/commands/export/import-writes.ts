/** Creates the records, sessions and documents of an import. */
import type { Json } from "../../../base/json.ts";
import { limits } from "../../../base/limits.ts";
import type { Caller } from "../../../client/caller.ts";
import { pointerText } from "../../../patch/pointer.ts";
import { partsOf } from "../../../protocol/push-parts.ts";
import type { NodeClient } from "../../library-client.ts";
import type { Item, SessionItem } from "./import-items.ts";

export async function writeItem({ caller, command }: NodeClient, item: Item): Promise<void> {
  if (item.type === "session") await writeSession(caller, item);
  if (item.type === "document") await writeDocument(caller, item.document, item.value);
  if (item.type !== "record") return;
  const expiry = item.expiresAtMs === 0 ? [] : ["PXAT", String(item.expiresAtMs)];
  await command(["SET", item.key, item.value, ...expiry]);
}

async function writeSession(caller: Caller, { open, records, end }: SessionItem): Promise<void> {
  const handle = await caller.call("session.new", open);
  const parts = partsOf(records.map((payload) => ({ payload })));
  for (const part of parts)
    await caller.call("session.turn", { ...handle, records: part.map(({ payload }) => payload) });
  await caller.call("session.turn", { ...handle, ...end });
}

/** A document may be larger than one change. It is then built by several patches. */
async function writeDocument(caller: Caller, document: string, value: Json): Promise<void> {
  const operations: string[] = [];
  let bytes = 0;
  const send = async (): Promise<void> => {
    await caller.call("doc.patch", { document, patch: `[${operations.splice(0).join()}]` });
    bytes = 0;
  };
  for (const operation of additionsOf([], value)) {
    const size = Buffer.byteLength(operation) + 1;
    const isFull = operations.length === limits.documentPatchMaxOperations;
    if (isFull || (bytes > 0 && bytes + size >= limits.documentPatchMaxBytes)) await send();
    operations.push(operation);
    bytes += size;
  }
  await send();
}

function* additionsOf(path: readonly string[], value: Json): Generator<string> {
  const add = (part: Json): string =>
    JSON.stringify({ op: "add", path: pointerText(path), value: part });
  const whole = add(value);
  const fits = Buffer.byteLength(whole) + 2 <= limits.documentPatchMaxBytes;
  if (fits || typeof value !== "object" || value === null) {
    yield whole;
    return;
  }
  yield add(Array.isArray(value) ? [] : {});
  for (const [name, member] of Object.entries(value)) yield* additionsOf([...path, name], member);
}
