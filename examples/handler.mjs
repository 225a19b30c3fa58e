// An HTTP session handler: node handler.mjs SECRET-FILE [PORT]
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { Webhook } from "standardwebhooks";

const [secretFile = "checkout.secret", port = "3000"] = process.argv.slice(2);
const webhook = new Webhook(readFileSync(secretFile, "utf8").trim());

/** @param {{ session: string, records: { text?: string }[] }} data */
function nextStep({ session, records }) {
  const step = ["charged", "shipped"][records.length - 1];
  // Do the step here. It may be delivered twice, so use `${session} ${step}` as an idempotency key.
  console.log(session, step ?? "done");
  return step === undefined ? { delete: true } : { append: step };
}

createServer(async (request, response) => {
  try {
    const body = await text(request);
    webhook.verify(body, /** @type {Record<string, string>} */ (request.headers));
    response.end(JSON.stringify(nextStep(JSON.parse(body).data)));
  } catch (error) {
    response.writeHead(500).end(String(error));
  }
}).listen(Number(port), "127.0.0.1", () => console.log(`listening on ${port}`));
