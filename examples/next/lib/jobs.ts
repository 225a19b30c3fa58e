/** The queue, its worker and the console. Next.js evaluates this in each bundle, and after edits. */
import { json, open, queue } from "truba";

const mailQueue = queue("mails", { schema: json<{ to: string }>(), result: json<string>() });

async function start() {
  const db = await open("./data", { shared: true });
  const mails = db.queue(mailQueue);
  await mails.create();
  // The name stops the worker that runs the previous version of this code.
  mails.work({ name: "mailer" }, ({ value }) => `sent to ${value.to}`);
  return { db, mails, jobsConsole: db.console({ role: "write", path: "/admin/jobs" }) };
}

let started: ReturnType<typeof start> | undefined;

/** Opens on first use, so that `next build`, which imports every route, runs no tasks. */
export function jobs() {
  return (started ??= start());
}
