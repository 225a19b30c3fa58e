/** The worker process. Start as many as you like. */
import { db, mails, onShutdown } from "./jobs.js";

mails.work({ concurrency: 4 }, ({ value }) => {
  if (!value.to.includes("@")) throw new Error(`${value.to} is not an address`);
  console.log(`Welcome, ${value.to}`);
  return `sent to ${value.to}`;
});

onShutdown(() => db.stop({ timeout: "20s" }));
