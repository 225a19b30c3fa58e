/** One session: what it waits for, and its steps. Steps have no timestamps. */
import { sizeText } from "../../src/base/size.ts";
import { href } from "../address.ts";
import { Action } from "../parts/action.tsx";
import { textField } from "../parts/fields.ts";
import { Card, Empty, Facts, Loaded, Missing, Notice, Title } from "../parts/layout.tsx";
import { StackTrace } from "../parts/stack-trace.tsx";
import { BytesBlock, State, Time } from "../parts/value.tsx";
import { usePolled } from "../polling.ts";
import { counted } from "../text.ts";
import { base64Of } from "../values.ts";
import { type Answer, call } from "../verbs.ts";

type SessionDetails = Answer<"session.get">;

const dueTitles = { active: "Counts as hung", stored: "Due", dead: "Due" };
const waitTexts = { active: "its owner", stored: "its time, or a signal", dead: "a retry" };

export function Session({ session }: { session: string }) {
  const polled = usePolled((signal) => call("session.get", { session }, signal), [session]);
  const { value } = polled;
  const ofKind = value ? [[value.kind, href(["sessions"], { kind: value.kind })] as const] : [];
  return (
    <>
      <Title
        parents={[["Sessions", href(["sessions"])], ...ofKind]}
        badges={value && <State state={value.state} />}
        actions={value && <SessionActions details={value} />}
      >
        {session}
      </Title>
      <Loaded
        polled={polled}
        missing={<Missing>There is no such session. A session is deleted when it is done.</Missing>}
      >
        {(details) => <Details details={details} />}
      </Loaded>
    </>
  );
}

function Details({ details }: { details: SessionDetails }) {
  const { state, lastError, records, signals = [], dueAtMs } = details;
  return (
    <>
      {lastError !== undefined && <Notice mild={state !== "dead"}>Last error: {lastError}</Notice>}
      {details.lastStack !== undefined && (
        <Card>
          <StackTrace stack={details.lastStack} isOpen />
        </Card>
      )}
      <Card>
        <Facts
          facts={[
            ["Waits for", waitTexts[state]],
            [dueTitles[state], dueAtMs === 0 ? undefined : <Time ms={dueAtMs} exact />],
            ["Opened", <Time ms={details.createdAtMs} exact />],
            ["Deliveries", details.repeats],
            ["Size", sizeText(details.bytes)],
            ["Waiting signals", signals.length || undefined],
          ]}
        />
      </Card>
      <Card title="Steps" note="oldest first">
        {records.length === 0 && <Empty>Steps appear here as the session's owner adds them.</Empty>}
        <ol class="steps">
          {records.map((record, at) => (
            <li>
              <BytesBlock label={`Step ${at + 1}`} base64={record} />
            </li>
          ))}
        </ol>
      </Card>
    </>
  );
}

function SessionActions({
  details: { session, kind, state, recordsCount },
}: {
  details: SessionDetails;
}) {
  const fields = {
    text: textField("Step to add", {
      multiline: true,
      hint: "Text or JSON. Leave empty to only wake the session.",
    }),
  };
  return (
    <>
      {state === "dead" ? (
        <Action
          run={async () => {
            await call("session.revive", { session });
            return "The session is due again.";
          }}
        >
          Retry
        </Action>
      ) : (
        <Action
          ask={{ title: "Send a signal", fields, submit: "Send" }}
          run={async ({ text }) => {
            const data = text === "" ? undefined : base64Of(text);
            const { woken } = await call("session.signal", { session, data });
            return woken ? "Woke the session." : "The signal waits for the end of this delivery.";
          }}
        >
          Signal
        </Action>
      )}
      <Action
        destructive
        ask={{
          title: "Remove the session?",
          text: `This deletes 1 session with its ${counted(recordsCount, "step")}. It cannot be undone.`,
          submit: "Remove 1 session",
        }}
        run={async () => {
          await call("session.remove", { session });
          location.assign(href(["sessions"], { kind }));
          return "Removed the session.";
        }}
      >
        Remove
      </Action>
    </>
  );
}
