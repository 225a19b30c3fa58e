/** A handler's address over HTTP or HTTPS, with keep-alive connections. No redirect is followed. */
import * as http from "node:http";
import * as https from "node:https";
import { createSecureContext } from "node:tls";
import { urlToHttpOptions } from "node:url";
import { limits } from "../base/limits.ts";
import type { TlsTrust } from "../base/node-tls-network.ts";
import type { Endpoint, Post, Reply } from "../delivery/endpoint.ts";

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
  readonly #options: http.RequestOptions;
  readonly #headers: EndpointSettings["headers"];

  constructor({ url, headers, trust }: EndpointSettings) {
    const pool = { keepAlive: true, timeout: idleMs };
    const { authorities: ca, certificate: cert, key } = trust;
    this.#agent =
      url.protocol === "https:"
        ? new https.Agent({ ...pool, secureContext: createSecureContext({ ca, cert, key }) })
        : new http.Agent(pool);
    this.#options = { ...urlToHttpOptions(url), method: "POST", agent: this.#agent };
    this.#headers = { "user-agent": "truba", ...headers };
  }

  post(post: Post, signal: AbortSignal): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const headers = { ...this.#headers, ...post.headers, "content-length": post.body.length };
      const request = http.request({ ...this.#options, headers, signal }, (response) => {
        // HTTP/1.1 matches answers by order alone, so a surplus answer would go to another session.
        const echoed = response.headers["webhook-id"];
        if (echoed !== undefined && echoed !== post.headers["webhook-id"]) {
          reject(new Error("the answer has the webhook-id of another request"));
          response.destroy();
        }
        const chunks: Buffer[] = [];
        let bytes = 0;
        const finish = (): void => {
          const retryAfter = response.headers["retry-after"];
          resolve({ status: response.statusCode ?? 0, retryAfter, body: Buffer.concat(chunks) });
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
      // A name with several addresses fails with an AggregateError, which has no message.
      request.on("error", (error) =>
        reject(error instanceof AggregateError ? (error.errors[0] as Error) : error),
      );
      request.end(post.body);
    });
  }

  close(): void {
    this.#agent.destroy();
  }
}
