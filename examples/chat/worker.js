/** Runs the conversations and the model calls. Start as many as you like, after the server. */
import { open, RetryLater } from "truba";
import { chat, modelCalls } from "./definitions.js";

const { MODEL_PORT = 3001 } = process.env;
const db = await open("./data", { shared: "client" });

db.queue(modelCalls).work({ concurrency: 8 }, async ({ value }, { signal }) => {
  const response = await askModel("intent", value, { signal });
  return response.text();
});

db.workflows(chat).work({ concurrency: 100 }, async (ctx) => {
  for (let text; (text = await ctx.waitFor("message", { timeout: "1h" }));) {
    await say(ctx, { role: "user", text });
    await answer(ctx, text).catch((error) =>
      say(ctx, { role: "note", text: `No answer: ${error.message}` }),
    );
    if (ctx.isLong) await ctx.restart();
  }
});

async function answer(ctx, prompt) {
  // Conversations take turns in the queue. The run needs no worker while it waits there.
  const intent = await ctx.task("intent", modelCalls, prompt, { group: ctx.id });
  if (intent === "refund" && (await isApproved(ctx, "Refund this order?")))
    await ctx.step(
      "refund",
      ({ key }) => console.log(`Refunding, with the idempotency key ${key}`),
      { onExhausted: "fail" }, // an outage must not drop an approved refund
    );

  const stream = async ({ emit, key, signal }) => {
    const { body } = await askModel("answer", prompt, {
      signal,
      headers: { "idempotency-key": key },
    });
    for await (const text of body.pipeThrough(new TextDecoderStream()))
      await emit({ role: "model", text });
  };
  await ctx.step("answer", stream, { attempts: 5, timeout: "1m" });
}

/** The signal's name is unique, so that a second click cannot approve the next request. */
async function isApproved(ctx, text) {
  const approval = ctx.uuid();
  await say(ctx, { role: "question", text, approval });
  const isYes = (await ctx.waitFor(`approval ${approval}`, { timeout: "1d" })) === "yes";
  await say(ctx, { role: "note", text: isYes ? "Approved." : "Declined.", approval });
  return isYes;
}

function say(ctx, event) {
  return ctx.step(event.role, ({ emit }) => emit(event));
}

async function askModel(path, body, options) {
  const response = await fetch(`http://127.0.0.1:${MODEL_PORT}/${path}`, {
    method: "POST",
    body,
    ...options,
  });
  if (response.status === 429)
    throw new RetryLater("the model is busy", `${response.headers.get("retry-after")}s`);
  if (!response.ok) throw new Error(`the model has answered with the status ${response.status}`);
  return response;
}
