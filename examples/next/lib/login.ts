/** Basic authentication, in place of your application's login. Without a password it admits nobody. */
import { createHash, timingSafeEqual } from "node:crypto";

const hashOf = (text: string) => createHash("sha256").update(text).digest();

export function isAdmin(request: Request): boolean {
  const password = process.env.ADMIN_PASSWORD;
  if (!password) return false;
  const expected = `Basic ${Buffer.from(`admin:${password}`).toString("base64")}`;
  return timingSafeEqual(hashOf(request.headers.get("authorization") ?? ""), hashOf(expected));
}

export function askForLogin(): Response {
  if (!process.env.ADMIN_PASSWORD)
    return new Response("Start the server with ADMIN_PASSWORD set, and sign in as admin.", {
      status: 403,
    });
  const headers = { "www-authenticate": 'Basic realm="admin", charset="UTF-8"' };
  return new Response("Sign in as admin.", { status: 401, headers });
}
