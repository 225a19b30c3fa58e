/** The demo shop's queues, workflows, sessions and records. Finished work expires in minutes. */
import { json, queue, records, session, workflow } from "../../index.ts";

export interface Order {
  readonly customer: string;
  readonly item: string;
  readonly quantity: number;
}

export const order = workflow("order", { input: json<Order>(), keep: "10m" });
export const payout = workflow("payout", { input: json<string[]>(), keep: "10m" });

const letter = json<{ to: string; subject: string }>();
export const emails = queue("emails", { schema: letter, maxDeliveries: 3, keep: "10m" });
export const reminders = queue("reminders", { schema: letter });
export const reports = queue("reports", {
  schema: json<{ title: string }>(),
  result: json<{ url: string }>(),
  keep: "10m",
  maxSize: 100,
});
/** This queue has no worker, so it shows a backlog. */
export const returns = queue("returns", { schema: json<Order>() });

export const cart = session("cart", { record: json<Order | "reminded">(), repeats: 3 });
export const stock = records({ schema: json<{ count: number }>() });
