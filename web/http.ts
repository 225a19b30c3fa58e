/** Sends requests to the node with this tab's token, and throws error responses as exceptions. */
import type { Json } from "../src/base/json.ts";
import { saysUnlistedOrigin } from "../src/protocol/matched-texts.ts";

const tokenKey = "truba-token";

/** The body of an error response. The optional fields describe a rejected patch. */
export interface Problem {
  readonly code: string;
  readonly detail: string;
  readonly operation?: number;
  readonly op?: string;
  readonly path?: string;
  readonly reason?: string;
  readonly expected?: Json;
  readonly actual?: Json;
}

/** The node responded with an error. */
export class ResponseError extends Error {
  readonly status: number;
  readonly problem: Problem;

  constructor(status: number, problem: Problem) {
    super(`${problem.code}: ${problem.detail}`);
    this.status = status;
    this.problem = problem;
  }
}

/** No response arrived, so a write may or may not have been applied. */
export class NoResponseError extends Error {
  constructor(cause: unknown) {
    super("The node is not responding.", { cause });
  }
}

export function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return error instanceof ResponseError && codes.includes(error.problem.code);
}

export function isNotFound(error: unknown): boolean {
  return error instanceof ResponseError && error.status === 404;
}

export function needsToken(error: unknown): boolean {
  return hasCode(error, "NOAUTH", "WRONGPASS", "NOPERM");
}

export function errorText(error: unknown): string {
  if (hasCode(error, "BADORIGIN") && saysUnlistedOrigin(String(error)))
    return `The node does not accept this address. For that, it needs tokens and --http-origins ${location.origin}.`;
  return error instanceof Error ? error.message : String(error);
}

/** The token is kept in session storage, so it is discarded when the tab closes. */
export function storedToken(): string | undefined {
  return sessionStorage.getItem(tokenKey) ?? undefined;
}

export function storeToken(token: string | undefined): void {
  if (token === undefined) sessionStorage.removeItem(tokenKey);
  else sessionStorage.setItem(tokenKey, token);
}

export interface RequestOptions {
  readonly method?: string;
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal | undefined;
}

/** `fetch` refuses a URL with a login, which a relative one inherits from the page's own URL. */
export function absolute(url: string): URL {
  return new URL(url, location.origin + location.pathname);
}

/** Throws {@link ResponseError} or {@link NoResponseError}. */
export async function send(url: string, options: RequestOptions = {}): Promise<Response> {
  const token = storedToken();
  // Other characters cannot be sent in a header, so such a token cannot be valid.
  if (token !== undefined && !/^[\x21-\x7e]+$/.test(token))
    throw new ResponseError(401, { code: "WRONGPASS", detail: "tokens are ASCII without spaces" });
  const headers = {
    accept: "application/json",
    ...(token !== undefined && { authorization: `Bearer ${token}` }),
    ...options.headers,
  };
  const { signal = null } = options;
  const answer = await fetch(absolute(url), {
    ...options,
    headers,
    signal,
    redirect: "manual",
  }).catch(noAnswer);
  // The node never redirects, but the login of an application or a proxy does.
  if (answer.type === "opaqueredirect")
    throw new ResponseError(401, { code: "Signed out", detail: "reload the page to sign in." });
  if (answer.ok) return answer;
  throw new ResponseError(answer.status, problemOf(answer, await answer.text().catch(noAnswer)));
}

/** Like {@link send}, but parses the body as JSON. `Body` is not checked at runtime. */
export async function sendForJson<Body>(url: string, options?: RequestOptions): Promise<Body> {
  const answer = await send(url, options);
  return JSON.parse(await answer.text().catch(noAnswer)) as Body;
}

function noAnswer(cause: unknown): never {
  throw new NoResponseError(cause);
}

/** Parses an error response, which may come from a proxy and have another format. */
function problemOf({ status, statusText, headers }: Response, text: string): Problem {
  if (headers.get("content-type")?.startsWith("application/problem+json"))
    return JSON.parse(text) as Problem;
  return { code: `HTTP ${status}`, detail: statusText || text.slice(0, 200) };
}
