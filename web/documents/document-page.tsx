/** The live page of one document: state, history, conflicts, members and patch editor. */
import { useState } from "preact/hooks";
import { readWholeNumber } from "../../src/base/size.ts";
import { href } from "../address.ts";
import { useRole, useStatus } from "../node-context.ts";
import { Badge, Loaded, Title } from "../parts/layout.tsx";
import { Agreement } from "./agreement.tsx";
import { Clocks } from "./clocks.tsx";
import { Composer, type Draft } from "./composer.tsx";
import { Conflicts } from "./conflicts.tsx";
import { History } from "./history.tsx";
import { type LiveDocument, useLiveDocument } from "./live.ts";
import { Nodes } from "./nodes.tsx";
import { useRefreshed } from "./refreshing.ts";
import { documentUrl, loadPeers } from "./requests.ts";
import { State } from "./state.tsx";
import { useTimeMachine } from "./time-machine.tsx";

export function DocumentPage({ name, at = "" }: { name: string; at: string | undefined }) {
  const polled = useLiveDocument(name);
  const isLost = polled.error !== undefined;
  const connection = isLost ? (
    <Badge tone="bad">not connected</Badge>
  ) : (
    polled.value && <Badge tone="good">live</Badge>
  );
  return (
    <div class={isLost ? "document stale" : "document"}>
      <Title
        parents={[["Documents", href(["documents"])]]}
        badges={
          <span role="status" aria-label="Updates">
            {connection}
          </span>
        }
        actions={
          <>
            {!useStatus().mountRole && (
              <a href={name === "default" ? "test" : `d/${name}/test`}>Test page</a>
            )}
            {/* A link cannot send a token. */}
            {!useStatus().token && <a href={documentUrl(name)}>JSON</a>}
          </>
        }
      >
        {name}
      </Title>
      <Loaded polled={polled}>
        {(live) => <Cards live={live} at={readWholeNumber(at)} isLost={isLost} />}
      </Loaded>
    </div>
  );
}

function Cards(props: { live: LiveDocument; at: number | undefined; isLost: boolean }) {
  const { live, at, isLost } = props;
  const peers = useRefreshed((signal) => loadPeers(live.name, signal), {
    keys: [isLost],
    changes: [live, useStatus()],
  });
  const status = peers.value?.status;
  const time = useTimeMachine(live, at);
  const [draft, setDraft] = useState<Draft | undefined>(undefined);
  const [wanted, setWanted] = useState<{ pointer: string } | undefined>(undefined);
  const propose = useRole("write") ? setDraft : undefined;
  const showPosition = (position: number): void => {
    time.go(position);
    jumpTo("State", "[type=range]");
  };
  const reveal = (pointer: string): void => {
    setWanted({ pointer });
    jumpTo("State", "[role=tree]");
  };
  const titles = [
    "State",
    "History",
    propose && "Change",
    "Conflicts",
    "Nodes",
    status && "Clocks",
  ];
  return (
    <>
      {!isLost && <Loaded polled={peers}>{() => null}</Loaded>}
      {peers.value && <Agreement {...peers.value} isStale={isLost || "error" in peers} />}
      <nav class="jumps" aria-label="On this page">
        {titles.map(
          (title) =>
            title && (
              <button type="button" class="link" onClick={() => jumpTo(title)}>
                {title}
              </button>
            ),
        )}
      </nav>
      <div class="halves">
        <div>
          <State live={live} time={time} wanted={wanted} propose={propose} />
          <History live={live} status={status} showPosition={showPosition} propose={propose} />
        </div>
        <div>
          {propose && <Composer live={live} hash={status?.view.hash} draft={draft} />}
          <Conflicts live={live} reveal={reveal} propose={propose} />
          {peers.value && <Nodes {...peers.value} />}
          {status && <Clocks status={status} />}
        </div>
      </div>
    </>
  );
}

/** Scrolls to a card, and moves the focus to one of its controls. */
function jumpTo(title: string, control = ":enabled, [tabindex]"): void {
  const card = document.querySelector(`section[aria-label=${title}]`);
  card?.scrollIntoView();
  card?.querySelector<HTMLElement>(control)?.focus({ preventScroll: true });
}
