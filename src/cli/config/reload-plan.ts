/**
 * Compares the active configuration with a reread one, to find what a reload changes, what needs a
 * restart, and what must be rejected. It has no side effects. Its messages name settings but never
 * show their values.
 */
import { X509Certificate } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { TlsFiles } from "../../base/network/node-tls.ts";
import type { TokenSettings } from "../../server/access.ts";
import type { LoadedConfiguration } from "./configuration.ts";
import type { ConfiguredHandler } from "./handler-settings.ts";
import { type OptionName, keyOf, optionNames } from "./options.ts";

export interface ReloadPlan {
  /** The configuration in use afterwards. Settings that need a restart keep their old values. */
  readonly next: LoadedConfiguration;
  readonly changed: readonly string[];
  readonly needsRestart: readonly string[];
  /** Reasons to reject the reload. If there are any, nothing may be applied. */
  readonly refusals: readonly string[];
}

export interface ReloadFacts {
  readonly current: LoadedConfiguration;
  /** The reread configuration, which must have no problems. */
  readonly reread: LoadedConfiguration;
  /** Whether other nodes connect to this node's client port. */
  readonly hasPeers: boolean;
  readonly wallMs: number;
}

/** The content of these files is compared, so their paths may change freely. */
const fileOptions: ReadonlySet<OptionName> = new Set([
  "tlsCert",
  "tlsKey",
  "tlsClientCa",
  "peerTokenFile",
  "documentPeerTokenFile",
] as const);

export function planReload(facts: ReloadFacts): ReloadPlan {
  const { current, reread } = facts;
  const plan = new Comparison();
  plan.tokens(facts);
  plan.peerSecrets(facts);
  const tls = plan.tls(current.tls, reread.tls, facts.wallMs);
  const handlers = plan.handlers(current.sections.handlers, reread.sections.handlers);
  plan.options(facts);
  const { peerToken, clusterSecrets } = reread;
  const sections = { ...current.sections, tokens: reread.sections.tokens, handlers };
  const { changed, needsRestart, refusals } = plan;
  const next = { ...current, sections, tls, peerToken, clusterSecrets };
  return { next, changed, needsRestart, refusals };
}

class Comparison {
  readonly changed: string[] = [];
  readonly needsRestart: string[] = [];
  readonly refusals: string[] = [];

  tokens({ current, reread }: ReloadFacts): void {
    const [before, after] = [current.sections.tokens, reread.sections.tokens];
    if (after.length === 0 && before.length > 0)
      this.#rejectDisabling("the new configuration has no tokens", "authentication");
    else if (after.length > 0 && !after.some(({ role }) => role === "admin"))
      this.refusals.push("no token has the admin role, which further reloads require; add one");
    if (before.length === 0 && after.length > 0) this.changed.push("tokens are now required");
    for (const name of new Set([...before, ...after].map((token) => token.name))) {
      const [old, now] = [before, after].map((list) => list.find((each) => each.name === name));
      const change = tokenChange(old, now);
      if (change !== undefined) this.changed.push(`token ${name}: ${change}`);
    }
  }

  peerSecrets({ current, reread, hasPeers }: ReloadFacts): void {
    const [before, after] = [current.clusterSecrets, reread.clusterSecrets];
    const enablesTokens = current.sections.tokens.length === 0 && reread.sections.tokens.length > 0;
    if (after.length === 0 && before.length > 0)
      this.#rejectDisabling("peer-token-file was removed", "peer authentication");
    else if (after.length === 0 && enablesTokens && hasPeers)
      this.refusals.push("enabling tokens in a cluster requires peer-token-file; set it too");
    if (!isDeepStrictEqual(before, after)) {
      const shows = before[0] === after[0] ? "the same" : "a new";
      this.changed.push(`peer-token-file: presents ${shows} secret, accepts ${after.length}`);
    }
    if (current.peerToken !== reread.peerToken)
      this.changed.push(
        `document-peer-token-file: ${reread.peerToken === undefined ? "removed" : "new secret"}`,
      );
  }

  /** Whether a port uses TLS, and whether it requires client certificates, is fixed at startup. */
  tls(before: TlsFiles | undefined, after: TlsFiles | undefined, wallMs: number) {
    if (before === undefined || after === undefined) {
      if (before !== undefined) this.#rejectDisabling("tls-cert was removed", "TLS");
      if (after !== undefined) this.needsRestart.push("tls-cert, to turn TLS on");
      return before;
    }
    if (before.certificate !== after.certificate)
      this.#newCertificate("tls-cert", after.certificate, wallMs);
    if (before.clientAuthorities === after.clientAuthorities) return after;
    if (before.clientAuthorities === undefined) {
      this.needsRestart.push("tls-client-ca, to require client certificates");
      return { ...after, clientAuthorities: undefined };
    }
    if (after.clientAuthorities === undefined)
      this.#rejectDisabling("tls-client-ca was removed", "client certificate verification");
    this.changed.push("tls-client-ca: new CA certificates");
    return after;
  }

  handlers(before: readonly ConfiguredHandler[], after: readonly ConfiguredHandler[]) {
    const titles = new Set(before.map(titleOf));
    for (const title of after.map(titleOf)) if (!titles.has(title)) this.needsRestart.push(title);
    return before.map((old) => {
      const title = titleOf(old);
      const now = after.find((each) => titleOf(each) === title);
      if (now === undefined || !isDeepStrictEqual(fixedPartOf(old), fixedPartOf(now)))
        this.needsRestart.push(title);
      // The secrets for a new address must not be sent to the old one.
      if (now?.url.href !== old.url.href) return old;
      const [had, has] = [secretsOf(old), secretsOf(now)];
      for (const file of ["secret-file", "headers-file", "cert", "ca"] as const) {
        if (isDeepStrictEqual(had[file], has[file])) continue;
        if (has[file] === undefined && file !== "ca")
          this.#rejectDisabling(`${file} was removed from the ${title}`, "its authentication");
        this.changed.push(`${title}: ${file}`);
      }
      return { ...old, keys: now.keys, headers: now.headers, trust: now.trust };
    });
  }

  options({ current, reread }: ReloadFacts): void {
    for (const name of optionNames) {
      if (fileOptions.has(name)) continue;
      if (!isDeepStrictEqual(current.values?.[name], reread.values?.[name]))
        this.needsRestart.push(keyOf(name));
    }
    if (!isDeepStrictEqual(current.sections.sessions, reread.sections.sessions))
      this.needsRestart.push("sessions");
  }

  #newCertificate(title: string, pem: string, wallMs: number): void {
    const { validFrom, validTo } = new X509Certificate(pem);
    const [from, to] = [new Date(validFrom), new Date(validTo)];
    if (wallMs > to.getTime())
      this.refusals.push(`${title} contains a certificate that expired at ${to.toISOString()}`);
    if (wallMs < from.getTime())
      this.refusals.push(
        `${title} contains a certificate that is not valid before ${from.toISOString()}`,
      );
    this.changed.push(`${title}: new certificate, valid until ${to.toISOString()}`);
  }

  /** Rejects disabling a protection, as a half-written file looks like one emptied on purpose. */
  #rejectDisabling(cause: string, protection: string): void {
    this.refusals.push(`${cause}, and only a restart can turn ${protection} off`);
  }
}

function tokenChange(old: TokenSettings | undefined, now: TokenSettings | undefined) {
  if (now === undefined) return "removed";
  if (old === undefined) return `added with the role ${now.role}`;
  const changes = [
    ...(old.sha256 === now.sha256 ? [] : ["new secret"]),
    ...(old.role === now.role ? [] : [`role ${now.role} instead of ${old.role}`]),
  ];
  return changes.length === 0 ? undefined : changes.join(", ");
}

function titleOf({ source, name }: ConfiguredHandler): string {
  return `handler of ${source} ${JSON.stringify(name)}`;
}

function fixedPartOf({ url, timeoutMs, concurrency, delayMs }: ConfiguredHandler): object {
  return { url: url.href, timeoutMs, concurrency, delayMs };
}

/** A handler's secrets by setting name; `undefined` if unset. A new key implies a new `cert`. */
function secretsOf({ keys, headers, trust }: ConfiguredHandler) {
  return {
    "secret-file": keys.length === 0 ? undefined : keys,
    "headers-file": Object.keys(headers).length === 0 ? undefined : headers,
    cert: trust.certificate,
    ca: trust.authorities,
  };
}
