/**
 * Addresses of document peers: `10.0.0.2:8080`, `10.0.0.3:8080/d/notes` for a plain peer of another
 * document, `wss://node-2.example:8443` over TLS.
 */
import type { PeerAddress } from "../../documents/links/message-link.ts";
import { defaultDocument, isDocumentName } from "../../documents/document-name.ts";
import { fullAddressIn } from "../address.ts";

/** Parses a peer address. Returns `undefined` if it is invalid. */
export function parsePeerAddress(text: string): PeerAddress | undefined {
  const parts = /^(?:(ws|wss|http|https):\/\/)?([^/]+)(?:\/|\/d\/([^/]+))?$/.exec(text);
  if (parts === null) return undefined;
  const [, scheme = "ws", authority = "", document = defaultDocument] = parts;
  const address = fullAddressIn(authority);
  if (address === undefined || !isDocumentName(document)) return undefined;
  return { ...address, tls: scheme === "wss" || scheme === "https", document, text };
}
