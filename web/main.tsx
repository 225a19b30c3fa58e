/** The entry point of the console. */
import { href } from "./address.ts";
import { App } from "./app.tsx";
import { renderPage } from "./render-page.ts";

// `/documents?name=NAME` is an alias of `/#/documents/NAME`.
if (location.pathname.endsWith("/documents")) {
  const name = new URLSearchParams(location.search).get("name") || "default";
  history.replaceState(null, "", `./${href(["documents", name])}`);
}

renderPage(<App />);
