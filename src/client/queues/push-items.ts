/** Checks and encodes the items of a `pushEach`. */
import { TrubaError } from "../../base/errors.ts";
import { shown } from "../../base/shown-value.ts";
import { checkPush } from "../../protocol/push-rules.ts";
import type { RequestOf } from "../../protocol/verbs/requests.ts";
import { counterparts, itemCounterparts } from "../counterparts.ts";
import type { QueueDefinition } from "../definitions.ts";
import { givenRequest } from "../given-request.ts";
import { type NamesOf, optionsOf } from "../options.ts";
import { pooledBytes, whenReady } from "../values.ts";
import { failAt } from "./push-each-error.ts";
import { pushRequest, taskNames, type TaskOptions } from "./queue-options.ts";

/** One task of `pushEach`: its value, and any options of a task. */
export interface PushItem<In> extends TaskOptions {
  /** The value to push. */
  readonly value: In;
}

export type PushRequest = RequestOf<"queue.push">;
type Target<In> = Pick<QueueDefinition<In, unknown>, "name" | "values">;

const itemNames: NamesOf<PushItem<unknown>> = {
  value: "nullable",
  ...taskNames,
  [counterparts]: itemCounterparts,
};

/** A request is a promise if its schema is asynchronous. Throws, or rejects with, PushEachError. */
export function itemRequests<In>(
  target: Target<In>,
  items: readonly PushItem<In>[],
): (PushRequest | Promise<PushRequest>)[] {
  if (!Array.isArray(items))
    throw new TrubaError("BADVALUE", `pushEach got ${shown(items)}; it accepts an array of items`);
  return Array.from(items, (item: PushItem<In>, index) => {
    try {
      const request = requestOf(target, item);
      if (!(request instanceof Promise)) return request;
      const indexed = request.catch((error: unknown) => failAt(index, error));
      // Nobody awaits it if a later item throws.
      indexed.catch(() => {});
      return indexed;
    } catch (error) {
      return failAt(index, error);
    }
  });
}

function requestOf<In>(
  { name, values }: Target<In>,
  item: PushItem<In>,
): PushRequest | Promise<PushRequest> {
  if (typeof item !== "object" || item === null)
    throw new TrubaError("BADVALUE", `it is ${shown(item)}; it must be an object with a value`);
  const hasValue = Reflect.has(item, "value");
  const given = optionsOf(
    item,
    itemNames,
    "an item",
    "BADVALUE",
    hasValue ? "" : "; put the task's data into value",
  );
  if (!hasValue) throw new TrubaError("BADVALUE", "value is missing");
  const withPayload = (payload: Uint8Array): PushRequest => {
    const request = givenRequest("queue.push", pushRequest(name, payload, given));
    checkPush(request);
    return request;
  };
  return whenReady(values.encode(item.value, pooledBytes), withPayload);
}
