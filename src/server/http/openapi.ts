/**
 * OpenAPI 3.1 from the route table. Fastify's plugin is not used: it marks every body as required,
 * drops `contentEncoding`, and repeats each problem at each route.
 */
import { type ErrorCode, TrubaError, errorTable } from "../../base/errors.ts";
import { type JsonSchema, exampleOf, jsonSchemaOf } from "./json-schema.ts";
import { problemMediaType, problemOf } from "./problem.ts";
import { type Route, type RouteAnswer, groups } from "./route.ts";

/** Errors that any request may get. */
const anyErrors: readonly ErrorCode[] = ["ERR", "BADORIGIN", "OVERLOADED", "SLOWREQUEST"];
const inputErrors: readonly ErrorCode[] = ["BADVALUE"];
const bodyErrors: readonly ErrorCode[] = ["BADJSON", "BADCONTENTTYPE", "TOOLARGE"];
const tokenErrors: readonly ErrorCode[] = ["NOAUTH", "WRONGPASS", "NOPERM"];
const nodeErrors: readonly ErrorCode[] = ["NOTLEADER", "NOQUORUM", "SHUTTINGDOWN", "STOPPED"];
const writeErrors: readonly ErrorCode[] = ["DISKFULL", "MEMORYFULL", "UNKNOWNOUTCOME"];
const onceErrors: readonly ErrorCode[] = ["REQUESTAHEAD", "REQUESTTOOOLD", "REQUESTREUSED"];

export interface OpenApiDocument {
  readonly openapi: string;
  readonly paths: Readonly<Record<string, Readonly<Record<string, OpenApiOperation>>>>;
  readonly [name: string]: unknown;
}

export interface OpenApiOperation {
  readonly operationId: string;
  readonly tags: readonly string[];
  readonly summary: string;
  readonly description?: string;
  readonly parameters?: readonly Parameter[];
  readonly requestBody?: RequestBody;
  readonly responses: Readonly<Record<string, Response>>;
  readonly security?: readonly object[];
  readonly "x-role": string;
}

interface RequestBody {
  readonly required: boolean;
  readonly content: Content;
}

interface Parameter {
  readonly name: string;
  readonly in: "path" | "query" | "header";
  readonly required: boolean;
  readonly description: string;
  readonly schema: JsonSchema;
  readonly example?: unknown;
  readonly style?: string;
  readonly explode?: boolean;
}

type Content = Readonly<
  Record<
    string,
    { readonly schema: object; readonly examples?: object; readonly example?: unknown }
  >
>;

interface Response {
  readonly description: string;
  readonly headers?: object;
  readonly content?: Content;
}

export function openApiOf(routes: readonly Route[], version: string): OpenApiDocument {
  const paths: Record<string, Record<string, OpenApiOperation>> = {};
  for (const route of routes) {
    const operations = (paths[route.path] ??= {});
    operations[route.method.toLowerCase()] = operationOf(route);
  }
  return {
    openapi: "3.1.0",
    info: {
      title: "Truba",
      version,
      summary:
        "A durable, replicated log with records, queues and sessions on top of it, and documents that converge.",
      description:
        'In JSON, bytes are base64 (RFC 4648 §4); documents are plain JSON. Times are in milliseconds, and durations in requests may have units (`"1m30s"`). Integers beyond ±(2^53 - 1) are decimal strings. Errors are problem details (RFC 9457) with a stable `code`.',
      license: { name: "Apache-2.0", identifier: "Apache-2.0" },
    },
    servers: [{ url: "." }],
    tags: Object.entries(groups).map(([name, description]) => ({ name, description })),
    security: [{ bearer: [] }, {}],
    paths,
    components: {
      securitySchemes: {
        bearer: {
          type: "http",
          scheme: "bearer",
          description: "An access token. Required if the node has tokens configured.",
        },
      },
      schemas: { Problem: problemSchema },
    },
  };
}

function operationOf(route: Route): OpenApiOperation {
  const { body, description } = route;
  const parameters = parametersOf(route);
  return {
    operationId: route.id ?? operationId(route),
    tags: [route.group],
    summary: route.summary,
    ...(description === undefined ? {} : { description }),
    ...(parameters.length === 0 ? {} : { parameters }),
    ...(body === undefined ? {} : { requestBody: bodyOf(body) }),
    responses: { ...successResponses(route), ...problemsOf(route) },
    ...(route.role === "public" ? { security: [{}] } : {}),
    "x-role": route.role,
  };
}

/** `POST /v1/queues/{queue}/pop` → `post_queues_queue_pop`. */
function operationId({ method, path }: Route): string {
  return method.toLowerCase() + path.replaceAll(/^\/v1|[{}]/g, "").replaceAll(/\W/g, "_");
}

function parametersOf(route: Route): readonly Parameter[] {
  const found: Parameter[] = [];
  const add = (
    place: Parameter["in"],
    name: string,
    schema: JsonSchema,
    required: boolean,
  ): void => {
    const { description = name, examples: _, ...rest } = schema;
    const list = schema.type === "array" ? { style: "form", explode: false } : {};
    // Either `task` or `key` is required, which OpenAPI cannot express for parameters.
    const isNeeded = required || (name === "task" && route.query?.["key"] !== undefined);
    const example = isNeeded ? { example: exampleOf(schema) } : {};
    found.push({ name, in: place, required, description, schema: rest, ...example, ...list });
  };
  for (const [name, field] of Object.entries(route.parameters ?? {}))
    add("path", name, jsonSchemaOf(field), true);
  for (const [name, field] of Object.entries(route.query ?? {}))
    add("query", name, jsonSchemaOf(field), field.facts.optional !== true);
  for (const { name, description, example } of route.headers ?? [])
    add("header", name, { type: "string", description, examples: [example] }, false);
  if (route.once === true)
    add("header", "Idempotency-Key", { type: "string", description: idempotencyKeyText }, false);
  return found;
}

const idempotencyKeyText =
  "request id of 1 to 64 printable ASCII characters; a request that is retried with the same id takes effect only once";

function bodyOf(body: NonNullable<Route["body"]>): RequestBody {
  const { json, raw, mediaType, example, optional } = body;
  const content: Record<string, Content[string]> = {};
  if (json !== undefined) {
    const schema = jsonSchemaOf(json);
    content["application/json"] = { schema, example: exampleOf(schema) };
  }
  if (raw !== undefined)
    content[mediaType ?? (json === undefined ? "*/*" : "application/octet-stream")] = {
      schema: { description: raw },
      ...(example === undefined ? {} : { example }),
    };
  return {
    required: optional !== true && (raw === undefined || mediaType !== undefined),
    content,
  };
}

function successResponses(route: Route): Readonly<Record<string, Response>> {
  return Object.fromEntries(
    Object.entries(route.answers).map(([status, answer]) => [
      status,
      successResponse(answer, Number(status) === 201),
    ]),
  );
}

/** `isNew`: the response reports a creation, so its example does too. */
function successResponse(
  { description, json, mediaType, headers }: RouteAnswer,
  isNew: boolean,
): Response {
  const described = Object.entries(headers ?? {}).map(([name, text]) => [
    name,
    { description: text, schema: { type: "string" } },
  ]);
  const schema = json === undefined ? undefined : jsonSchemaOf(json, "response");
  const content: Content | undefined =
    schema === undefined
      ? mediaType === undefined
        ? undefined
        : { [mediaType]: { schema: {} } }
      : { "application/json": { schema, example: answerExample(schema, isNew) } };
  return {
    description,
    ...(described.length === 0 ? {} : { headers: Object.fromEntries(described) as object }),
    ...(content === undefined ? {} : { content }),
  };
}

function answerExample(schema: JsonSchema, isNew: boolean): unknown {
  const example = exampleOf(schema);
  if (typeof example !== "object" || example === null) return example;
  const facts = { created: isNew, duplicate: !isNew, status: isNew ? "created" : "updated" };
  const known = Object.entries(facts).filter(([name, fact]) => {
    const given = (example as Readonly<Record<string, unknown>>)[name];
    // Other responses use different values for `status`.
    return typeof given === typeof fact && (name !== "status" || given === "created");
  });
  return { ...example, ...Object.fromEntries(known) };
}

/** All error codes that a route may return. */
export function errorsOf(route: Route): readonly ErrorCode[] {
  const { role, body, query, once, parameters, path } = route;
  const codes = [
    ...anyErrors,
    ...(role === "public" ? [] : tokenErrors),
    ...(body === undefined && query === undefined && parameters === undefined && once !== true
      ? []
      : inputErrors),
    ...(body === undefined ? [] : body.json === undefined ? (["TOOLARGE"] as const) : bodyErrors),
    ...(path.startsWith("/v1/") ? nodeErrors : []),
    ...(role === "write" || role === "admin" ? writeErrors : []),
    ...(once === true ? onceErrors : []),
    ...(route.errors ?? []),
  ];
  return [...new Set(codes)];
}

/** Groups the error codes by HTTP status into one response each, with an example per code. */
function problemsOf(route: Route): Readonly<Record<string, Response>> {
  const byStatus = new Map<number, ErrorCode[]>();
  for (const code of errorsOf(route)) {
    const own = route.errors?.includes(code) === true ? route.problemStatus : undefined;
    const status = own ?? errorTable[code].status;
    const statuses = conditional.has(code) && route.headers !== undefined ? [412] : [status];
    // Deleting or reading a missing resource gives 404, regardless of conditions.
    if (code === "NOTFOUND" && statuses[0] === 412) statuses.push(404);
    for (const each of statuses) byStatus.getOrInsert(each, []).push(code);
  }
  const entries = [...byStatus].map(([status, codes]): [string, Response] => [
    String(status),
    {
      description: codes.join(", "),
      ...(codes.some((code) => errorTable[code].retryable) && { headers: retryHeaders }),
      content: {
        ...(route.exercise === true
          ? { "text/plain": { schema: { type: "string", description: "the error message" } } }
          : {}),
        [problemMediaType]: {
          schema: { $ref: "#/components/schemas/Problem" },
          examples: Object.fromEntries(
            codes.map((code) => [code, { value: exampleProblem(code, status) }]),
          ),
        },
      },
    },
  ]);
  return Object.fromEntries(entries);
}

const retryHeaders = {
  "Retry-After": { description: "seconds to wait, if known", schema: { type: "integer" } },
};

/** Codes that use status 412 when caused by If-Match or If-None-Match. */
const conditional: ReadonlySet<ErrorCode> = new Set(["EXISTS", "NOTFOUND", "VERSIONCONFLICT"]);

function exampleProblem(code: ErrorCode, status: number): object {
  const detail = errorTable[code].meaning;
  return {
    ...problemOf(new TrubaError(code, detail)),
    status,
    detail,
    ...extraProblemFields[code],
  };
}

/** Example values for the extra problem fields of specific codes. */
const extraProblemFields: Partial<Readonly<Record<ErrorCode, object>>> = {
  EXECABORT: { index: 0, cause: "VERSIONCONFLICT" },
  PATCHFAILED: {
    operation: 0,
    op: "test",
    path: "/0",
    reason: "test-failed",
    expected: 1,
    actual: 2,
  },
};

const problemSchema = {
  type: "object",
  description: "RFC 9457",
  required: ["type", "title", "status", "detail", "code"],
  properties: {
    type: {
      type: "string",
      format: "uri-reference",
      description: "link to the error code's documentation",
    },
    title: { type: "string", description: "what the code means" },
    status: { type: "integer" },
    detail: { type: "string", description: "error message with the cause, value and limit" },
    code: { type: "string", description: "stable error code for programs to check" },
    retryAfterMs: { type: "integer", description: "how long to wait before retrying, if known" },
    index: {
      type: "integer",
      description: "EXECABORT only: zero-based index of the failed request",
    },
    cause: { type: "string", description: "EXECABORT only: error code of the failed request" },
    operation: {
      type: "integer",
      description: "PATCHFAILED only: zero-based index of the failed operation",
    },
    op: { type: "string", description: "PATCHFAILED only: op of the failed operation" },
    path: { type: "string", description: "PATCHFAILED only: the path or from pointer that failed" },
    reason: { type: "string", description: "PATCHFAILED only: stable reason code" },
    expected: { description: "PATCHFAILED only: the value that a test expected" },
    actual: {
      description: "PATCHFAILED only: the value that a test found; absent if missing or too long",
    },
  },
} as const;
