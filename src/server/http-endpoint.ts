/**
 * Posts to a handler's HTTP or HTTPS URL over keep-alive connections. Does not follow redirects.
 */
import * as http from "node:http";
import * as https from "node:https";
import { createSecureContext } from "node:tls";
import { urlToHttpOptions } from "node:url";
import { limits } from "../base/limits.ts";
import type { TlsTrust } from "../base/network/network.ts";
import type { Endpoint, Post, Reply, SendAttempt } from "../delivery/endpoint.ts";

export interface EndpointSettings {
  readonly url: URL;
  /** Sent with every request; names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly trust: Omit<TlsTrust, "serverName">;
}

/**
 * A request counts as an attempt if the server closes its connection just then. So this is below the
 * shortest common limit, the two seconds of Gunicorn. Node lowers it if `Keep-Alive` asks for that.
 */
const idleMs = 1_500;

/** The agents and headers, which are replaced when secrets are reloaded. */
interface Transport {
  readonly agent: http.Agent;
  /** Opens a new connection for every request. */
  readonly freshAgent: http.Agent;
  readonly headers: EndpointSettings["headers"];
}

export class HttpEndpoint implements Endpoint {
  readonly #url: URL;
  readonly #options: http.RequestOptions;
  #transport: Transport;

  constructor(settings: EndpointSettings) {
    this.#url = settings.url;
    this.#options = { ...urlToHttpOptions(settings.url), method: "POST" };
    this.#transport = transportOf(settings);
  }

  /** Later requests use new connections. Old ones finish their requests, and close when idle. */
  replace({ headers, trust }: Omit<EndpointSettings, "url">): void {
    this.#transport = transportOf({ url: this.#url, headers, trust });
  }

  post(post: Post, signal: AbortSignal, sending: SendAttempt): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const transport = this.#transport;
      const headers = { ...transport.headers, ...post.headers, "content-length": post.body.length };
      const agent = sending.needsNewConnection ? transport.freshAgent : transport.agent;
      const request = http.request({ ...this.#options, agent, headers, signal }, (response) => {
        // HTTP/1.1 matches responses by order, so an extra one would go to the wrong session.
        const echoed = response.headers["webhook-id"];
        if (echoed !== undefined && echoed !== post.headers["webhook-id"]) {
          reject(new Error("the response has the webhook-id of another request"));
          response.destroy();
        }
        const chunks: Buffer[] = [];
        let bytes = 0;
        const finish = (): void => {
          resolve({
            status: response.statusCode ?? 0,
            retryAfter: response.headers["retry-after"],
            fatal: response.headers["truba-fatal"]?.toString(),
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
    this.#transport.agent.destroy();
    this.#transport.freshAgent.destroy();
  }
}

function transportOf({ url, headers, trust }: EndpointSettings): Transport {
  const { authorities: ca, certificate: cert, key } = trust;
  const secureContext =
    url.protocol === "https:" ? createSecureContext({ ca, cert, key }) : undefined;
  const agentOf = (options: http.AgentOptions): http.Agent =>
    secureContext === undefined
      ? new http.Agent(options)
      : new https.Agent({ ...options, secureContext });
  return {
    agent: agentOf({ keepAlive: true, timeout: idleMs }),
    freshAgent: agentOf({ keepAlive: false }),
    headers: { "user-agent": "truba", "accept-encoding": "identity", ...headers },
  };
}
