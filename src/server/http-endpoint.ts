/** A handler's address over HTTP or HTTPS, with keep-alive connections. No redirect is followed. */
import * as http from "node:http";
import * as https from "node:https";
import { createSecureContext } from "node:tls";
import { urlToHttpOptions } from "node:url";
import { limits } from "../base/limits.ts";
import type { TlsTrust } from "../base/node-tls-network.ts";
import type { Endpoint, Post, Reply, Sending } from "../delivery/endpoint.ts";

export interface EndpointSettings {
  readonly url: URL;
  /** Sent with every request; names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly trust: Omit<TlsTrust, "serverName">;
}

/** Below the five seconds after which many servers close an idle connection. */
const idleMs = 4_000;

export class HttpEndpoint implements Endpoint {
  readonly #agent: http.Agent;
  /** Keeps no connections, so each of its requests has a new one. */
  readonly #freshAgent: http.Agent;
  readonly #options: http.RequestOptions;
  readonly #headers: EndpointSettings["headers"];

  constructor({ url, headers, trust }: EndpointSettings) {
    const pool = { keepAlive: true, timeout: idleMs };
    const { authorities: ca, certificate: cert, key } = trust;
    const secureContext =
      url.protocol === "https:" ? createSecureContext({ ca, cert, key }) : undefined;
    const agentOf = (options: http.AgentOptions): http.Agent =>
      secureContext === undefined
        ? new http.Agent(options)
        : new https.Agent({ ...options, secureContext });
    this.#agent = agentOf(pool);
    this.#freshAgent = agentOf({ keepAlive: false });
    this.#options = { ...urlToHttpOptions(url), method: "POST" };
    this.#headers = { "user-agent": "truba", "accept-encoding": "identity", ...headers };
  }

  post(post: Post, signal: AbortSignal, sending: Sending): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const headers = { ...this.#headers, ...post.headers, "content-length": post.body.length };
      const agent = sending.needsNewConnection ? this.#freshAgent : this.#agent;
      const request = http.request({ ...this.#options, agent, headers, signal }, (response) => {
        // HTTP/1.1 matches answers by order alone, so a surplus answer would go to another session.
        const echoed = response.headers["webhook-id"];
        if (echoed !== undefined && echoed !== post.headers["webhook-id"]) {
          reject(new Error("the answer has the webhook-id of another request"));
          response.destroy();
        }
        const chunks: Buffer[] = [];
        let bytes = 0;
        const finish = (): void => {
          resolve({
            status: response.statusCode ?? 0,
            retryAfter: response.headers["retry-after"],
            location: response.headers.location,
            contentEncoding: response.headers["content-encoding"],
            body: Buffer.concat(chunks),
          });
        };
        response.on("error", reject).on("end", finish);
        response.on("data", (chunk: Buffer) => {
          chunks.push(chunk);
          bytes += chunk.length;
          if (bytes <= limits.handlerAnswerMaxBytes) return;
          finish();
          response.destroy();
        });
      });
      sending.isConnecting = !request.reusedSocket;
      if (sending.isConnecting) {
        const ready = this.#options.protocol === "https:" ? "secureConnect" : "connect";
        request.once("socket", (socket) =>
          socket.once(ready, () => (sending.isConnecting = false)),
        );
      }
      // A name with several addresses fails with an AggregateError, which has no message.
      request.on("error", (error) =>
        reject(error instanceof AggregateError ? (error.errors[0] as Error) : error),
      );
      request.end(post.body);
    });
  }

  close(): void {
    this.#agent.destroy();
    this.#freshAgent.destroy();
  }
}
