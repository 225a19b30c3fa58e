/** The console's frame: header, sign-in, connection state, and the current view. */
import type { ComponentChildren } from "preact";
import { useErrorBoundary, useLayoutEffect, useReducer, useRef, useState } from "preact/hooks";
import type { NodeStatus } from "../src/protocol/node-status.ts";
import { type Address, addressOf, href } from "./address.ts";
import { NoResponseError, errorText, needsToken, sendForJson, storeToken } from "./http.ts";
import { type KnownNode, NodeContext } from "./node-context.ts";
import { Actions } from "./parts/action.tsx";
import { Badge, Notice, Title } from "./parts/layout.tsx";
import { LoadsContext, type Polled, reloadAll, usePolled } from "./polling.ts";
import { sections } from "./sections.ts";
import { timeText } from "./text.ts";
import { SignIn } from "./views/sign-in.tsx";

export function App() {
  const address = useAddress();
  const [signIns, countSignIn] = useReducer<number, void>((count) => count + 1, 0);
  const [loads, countLoads] = useReducer((count: number, change: number) => count + change, 0);
  const polled = usePolled(loadStatus, [signIns]);
  const isLocked = needsToken(polled.error);
  const node = isLocked ? undefined : polled.value;
  const main = useRef<HTMLElement>(null);
  const page = href(address.path);
  const shown = useRef(page);
  useLayoutEffect(() => {
    // Move keyboard and screen reader focus to the new content, as a page load would.
    if (shown.current !== page) main.current?.focus({ preventScroll: true });
    shown.current = page;
    scrollTo(0, 0);
  }, [page]);
  const signIn = (token: string | undefined): void => {
    storeToken(token);
    countSignIn();
  };
  const isBusy = loads > 0 || (polled.value ?? polled.error) === undefined;
  return (
    <>
      <header class="top">
        <button type="button" class="skip" onClick={() => main.current?.focus()}>
          Skip to the content
        </button>
        <a class="brand" href={href([])}>
          <img src="icon.svg" alt="" width="22" height="22" />
          {node?.status.cluster ?? "Truba"}
        </a>
        {node && <Navigation address={address} />}
        <div class="connection">
          {node && <span class="quiet">{node.status.node}</span>}
          <Condition polled={polled} />
          {node?.status.token && (
            <button type="button" onClick={() => signIn(undefined)}>
              Sign out {node.status.token.name} ({node.status.token.role})
            </button>
          )}
        </div>
      </header>
      <main ref={main} tabIndex={-1} aria-busy={isBusy}>
        {isLocked ? (
          <SignIn error={polled.error} signIn={signIn} />
        ) : (
          <ConnectionNotice polled={polled} />
        )}
        {node && (
          <NodeContext.Provider value={node}>
            <LoadsContext.Provider value={countLoads}>
              <Actions page={page}>
                <View key={page} address={address} />
              </Actions>
            </LoadsContext.Provider>
          </NodeContext.Provider>
        )}
      </main>
      <footer>
        <span class="quiet">Truba {node?.status.version}</span>
        <a href="api">HTTP interface</a>
        <a href="openapi.json">OpenAPI</a>
        {node && !node.status.token && <a href="metrics">Metrics</a>}
      </footer>
    </>
  );
}

async function loadStatus(signal: AbortSignal): Promise<KnownNode> {
  const status = await sendForJson<NodeStatus>("v1/status?queues=false", { signal });
  return { status, clockOffsetMs: status.timeMs - Date.now() };
}

function useAddress(): Address {
  const [fragment, setFragment] = useState(location.hash);
  useLayoutEffect(() => {
    const follow = (): void => setFragment(location.hash);
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
  return addressOf(fragment);
}

function Navigation({ address }: { address: Address }) {
  return (
    <nav aria-label="Sections">
      {sections.map(({ name, title }) => (
        <a href={href([name])} aria-current={name === (address.path[0] ?? "") ? "page" : undefined}>
          {title}
        </a>
      ))}
    </nav>
  );
}

function Condition({ polled: { value, error } }: { polled: Polled<KnownNode> }) {
  const badge = (): ComponentChildren => {
    if (needsToken(error)) return <Badge>signed out</Badge>;
    if (error !== undefined) return <Badge tone="bad">disconnected</Badge>;
    if (value === undefined) return <Badge>connecting</Badge>;
    const { ready, condition } = value.status;
    if (ready) return <Badge tone="good">serving</Badge>;
    const words = {
      serving: "not ready",
      diskfull: "disk full",
      draining: "stopping",
      stopped: "stopped",
    };
    return <Badge tone="bad">{words[condition]}</Badge>;
  };
  return <span role="status">{badge()}</span>;
}

function ConnectionNotice({ polled: { value, error } }: { polled: Polled<KnownNode> }) {
  if (error === undefined) return value ? null : <p class="quiet">Connecting to the node…</p>;
  const nodes = value === undefined || value.status.mountRole ? [] : value.status.nodes;
  const others = nodes.filter(({ self, up, http }) => !self && up && http);
  return (
    <Notice>
      {errorText(error)} {error instanceof NoResponseError && "Check that it is running. "}
      {value && `This page shows its state at ${timeText(value.status.timeMs).slice(0, -4)}. `}
      The console keeps trying.{" "}
      <button type="button" onClick={reloadAll}>
        Try now
      </button>
      {others.map(({ name, http }) => (
        <a class="other-node" href={`${location.protocol}//${http}/${location.hash}`}>
          Open on {name}
        </a>
      ))}
    </Notice>
  );
}

function View({ address }: { address: Address }) {
  const [error] = useErrorBoundary();
  const section = sections.find(({ name }) => name === (address.path[0] ?? ""));
  if (error !== undefined)
    return <Notice>This view failed: {errorText(error)}. Reload the page to try again.</Notice>;
  if (section !== undefined)
    return <section.View path={address.path.slice(1)} query={address.query} />;
  return (
    <>
      <Title>Page not found</Title>
      <p>
        The console has no such page. Go to the <a href={href([])}>overview</a>.
      </p>
    </>
  );
}
