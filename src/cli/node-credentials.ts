/** Holds a server's tokens, secrets and certificates, and the objects that use them. */
import { getCACertificates } from "node:tls";
import { errorText, systemErrorCode } from "../base/errors.ts";
import type { Address, Connection, Network, TlsTrust } from "../base/network/network.ts";
import { NodeNetwork } from "../base/network/node-network.ts";
import {
  NodeTlsNetwork,
  TlsContextCache,
  untrustedCode,
} from "../base/network/node-tls-network.ts";
import { NodeTls, type TlsFiles } from "../base/network/node-tls.ts";
import { Access, type TokenSettings, hashOf } from "../server/access.ts";
import { type DialerParts, WebSocketDialer } from "../server/websocket/web-socket-dialer.ts";
import type { LoadedConfiguration } from "./config/configuration.ts";
import type { DocumentDialers } from "../node/document-links.ts";

export class NodeCredentials {
  /** Authenticates clients on both ports. */
  readonly access: Access;
  /** TLS for the client port; `undefined` if TLS is disabled. */
  readonly encryption: NodeTls | undefined;
  /** Dials the other members. */
  readonly network: Network;
  readonly dialers: DocumentDialers & Record<"peers" | "members", WebSocketDialer>;
  readonly #peerAccess: Access;
  #loaded: LoadedConfiguration;

  constructor(loaded: LoadedConfiguration) {
    const { tls } = loaded;
    const { peers, members } = dialerParts(loaded);
    this.#loaded = loaded;
    this.access = new Access(clientTokens(loaded));
    this.#peerAccess = new Access(allTokens(loaded));
    this.encryption = tls && new NodeTls(tls);
    const contexts = new TlsContextCache();
    this.network =
      tls === undefined ? new NodeNetwork() : new MemberNetwork(members.trust, contexts);
    this.dialers = {
      peers: new WebSocketDialer(peers, contexts),
      members: new WebSocketDialer(members, contexts),
      usesTls: tls !== undefined,
    };
  }

  /** The configuration in use. */
  get loaded(): LoadedConfiguration {
    return this.#loaded;
  }

  /** Whether a node that presents this secret may connect as a peer. */
  admitsPeer(secret: string): boolean {
    const access = this.#peerAccess;
    return !access.required || access.authenticate(Buffer.from(secret))?.role === "peer";
  }

  /** Replaces the credentials for new connections. `loaded` must not turn TLS on or off. */
  replace(loaded: LoadedConfiguration): void {
    const { peers, members } = dialerParts(loaded);
    if (loaded.tls !== undefined) this.encryption?.replace(loaded.tls);
    if (this.network instanceof NodeTlsNetwork) this.network.trust = members.trust ?? {};
    this.dialers.peers.replace(peers);
    this.dialers.members.replace(members);
    this.access.replace(clientTokens(loaded));
    this.#peerAccess.replace(allTokens(loaded));
    this.#loaded = loaded;
  }
}

/** Names the remedy for an untrusted member, which a node would otherwise redial without end. */
class MemberNetwork extends NodeTlsNetwork {
  override connect(address: Address, signal?: AbortSignal): Promise<Connection> {
    return super.connect(address, signal).catch((cause: unknown) => {
      if (!untrustedCode.test(systemErrorCode(cause) ?? "")) throw cause;
      const remedy =
        "add that node's CA certificate, or its self-signed one, to this node's tls-client-ca or NODE_EXTRA_CA_CERTS";
      // Node appends advice of its own, about the system's authorities.
      throw new Error(`${errorText(cause).split(";")[0]}; ${remedy}`, { cause });
    });
  }
}

/** A cluster secret alone does not make tokens mandatory for clients. */
function clientTokens(loaded: LoadedConfiguration): readonly TokenSettings[] {
  return loaded.sections.tokens.length === 0 ? [] : allTokens(loaded);
}

function allTokens({ sections, clusterSecrets }: LoadedConfiguration): readonly TokenSettings[] {
  const ofPeers = clusterSecrets.map((secret): TokenSettings => {
    return { name: "cluster", role: "peer", sha256: hashOf(Buffer.from(secret)).toString("hex") };
  });
  return [...ofPeers, ...sections.tokens];
}

/** The cluster secret is presented only to members, never to other document peers. */
function dialerParts({
  peerToken: token,
  clusterSecrets: [clusterSecret],
  tls,
}: LoadedConfiguration): Record<"peers" | "members", DialerParts> {
  const trust = tls && peerTrust(tls);
  return { peers: { token, trust }, members: { token: clusterSecret ?? token, trust } };
}

/** The node presents its own certificate to peers, and also trusts its client CAs for them. */
function peerTrust({ certificate, key, clientAuthorities }: TlsFiles): TlsTrust {
  // An explicit list replaces the default authorities, so it must include them.
  const authorities = clientAuthorities && [...getCACertificates(), clientAuthorities].join("\n");
  return { authorities, certificate, key };
}
