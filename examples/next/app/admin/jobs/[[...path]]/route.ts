/** The console, for the administrator only. It checks no login itself. */
import { jobs } from "../../../../lib/jobs";
import { askForLogin, isAdmin } from "../../../../lib/login";

async function serve(request: Request) {
  if (!isAdmin(request)) return askForLogin();
  const { jobsConsole } = await jobs();
  return jobsConsole(request);
}

export { serve as GET, serve as POST, serve as PUT, serve as PATCH, serve as DELETE };
