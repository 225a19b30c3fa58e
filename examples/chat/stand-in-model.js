/**
 * A stand-in for a language model: it understands nothing, and answers with fixed sentences. It
 * fails once for each idempotency key if the prompt has the word "fail" or "busy".
 */
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

const { MODEL_PORT = 3001 } = process.env;
const failedKeys = new Set();

async function answer(request, response) {
  const prompt = await text(request);
  if (request.url === "/intent") return response.end(/refund/i.test(prompt) ? "refund" : "talk");

  const key = request.headers["idempotency-key"];
  const fault = failedKeys.has(key) ? undefined : /\b(fail|busy)\b/.exec(prompt)?.[0];
  if (fault !== undefined) failedKeys.add(key);
  if (fault === "busy") return response.writeHead(429, { "retry-after": 2 }).end();

  const words = `You wrote: ${prompt.slice(0, 200)}. I am only a stand-in for a model, so I answer slowly and always alike. That gives you time to kill the worker, to restart the server and to reload the page. Whatever you do, this text appears whole, and only once.`;
  for (const [at, word] of words.split(/(?= )/).entries()) {
    if (response.destroyed || (fault === "fail" && at === 12)) return response.destroy();
    response.write(word);
    await sleep(100);
  }
  return response.end();
}

createServer((request, response) => {
  answer(request, response).catch(() => response.destroy());
}).listen(MODEL_PORT, "127.0.0.1", () =>
  console.log(`The stand-in model is on port ${MODEL_PORT}`),
);
