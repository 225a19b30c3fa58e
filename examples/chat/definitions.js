/** What the server and the workers have in common. */
import { json, queue, workflow } from "truba";

/**
 * Its events are `{ role, text }`. A request for approval, and its decision, also have `approval`.
 */
export const chat = workflow("chat");

/**
 * Each message passes this queue, so the limit holds for all conversations and workers together.
 */
export const modelCalls = queue("model-calls", {
  schema: json(),
  result: json(),
  rate: { max: 2, per: "1s" },
  maxDeliveries: 5,
});
