/** Hints that name the flags of reach-flags.ts when a node is unreachable or refuses access. */

const started = "Is a node running there? Start one with: truba serve";

/** OpenSSL's messages, each with a hint. */
const tlsHints: readonly (readonly [RegExp, string])[] = [
  [
    /self.signed certificate|unable to (?:verify|get)|certificate.*(?:issuer|authority)/i,
    "Its certificate is of an authority that is not trusted here; --ca FILE names one that is",
  ],
  [
    /altnames|does not match certificate/i,
    "Its certificate is for other names; connect to one of them",
  ],
  [/certificate required|bad certificate/i, "The node wants a certificate: --cert and --key"],
  [/wrong version number|packet length|EPROTO/i, "What is there speaks no TLS; leave --tls out"],
  [/certificate has expired/i, "The node's certificate has ended, or a clock is wrong"],
];

/** For an address where nobody answered, by the system's or OpenSSL's words. */
export function silenceHint(reason: string): string {
  return tlsHints.find(([words]) => words.test(reason))?.[1] ?? started;
}

/** For a refusal with this code: a line of its own, or nothing. */
export function refusalHint(code: string): string {
  if (code === "NOAUTH") return "\nThe node wants a token: set TRUBA_TOKEN, or give --token";
  if (code === "WRONGPASS")
    return "\nThe node does not know the token that TRUBA_TOKEN or --token gives";
  return code === "NOPERM" ? "\nThe token in TRUBA_TOKEN or --token has another role" : "";
}
