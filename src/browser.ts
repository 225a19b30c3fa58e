/**
 * Truba for browsers: the client over HTTP. Node gets `index.ts`, which adds `open` and uses TCP;
 * all other names are the same.
 */
export { connect, type HttpConnectOptions } from "./client/http/connect-http.ts";
export type { Fetch } from "./base/network/browser-fetch.ts";
export * from "./client/public-names.ts";
