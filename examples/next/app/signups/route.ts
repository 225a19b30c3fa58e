/** POST pushes a task, and GET waits for its result. */
import { jobs } from "../../lib/jobs";

export async function POST(request: Request) {
  const { email } = await request.json();
  if (typeof email !== "string")
    return Response.json({ error: "email must be text" }, { status: 400 });
  const { mails } = await jobs();
  return Response.json(await mails.push({ to: email }), { status: 202 });
}

export async function GET(request: Request) {
  const task = Number(new URL(request.url).searchParams.get("task"));
  const { mails } = await jobs();
  return Response.json({ result: await mails.result(task, { signal: request.signal }) });
}
