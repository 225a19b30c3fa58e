/** A form whose server action pushes a task. The page then shows the task's result. */
import { redirect } from "next/navigation";
import { jobs } from "../lib/jobs";

async function signUp(form: FormData) {
  "use server";
  const { mails } = await jobs();
  const { task } = await mails.push({ to: form.get("email") as string });
  redirect(`/?task=${task}`);
}

export default async function Page({ searchParams }: { searchParams: Promise<{ task?: string }> }) {
  const { task } = await searchParams;
  const { mails } = await jobs();
  return (
    <form action={signUp}>
      <label>
        Email <input name="email" type="email" required />
      </label>
      <button>Sign up</button>
      {task && <p>{await mails.result(Number(task))}</p>}
    </form>
  );
}
