/** The queue and its worker. Next.js evaluates this file in each bundle, and after each edit. */
import { json, open, queue } from "truba";

const mailQueue = queue("mails", { schema: json<{ to: string }>(), result: json<string>() });

async function start() {
  const db = await open("./data", { shared: true });
  const mails = db.queue(mailQueue);
  await mails.create({ alter: true });
  // The name stops the worker that runs the previous version of this code.
  mails.work({ name: "mailer" }, ({ value }) => `sent to ${value.to}`);
  return { db, mails };
}

let started: ReturnType<typeof start> | undefined;

/** Opens on first use, so that `next build`, which imports every route, runs no tasks. */
export function jobs() {
  return (started ??= start());
}
