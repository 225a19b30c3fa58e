/** The entry point of the console. */
import { render } from "preact";
import { decoded, href } from "./address.ts";
import { App } from "./app.tsx";

// `/documents#NAME` is another address of `/#/documents/NAME`.
if (location.pathname === "/documents") {
  const name = decoded(location.hash.slice(1));
  history.replaceState(null, "", `/${href(name === "" ? ["documents"] : ["documents", name])}`);
}

render(<App />, document.body);
