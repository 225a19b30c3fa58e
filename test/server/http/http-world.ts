/** An in-memory node with its HTTP port. It uses real time, which Node's servers require. */
import assert from "node:assert/strict";
import { must } from "../../../src/base/assert.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import type { Address } from "../../../src/base/network/network.ts";
import type { TlsFiles } from "../../../src/base/network/node-tls.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { kindDefaults } from "../../../src/machines/sessions/kinds.ts";
import type { Node } from "../../../src/node/node.ts";
import { type HttpBounds, HttpPort } from "../../../src/server/http/http-port.ts";
import { jsonSchemaOf } from "../../../src/server/http/json-schema.ts";
import type { ServerContext } from "../../../src/server/server-context.ts";
import { errorsOf } from "../../../src/server/http/openapi.ts";
import type { Problem } from "../../../src/server/http/problem.ts";
import type { Route } from "../../../src/server/http/route.ts";
import { keepAlive } from "../../support/node-builder.ts";
import { type GatewayChoice, TestedNode } from "../../support/tested-node.ts";
import { type ContextOptions, serverContext } from "../ports.ts";
import { Deadline } from "../../support/durations.ts";
import { assertMatches } from "./schema-check.ts";

/** Fails a request that unexpectedly starts a stream, which would otherwise never end. */
const answerMaxMs = 8_000;

type Injector = ReturnType<HttpPort["injectable"]>;

export interface HttpWorldOptions extends ContextOptions, GatewayChoice {
  readonly origins?: readonly string[];
  readonly tls?: TlsFiles;
  /** The listen address that the port assumes for injected requests. */
  readonly host?: string;
  readonly insecure?: boolean;
  readonly partitions?: number;
  /** The node's name as an author of documents. Default "test". */
  readonly name?: string;
  readonly bounds?: Partial<HttpBounds>;
}

export interface Asked {
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Sent as JSON. */
  readonly json?: unknown;
  /** Sent unchanged. */
  readonly bytes?: Uint8Array | string;
}

export interface Answered {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly bytes: Buffer;
  /** The parsed body, if it is JSON. */
  readonly json: unknown;
}

/** `await using` stops the node at the end of the block. */
export class HttpWorld implements AsyncDisposable {
  readonly node: Node;
  /** The node that holds the replicas. */
  readonly host: Node;
  readonly context: ServerContext;
  readonly port: HttpPort;
  readonly routes: readonly Route[];
  /** The fields of logged errors. */
  readonly bugs: object[] = [];
  readonly #tested: TestedNode;
  readonly #app: Injector;
  readonly #alive = keepAlive();
  #stopped = false;

  private constructor(tested: TestedNode, options: HttpWorldOptions) {
    const { node } = tested;
    this.#tested = tested;
    this.node = node;
    this.host = tested.host;
    const logger = { ...silentLogger, error: (fields: object) => this.bugs.push(fields) };
    this.context = serverContext(node, new SystemClock(), { ...options, logger });
    this.port = new HttpPort({
      context: this.context,
      access: this.context.access,
      origins: options.origins ?? [],
      insecure: options.insecure ?? false,
      tls: options.tls,
      bounds: options.bounds ?? {},
      processMetrics: false,
    });
    // The route table is expensive to build, so the server and the checks share one.
    const routes = this.port.routes();
    this.port.routes = () => routes;
    this.routes = routes;
    this.#app = this.port.injectable({ host: options.host ?? "127.0.0.1", port: 8080 });
  }

  static async start(options: HttpWorldOptions = {}): Promise<HttpWorld> {
    const { partitions = 4, name = "test", gateway } = options;
    const kinds = [{ ...kindDefaults, name: "checkout", number: 1, delayMs: 0, spreadMs: 0 }];
    const tested = await TestedNode.open({
      partitions,
      name,
      kinds,
      replicationFactor: 1,
      gateway,
    });
    return new HttpWorld(tested, options);
  }

  /** Listens on a free loopback port. */
  listen(): Promise<Address> {
    return this.port.listen({ host: "127.0.0.1", port: 0 });
  }

  /** Injects a request without a socket, and checks the response against the route table. */
  async ask({ method, path, headers = {}, json, bytes }: Asked): Promise<Answered> {
    const payload = json === undefined ? bytes : JSON.stringify(json);
    using deadline = new Deadline(answerMaxMs);
    const answer = await this.#app.inject({
      signal: deadline.signal,
      method: method as "GET",
      url: path,
      headers: {
        host: "127.0.0.1:8080",
        ...(json === undefined ? {} : { "content-type": "application/json" }),
        ...headers,
      },
      ...(payload === undefined
        ? {}
        : { payload: typeof payload === "string" ? payload : Buffer.from(payload) }),
    });
    const type = answer.headers["content-type"] ?? "";
    const answered: Answered = {
      status: answer.statusCode,
      headers: answer.headers,
      bytes: answer.rawPayload,
      json: /json/.test(type) && answer.payload !== "" ? answer.json() : undefined,
    };
    assert.deepEqual(this.bugs, []);
    this.#checkAgainstTable(method, path, answered);
    return answered;
  }

  /** Sends a request and asserts the status of the response. */
  async good(asked: Asked, status = 200): Promise<Answered> {
    const answered = await this.ask(asked);
    assert.equal(answered.status, status, describe(asked, answered));
    return answered;
  }

  /**
   * Sends a request and asserts its error code. Sets Accept so that exercise routes return JSON.
   */
  async problem(asked: Asked, code: string, status?: number): Promise<Problem> {
    const headers = { accept: "application/json, text/event-stream", ...asked.headers };
    const answered = await this.ask({ ...asked, headers });
    const problem = answered.json as Problem;
    assert.equal(problem?.code, code, describe(asked, answered));
    assert.equal(answered.headers["content-type"], "application/problem+json");
    if (status !== undefined) assert.equal(answered.status, status);
    return problem;
  }

  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    await this.#app.close();
    await this.port.close();
    await this.#tested.stop();
    this.#alive[Symbol.dispose]();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  /** Asserts that the OpenAPI document describes this response. */
  #checkAgainstTable(method: string, path: string, { status, headers, json }: Answered): void {
    const route = this.#routeOf(method === "HEAD" ? "GET" : method, path.split("?")[0] ?? "");
    if (route === undefined) return;
    const where = `${method} ${route.path} answered ${status}`;
    if (status >= 400) {
      // A HEAD response has no body, and therefore no error code.
      if (method === "HEAD") return;
      const code =
        route.exercise === true && json === undefined
          ? headers["truba-error"]
          : (json as Problem).code;
      assert.ok(
        errorsOf(route).some((each) => each === code),
        `${where} with ${String(code)}, which is not in the table`,
      );
      return;
    }
    const answer = must(route.answers[status], `${where}, which is not in the table`);
    if (answer.json === undefined || method === "HEAD") return;
    assertMatches(jsonSchemaOf(answer.json, "response"), json, where);
  }

  #routeOf(method: string, path: string): Route | undefined {
    const parts = path.split("/");
    const fits = (route: Route): boolean => {
      const pattern = route.path.split("/");
      return (
        route.method === method &&
        pattern.length === parts.length &&
        pattern.every((part, i) => part.startsWith("{") || part === parts[i])
      );
    };
    // A literal path takes precedence over a path with parameters.
    return this.routes
      .filter(fits)
      .sort((a, b) => a.path.split("{").length - b.path.split("{").length)[0];
  }
}

function describe({ method, path }: Asked, { bytes }: Answered): string {
  return `${method} ${path}: ${bytes.toString()}`;
}

/** Encodes text as base64, which is how the JSON API carries bytes. */
export function base64(text: string): string {
  return Buffer.from(text, "utf8").toString("base64");
}
