/** The web process: pushes a task for each signup, and shows the console to the administrator. */
import { randomUUID } from "node:crypto";
import express from "express";
import basicAuth from "express-basic-auth";
import { db, mails, onShutdown } from "./jobs.js";

const { PORT = 3000, ADMIN_PASSWORD } = process.env;
const password = ADMIN_PASSWORD || randomUUID();
const requireLogin = basicAuth({ users: { admin: password }, challenge: true });

const app = express();
app.use(express.json());
app.use("/admin/jobs", requireLogin, db.console({ role: "write" }));

app.post("/signups", (request, response) => {
  const to = request.body?.email;
  if (typeof to !== "string") return response.status(400).json({ error: "email must be text" });
  return mails.push({ to }).then((pushed) => response.status(202).json(pushed));
});

app.get("/signups", (request, response) =>
  mails.result(Number(request.query.task)).then((result) => response.json({ result })),
);

const server = app.listen(PORT, "127.0.0.1", (error) => {
  if (error) throw error;
  console.log(`The console is at http://127.0.0.1:${PORT}/admin/jobs/`);
  if (!ADMIN_PASSWORD) console.log(`Sign in as admin, with the password ${password}`);
});

onShutdown(() => {
  // Waiting requests and the console's event streams do not end by themselves.
  setTimeout(() => server.closeAllConnections(), 3_000);
  return new Promise((resolve) => server.close(resolve));
});
