/** The web platform's `fetch`, available in browsers and in Node. Tests substitute their own. */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

/** The global `fetch`. */
export const browserFetch: Fetch = (url, init) => fetch(url, init);
