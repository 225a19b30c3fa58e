/** The page keeps nothing: all that it shows comes from the events of its conversation's run. */
location.hash ||= crypto.randomUUID();
const url = `/chats/${location.hash.slice(1)}`;
const [log, input, problem] = document.querySelectorAll("#log, input, #problem");
/** One paragraph for each attempt, by the number of its first event. */
const paragraphs = new Map();

new EventSource(url).addEventListener("message", ({ data }) => {
  const { type, first, value } = JSON.parse(data);
  if (type === "value") show(first, value);
  else if (type === "commit") paragraphs.get(first)?.removeAttribute("aria-busy");
  else if (type === "discard") paragraphs.get(first)?.remove();
  else {
    paragraphs.clear();
    log.replaceChildren("Earlier messages are no longer kept.");
  }
});

/** A message that is sent again after an error has the same key, so it arrives once. */
let key = crypto.randomUUID();
input.addEventListener("input", () => (key = crypto.randomUUID()));
input.form.addEventListener("submit", (event) => {
  event.preventDefault();
  void post(url, input.value).then((isSent) => isSent && input.form.reset());
});

function show(first, { role, text, approval }) {
  if (!paragraphs.has(first))
    paragraphs.set(first, add(log, "p", { className: role, ariaBusy: "true" }));
  const paragraph = paragraphs.get(first);
  paragraph.append(text);
  if (approval !== undefined) for (const button of log.querySelectorAll("button")) button.remove();
  if (role === "question")
    for (const [answer, textContent] of Object.entries({ yes: "Approve", no: "Decline" }))
      add(paragraph, "button", {
        textContent,
        onclick: () => post(`${url}/approvals/${approval}`, answer),
      });
  input.scrollIntoView({ block: "nearest" });
}

function add(parent, tag, properties) {
  return parent.appendChild(Object.assign(document.createElement(tag), properties));
}

async function post(to, body) {
  const response = await fetch(to, {
    method: "POST",
    body,
    headers: { "idempotency-key": key },
  }).catch(() => undefined);
  problem.textContent = (await response?.text()) ?? "The server does not answer. Try again.";
  return response?.ok === true;
}
