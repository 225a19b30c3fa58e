/**
 * Compares the configuration in use with a reread one: what a reload changes, what waits for a
 * restart, and what it must refuse. Pure. Its texts name settings and never show their values.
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
  /** If there is one, nothing may be applied. */
  readonly refusals: readonly string[];
}

export interface ReloadFacts {
  readonly current: LoadedConfiguration;
  /** Without problems. */
  readonly reread: LoadedConfiguration;
  /** Whether other nodes link to this one's client port. */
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
      this.#refuseOff("the configuration has no tokens any more", "authentication");
    else if (after.length > 0 && !after.some(({ role }) => role === "admin"))
      this.refusals.push("no token has the role admin, so nobody could reload again; add one");
    if (before.length === 0 && after.length > 0) this.changed.push("tokens are now required");
    for (const name of new Set([...before, ...after].map((token) => token.name))) {
      const [old, now] = [before, after].map((list) => list.find((each) => each.name === name));
      const change = tokenChange(old, now);
      if (change !== undefined) this.changed.push(`token ${name}: ${change}`);
    }
  }

  peerSecrets({ current, reread, hasPeers }: ReloadFacts): void {
    const [before, after] = [current.clusterSecrets, reread.clusterSecrets];
    const beginsTokens = current.sections.tokens.length === 0 && reread.sections.tokens.length > 0;
    if (after.length === 0 && before.length > 0)
      this.#refuseOff("peer-token-file is not set any more", "the authentication of peers");
    else if (after.length === 0 && beginsTokens && hasPeers)
      this.refusals.push("with tokens, the members of a cluster need peer-token-file; set it too");
    if (!isDeepStrictEqual(before, after)) {
      const shows = before[0] === after[0] ? "the same" : "a new";
      this.changed.push(`peer-token-file: shows ${shows} secret, accepts ${after.length}`);
    }
    if (current.peerToken !== reread.peerToken)
      this.changed.push(
        `document-peer-token-file: ${reread.peerToken === undefined ? "removed" : "new secret"}`,
      );
  }

  /** A port decides at its start whether it uses TLS, and whether it asks for certificates. */
  tls(before: TlsFiles | undefined, after: TlsFiles | undefined, wallMs: number) {
    if (before === undefined || after === undefined) {
      if (before !== undefined) this.#refuseOff("tls-cert is not set any more", "TLS");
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
      this.#refuseOff("tls-client-ca is not set any more", "the check of client certificates");
    this.changed.push("tls-client-ca: new authorities");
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
          this.#refuseOff(`the ${title} has no ${file} any more`, "its authentication");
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
      this.refusals.push(`${title} holds a certificate that expired at ${to.toISOString()}`);
    if (wallMs < from.getTime())
      this.refusals.push(`${title} holds a certificate not valid before ${from.toISOString()}`);
    this.changed.push(`${title}: new certificate, valid until ${to.toISOString()}`);
  }

  /** A file that is half written or missing looks the same as one that was emptied on purpose. */
  #refuseOff(cause: string, protection: string): void {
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

/** By the settings that name their files; `undefined`: not set. A new key has a new `cert`. */
function secretsOf({ keys, headers, trust }: ConfiguredHandler) {
  return {
    "secret-file": keys.length === 0 ? undefined : keys,
    "headers-file": Object.keys(headers).length === 0 ? undefined : headers,
    cert: trust.certificate,
    ca: trust.authorities,
  };
}
