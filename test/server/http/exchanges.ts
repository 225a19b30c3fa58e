/** HTTP requests and their expected responses, written as table rows. */
import assert from "node:assert/strict";
import { after, before } from "node:test";
import { type Answered, type Asked, HttpWorld, type HttpWorldOptions } from "./http-world.ts";

export type Headers = Readonly<Record<string, string>>;

export type Exchange = readonly [
  request: Asked,
  /** The status, followed by the error code if a problem is expected: "404 NOQUEUE". */
  status: number | string,
  /** The exact body, a pattern for a problem's detail, or a subset of the JSON members. */
  body?: string | RegExp | object | undefined,
  headers?: Readonly<Record<string, unknown>>,
];

export const jsonType = { "content-type": "application/json" };
export const patchType = { "content-type": "application/json-patch+json" };

/** Builds a request. Strings and bytes are sent unchanged; any other body is sent as JSON. */
export function http(method: string, path: string, body?: unknown, headers: Headers = {}): Asked {
  const isRaw = typeof body === "string" || body instanceof Uint8Array;
  return { method, path, headers, ...(isRaw ? { bytes: body } : { json: body }) };
}

export const get = (path: string, headers?: Headers) => http("GET", path, undefined, headers);
export const del = (path: string, headers?: Headers) => http("DELETE", path, undefined, headers);
export const post = http.bind(undefined, "POST");
export const put = http.bind(undefined, "PUT");
/** Builds a PATCH request with a JSON Patch body. */
export const patch = (path: string, operations: unknown, headers?: Headers) =>
  http("PATCH", path, operations, { ...patchType, ...headers });

/** Starts one node for the tests of the enclosing suite. */
export function suiteNode(options?: HttpWorldOptions) {
  let world: HttpWorld;
  before(async () => {
    world = await HttpWorld.start(options);
  });
  after(() => world.stop());

  const check = async (...[request, status, body, headers = {}]: Exchange): Promise<Answered> => {
    const answer = await world.ask(request);
    const text = answer.bytes.toString();
    const where = `${titleOf(request)} answered ${answer.status} ${text.slice(0, 500)}`;
    const { code, detail = "" } = (answer.json ?? {}) as { code?: string; detail?: string };
    const isProblem = answer.headers["content-type"] === "application/problem+json";
    assert.equal(isProblem ? `${answer.status} ${code}` : answer.status, status, where);
    if (typeof body === "string") assert.equal(text, body, where);
    else if (body instanceof RegExp) assert.match(detail, body, where);
    else if (body !== undefined) assert.deepEqual(partOf(answer.json, body), body, where);
    assert.deepEqual(partOf(answer.headers, headers), headers);
    return answer;
  };
  const play = async (exchanges: readonly Exchange[]): Promise<void> => {
    for (const exchange of exchanges) await check(...exchange);
  };
  return { world: () => world, check, play };
}

export function titleOf({ method, path, headers = {}, json, bytes = "" }: Asked): string {
  const body = JSON.stringify(json ?? bytes.slice(0, 80).toString());
  return [method, path.slice(0, 80), ...Object.values(headers), body.slice(0, 80)].join(" ");
}

/** Picks the members of `value` that `shape` names, at any depth. Arrays keep their length. */
function partOf(value: unknown, shape: unknown): unknown {
  if (!isObject(value) || !isObject(shape)) return value;
  if (Array.isArray(value)) return value.map((each, at) => partOf(each, shape[at]));
  return Object.fromEntries(Object.keys(shape).map((key) => [key, partOf(value[key], shape[key])]));
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}
