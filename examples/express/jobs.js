/** What the web process and the worker have in common. Either may start first. */
import { json, open, queue } from "truba";

export const db = await open("./data", { shared: true });
export const mails = db.queue(queue("mails", { schema: json(), result: json(), maxDeliveries: 3 }));
await mails.create({ alter: true });
