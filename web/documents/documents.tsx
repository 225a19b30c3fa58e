/** The Documents section: the list of documents, or a single document. */
import { useState } from "preact/hooks";
import type { VectorClock } from "../../src/protocol/documents.ts";
import { type Address, href, queryText } from "../address.ts";
import { sendForJson } from "../http.ts";
import { useRole } from "../node-context.ts";
import { Badge, Card, Empty, Loaded, Notice, Title } from "../parts/layout.tsx";
import { Pager, Table, rowsPerPage } from "../parts/table.tsx";
import { usePolled } from "../polling.ts";
import { countText, sum } from "../text.ts";
import { DocumentPage } from "./document-page.tsx";

interface Listing {
  readonly documents: readonly { name: string; vclock: VectorClock; tentative: boolean }[];
  readonly next?: string;
}

export function Documents({ path: [name], query }: Address) {
  if (name !== undefined && isValidName(name)) return <DocumentPage name={name} at={query["at"]} />;
  return (
    <>
      <Title>Documents</Title>
      <Card>
        <NameForm invalidName={name} />
        <DocumentList after={query["after"]} />
      </Card>
    </>
  );
}

/** "." and ".." are invalid because browsers remove them from URL paths. */
function isValidName(name: string): boolean {
  return /^[\w.~-]{1,128}$/.test(name) && name !== "." && name !== "..";
}

function NameForm({ invalidName }: { invalidName: string | undefined }) {
  const [name, setName] = useState(invalidName ?? "");
  const [isInvalid, setInvalid] = useState(invalidName !== undefined);
  const open = (event: Event): void => {
    event.preventDefault();
    if (isValidName(name.trim())) location.assign(href(["documents", name.trim()]));
    else setInvalid(true);
  };
  return (
    <>
      <form class="row" onSubmit={open}>
        <input
          aria-label="Name"
          placeholder={useRole("write") ? "Name of a new or existing document" : "Name"}
          spellcheck={false}
          value={name}
          onInput={(event) => setName(event.currentTarget.value)}
        />
        <button type="submit">Open</button>
      </form>
      {isInvalid && (
        <Notice>
          A name has 1 to 128 of the characters A-Z a-z 0-9 . _ ~ - and cannot be "." or "..".
        </Notice>
      )}
    </>
  );
}

function DocumentList({ after }: { after: string | undefined }) {
  const url = `v1/documents${queryText({ after, count: rowsPerPage })}`;
  const polled = usePolled((signal) => sendForJson<Listing>(url, { signal }), [url]);
  return (
    <Loaded polled={polled}>
      {({ documents, next }) => (
        <>
          {documents.length === 0 ? (
            <Empty>No documents here. To create one, open it by name and apply a patch.</Empty>
          ) : (
            <Table
              label="Documents"
              rows={documents}
              keyOf={({ name }) => name}
              columns={[
                {
                  title: "Name",
                  cell: ({ name }) => <a href={href(["documents", name])}>{name}</a>,
                },
                {
                  title: "History",
                  cell: ({ tentative }) =>
                    tentative ? <Badge tone="mild">tentative</Badge> : <Badge>final</Badge>,
                },
                {
                  title: "Transactions",
                  class: "number",
                  cell: ({ vclock }) => countText(sum(Object.values(vclock))),
                },
              ]}
            />
          )}
          <Pager
            links={{
              First: after !== undefined && href(["documents"]),
              Next: next !== undefined && href(["documents"], { after: next }),
            }}
          />
        </>
      )}
    </Loaded>
  );
}
