/**
 * Access checks: the host, the origin, and then the token.
 *
 * - Without tokens every client is an administrator, which is safe only for programs of this machine.
 *   A proxy connects from this machine too, so a request with any sign of one is refused.
 * - By DNS rebinding, a page can point its own name at this machine and so share the node's origin.
 *   So unless a node has tokens and listens beyond loopback, it accepts only configured hosts and
 *   those that nobody else can register.
 * - A page of another origin is allowed only if the configuration names that origin. Browsers send
 *   `Origin`; for embedded resources, `Sec-Fetch-Site` tells whether the origin differs.
 */
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { unlistedHostText, unlistedOriginText } from "../../protocol/matched-texts.ts";
import { type Access, type Grant, allows, isLoopback } from "../access.ts";
import { Refusal } from "./problem.ts";
import type { RouteRole } from "./route.ts";

export interface HttpAccessPolicyParts {
  readonly access: Access;
  /** Allowed foreign origins, in the form that browsers send. */
  readonly origins: readonly string[];
  /** The configured hosts: the listening host, the advertised host, and those of the origins. */
  readonly hosts: readonly string[];
  readonly listensOnLoopback: boolean;
  /** Whether clients of other machines are served even without tokens. */
  readonly insecure: boolean;
}

const bearer = /^Bearer +([\x21-\x7e]+) *$/i;

export class HttpAccessPolicy {
  readonly #parts: HttpAccessPolicyParts;
  readonly #origins: ReadonlySet<string>;

  constructor(parts: HttpAccessPolicyParts) {
    this.#parts = parts;
    this.#origins = new Set(parts.origins.map((origin) => origin.toLowerCase()));
  }

  /** Throws Refusal BADORIGIN if the request is meant for another host, or needs tokens to be safe. */
  checkHost(request: IncomingMessage): void {
    const { access, listensOnLoopback, insecure } = this.#parts;
    const sign = access.required || insecure ? undefined : signOfProxy(request);
    if (sign !== undefined)
      throw new Refusal(
        "BADORIGIN",
        `the request ${sign}, so it may come from another machine, and this node has no tokens; create one with \`truba token\`, or let anyone read and write all data with --insecure (in db.listen: the options tokens and insecure)`,
      );
    const { host } = request.headers;
    if (host === undefined || this.#isOwnHost(host)) return;
    if (!listensOnLoopback && (access.required || privateName.test(hostName(host)))) return;
    throw new Refusal("BADORIGIN", unlistedHostText(host));
  }

  /** Throws Refusal BADORIGIN if the request comes from a page of an unlisted origin. */
  checkOrigin({ headers, socket }: IncomingMessage): void {
    const { origin } = headers;
    if (origin === undefined) {
      if (!isFromOtherPage(headers)) return;
      throw new Refusal("BADORIGIN", "cross-origin pages may not embed or link to this URL");
    }
    if (this.allowsOrigin(origin)) return;
    if (this.#isOwnOrigin(origin, headers.host, "encrypted" in socket)) return;
    throw new Refusal("BADORIGIN", unlistedOriginText(origin));
  }

  /** Whether the origin is configured. */
  allowsOrigin(origin: string): boolean {
    return this.#origins.has(origin.toLowerCase());
  }

  /** The request's grant. Throws Refusal NOAUTH, WRONGPASS or NOPERM. */
  grant(headers: IncomingHttpHeaders, role: RouteRole): Grant {
    if (role === "public") return publicGrant;
    const given = this.#tokenGrant(headers);
    if (allows(given, role)) return given;
    throw new Refusal(
      "NOPERM",
      `the token ${JSON.stringify(given.name)} has the role ${given.role}; this request requires ${role}`,
      { headers: { "www-authenticate": 'Bearer error="insufficient_scope"' } },
    );
  }

  /** The grant of a node that opens a link. Throws Refusal NOAUTH, WRONGPASS or NOPERM. */
  peerGrant(headers: IncomingHttpHeaders): Grant {
    const given = this.#tokenGrant(headers);
    if (given.role === "peer" || allows(given, "admin")) return given;
    throw new Refusal(
      "NOPERM",
      `the token ${JSON.stringify(given.name)} has the role ${given.role}; links between nodes require peer`,
    );
  }

  /** The grant for the request's token, whatever its role. Does not count failures. */
  shownGrant(headers: IncomingHttpHeaders): Grant | undefined {
    const { authorization = offeredToken(headers) ?? "" } = headers;
    return this.#parts.access.grantOf(Buffer.from(bearer.exec(authorization)?.[1] ?? "", "latin1"));
  }

  #tokenGrant(headers: IncomingHttpHeaders): Grant {
    const { access } = this.#parts;
    if (access.anonymousGrant !== undefined) return access.anonymousGrant;
    const { authorization = offeredToken(headers) } = headers;
    if (authorization === undefined)
      throw new Refusal("NOAUTH", "a token is required; send Authorization: Bearer TOKEN", {
        headers: { "www-authenticate": "Bearer" },
      });
    const secret = bearer.exec(authorization)?.[1];
    const grant =
      secret === undefined ? undefined : access.authenticate(Buffer.from(secret, "latin1"));
    if (grant !== undefined) return grant;
    throw new Refusal("WRONGPASS", "unknown token", {
      headers: { "www-authenticate": 'Bearer error="invalid_token"' },
    });
  }

  #isOwnOrigin(origin: string, host: string | undefined, secure: boolean): boolean {
    if (host === undefined || !this.#isOwnHost(host)) return false;
    return origin.toLowerCase() === `${secure ? "https" : "http"}://${host.toLowerCase()}`;
  }

  /**
   * Whether the host is safe from DNS rebinding: a loopback name, IP address or configured host.
   */
  #isOwnHost(host: string): boolean {
    const name = hostName(host);
    return (
      isLoopbackName(name) ||
      isIP(name) !== 0 ||
      this.#parts.hosts.some((own) => own.toLowerCase() === name)
    );
  }
}

/** Headers that proxies, tunnels and content delivery networks add. */
const proxyHeader =
  /^(?:forwarded|via|cdn-loop)$|^x-(?:forwarded|original|envoy)-|-(?:real|client|connecting)-ip$/;

/** What suggests that the request was not sent straight to loopback, as a phrase for the error. */
function signOfProxy({ headers, httpVersion }: IncomingMessage): string | undefined {
  for (const name in headers)
    if (proxyHeader.test(name)) return `was forwarded (it has the header ${name})`;
  const { host, origin, "sec-fetch-site": site } = headers;
  if (host === undefined) return undefined;
  if (!namesLoopback(host)) return `names the host ${JSON.stringify(host)} instead of localhost`;
  // A bare `proxy_pass` of nginx replaces the host and adds no header. These two signs remain.
  if (httpVersion === "1.0") return "uses HTTP/1.0, as a proxy does";
  if (site === "same-origin" && origin !== undefined && !namesLoopback(origin.replace(/^.*\//, "")))
    return `was forwarded from ${JSON.stringify(origin)}`;
  return undefined;
}

/**
 * `0.0.0.0` and `::ffff:127.0.0.1` reach loopback too, but do not count. Browsers send them no
 * `Sec-Fetch-Site`, so the image of a foreign page would look like a local program's request.
 */
function namesLoopback(host: string): boolean {
  const name = hostName(host);
  return isLocalHost(name) && !name.startsWith("::ffff:");
}

/** Whether the browser reports that a page of another origin may have caused the request. */
export function isFromOtherPage(headers: IncomingHttpHeaders): boolean {
  const { "sec-fetch-site": site = "none", "sec-purpose": purpose } = headers;
  // `none` usually means that the user has typed the URL. Chromium also sends it with a prefetch,
  // which any page can ask for.
  return site === "none" ? purpose !== undefined : site !== "same-origin";
}

/** Whether a browser opens the URL as a page. The page that has linked to it cannot read it. */
export function isNavigation(headers: IncomingHttpHeaders): boolean {
  return headers["sec-fetch-mode"] === "navigate";
}

/** Names that the public DNS cannot have, such as those of containers and Kubernetes services. */
const privateName = /^[\w-]+$|\.(?:local|internal|svc)$/;

const publicGrant: Grant = { name: "default", role: "read" };

/**
 * A page cannot set WebSocket headers, but it can offer subprotocols. It offers `truba`, which is
 * selected, then `truba.bearer.` plus the token in base64url. A token in the URL would reach logs.
 */
function offeredToken(headers: IncomingHttpHeaders): string | undefined {
  const offered = headers["sec-websocket-protocol"]?.split(",").map((name) => name.trim()) ?? [];
  const token = offered.find((name) => name.startsWith(tokenProtocol));
  if (token === undefined) return undefined;
  return `Bearer ${Buffer.from(token.slice(tokenProtocol.length), "base64url").toString("latin1")}`;
}

const tokenProtocol = "truba.bearer.";

/** The lower-case host name without its port or IPv6 brackets. */
function hostName(host: string): string {
  const name = /^(?:\[([^\]]*)\]|([^:]*))(?::\d*)?$/.exec(host);
  return (name?.[1] ?? name?.[2] ?? host).toLowerCase();
}

function isLoopbackName(name: string): boolean {
  return name === "localhost" || name.endsWith(".localhost");
}

/** Loopback, also as `app.localhost` or in the short form `127.1`. */
export function isLocalHost(host: string): boolean {
  return isLoopback(host) || isLoopbackName(host.toLowerCase()) || /^127(\.\d+){1,3}$/.test(host);
}
