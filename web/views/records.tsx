/** The list of record keys, and a single record. Edits are conditional on the displayed version. */
import { type Address, href, queryText, wholeNumberOf } from "../address.ts";
import { sendForJson } from "../http.ts";
import { useClock, useStatus } from "../node-context.ts";
import { Action } from "../parts/action.tsx";
import { type Field, durationField, textField } from "../parts/fields.ts";
import { Card, Empty, Facts, Loaded, Missing, Title } from "../parts/layout.tsx";
import { Filter, Find } from "../parts/search.tsx";
import { Pager, rowsPerPage } from "../parts/table.tsx";
import { BytesBlock, Time } from "../parts/value.tsx";
import { usePolled } from "../polling.ts";
import { counted } from "../text.ts";
import { base64Of, textOf } from "../values.ts";
import { type Answer, call } from "../verbs.ts";

/** A search reads every key, so it is repeated less often than other lists. */
const listEveryMs = 30_000;
/** The keys scanned per request, and the most requests made before partial results are shown. */
const scanCount = 1_000;
const scansMaxCount = 100;

export function Records({ path: [key], query }: Address) {
  return key === undefined ? <Keys query={query} /> : <StoredRecord name={key} />;
}

function Keys({ query }: Pick<Address, "query">) {
  const { records } = useStatus();
  const { match } = query;
  const from = wholeNumberOf(query["cursor"]) ?? 0;
  const polled = usePolled((signal) => scan(match, from, signal), [match, from], listEveryMs);
  return (
    <>
      <Title
        badges={<span class="quiet">{counted(records, "record")}</span>}
        actions={<CreateRecord />}
      >
        Records
      </Title>
      <Card>
        <div class="row">
          <Filter
            label="Part of a key, or a pattern such as stock:*"
            value={match ?? ""}
            hrefOf={(text) => href(["records"], { match: text })}
          />
          <Find label="Exact key" hrefOf={(key) => href(["records", key])} />
        </div>
        <Loaded polled={polled}>
          {({ keys, cursor }) => (
            <>
              {keys.length === 0 && <Empty>{noKeysText(records, cursor)}</Empty>}
              <ul class="keys" aria-label="Keys">
                {keys.map((key) => (
                  <li key={key}>
                    <a href={href(["records", key])}>{key}</a>
                  </li>
                ))}
              </ul>
              <Pager
                note="Keys are sorted only within a page."
                links={{
                  First: from !== 0 && href(["records"], { match }),
                  Next: cursor !== 0 && href(["records"], { match, cursor }),
                }}
              />
            </>
          )}
        </Loaded>
      </Card>
    </>
  );
}

function noKeysText(records: number, cursor: number): string {
  if (records === 0)
    return "There are no records yet. Create one here, in code, or with: truba record set KEY VALUE";
  return cursor === 0
    ? "No key matches."
    : "No key matches so far. Click Next to continue the search.";
}

/** Scans until it has a page of keys. The keys are sorted only within that page. */
async function scan(text: string | undefined, from: number, signal: AbortSignal) {
  const match = text === undefined || /[*?[\\]/.test(text) ? text : `*${text}*`;
  const count = match === undefined ? 2 * rowsPerPage : scanCount;
  const keys = new Set<string>();
  let cursor = from;
  for (let scans = 0; scans < scansMaxCount; scans++) {
    const url = `v1/records${queryText({ match, cursor, count })}`;
    const page = await sendForJson<{ cursor: number; keys: string[] }>(url, { signal });
    for (const key of page.keys) keys.add(key);
    cursor = page.cursor;
    if (cursor === 0 || keys.size >= 2 * rowsPerPage) break;
  }
  return { keys: [...keys].toSorted(), cursor };
}

function CreateRecord() {
  const fields = {
    key: textField("Key", { required: true }),
    expiryMs: durationField("Expires in", { hint: "For example 1h. Leave empty for no expiry." }),
    text: textField("Value", { multiline: true }),
  };
  return (
    <Action
      ask={{ title: "Create a record", fields, submit: "Create" }}
      run={async ({ key, text, expiryMs }) => {
        const { status } = await call("record.set", {
          key,
          value: base64Of(text),
          expiryMs,
          ifAbsent: true,
        });
        if (status !== "created") throw new Error(`The record ${key} exists. Open it to edit it.`);
        location.assign(href(["records", key]));
        return `Created the record ${key}.`;
      }}
    >
      Create a record
    </Action>
  );
}

function StoredRecord({ name: key }: { name: string }) {
  const polled = usePolled((signal) => call("record.get", { key }, signal), [key]);
  const record = polled.value;
  return (
    <>
      <Title
        parents={[["Records", href(["records"])]]}
        actions={record && <RecordActions name={key} record={record} />}
      >
        {key}
      </Title>
      <Loaded polled={polled}>
        {({ version, value, expiresAtMs }) =>
          value === null ? (
            <Missing>There is no record with this key.</Missing>
          ) : (
            <Card>
              <div class="stack">
                <Facts
                  facts={[
                    ["Version", version],
                    [
                      "Expires",
                      expiresAtMs === undefined ? "never" : <Time ms={expiresAtMs} exact />,
                    ],
                  ]}
                />
                <BytesBlock label="Value" base64={value} />
              </div>
            </Card>
          )
        }
      </Loaded>
    </>
  );
}

function RecordActions({ name: key, record }: { name: string; record: Answer<"record.get"> }) {
  const { version, value, expiresAtMs } = record;
  const nowMs = useClock();
  if (value === null) return null;
  return (
    <>
      <Action
        ask={{
          title: `Edit ${key}`,
          text: `The value is saved only if the record still has version ${version}.`,
          fields: { value: valueField(value) },
          submit: "Save",
        }}
        run={async (edited) => {
          const expiryMs = expiresAtMs && Math.max(1, expiresAtMs - nowMs());
          checkVersion(await call("record.set", { key, ...edited, ifVersion: version, expiryMs }));
          return `Saved the record ${key}.`;
        }}
      >
        Edit
      </Action>
      <Action
        destructive
        ask={{
          title: `Delete the record ${key}?`,
          text: `This deletes 1 record, if it still has version ${version}. It cannot be undone.`,
          submit: "Delete 1 record",
        }}
        run={async () => {
          checkVersion(await call("record.delete", { key, ifVersion: version }));
          location.assign(href(["records"]));
          return `Deleted the record ${key}.`;
        }}
      >
        Delete
      </Action>
    </>
  );
}

/** A text area would change binary values and carriage returns, so those are edited as base64. */
function valueField(base64: string): Field<string> {
  const text = textOf(Uint8Array.fromBase64(base64));
  return text === undefined || text.includes("\r")
    ? { label: "Value in base64", multiline: true, initial: base64, read: (typed) => typed.trim() }
    : { label: "Value", multiline: true, initial: text, read: base64Of };
}

function checkVersion({ status, version }: Answer<"record.set">): void {
  if (status === "updated" || status === "deleted") return;
  const change = version === 0 ? "deleted this record" : `written version ${version}`;
  throw new Error(
    `Nothing was changed: another client has ${change} in the meantime. Close this dialog to see the change.`,
  );
}
