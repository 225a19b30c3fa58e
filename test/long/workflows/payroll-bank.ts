/** A bank outside Truba. It pays once for each idempotency key, and remembers every request. */
import { createServer } from "node:http";
import { Gate } from "../../support/checks.ts";

/** `frozen` refuses a payment. `garbled` pays and reports an error. `busy` fails two requests. */
export type Trouble = "frozen" | "garbled" | "busy";

export class Bank {
  /** The people whom it was asked to pay, once for each request. */
  readonly requests: string[] = [];
  /** By idempotency key. */
  readonly payments = new Map<string, { readonly person: string; readonly receipt: string }>();
  readonly refunds: string[] = [];
  readonly troubles = new Map<string, Trouble>();
  /** The process that has sent the last request. */
  payerPid = 0;
  #hold = { from: Infinity, gate: new Gate() };

  readonly server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://127.0.0.1");
    const { person = "", key = "", pid } = Object.fromEntries(searchParams);
    if (pathname === "/refund") return void response.end(String(this.refunds.push(person)));
    this.payerPid = Number(pid);
    const [status, text] = this.#pay(person, key);
    const answer = () => response.writeHead(status).end(text);
    return void (this.isHolding ? this.#hold.gate.opened.then(answer) : answer());
  });

  get isHolding(): boolean {
    return this.requests.length >= this.#hold.from;
  }

  /** Sends the held answers. From this many requests on, it pays but holds its answers again. */
  answerUntil(from: number): void {
    this.#hold.gate.open();
    this.#hold = { from, gate: new Gate() };
  }

  #pay(person: string, key: string): [status: number, text: string] {
    this.requests.push(person);
    const trouble = this.troubles.get(person);
    if (trouble === "frozen") return [422, `the account of ${person} is frozen`];
    if (trouble === "busy" && this.requests.filter((each) => each === person).length <= 2)
      return [503, "the bank is busy"];
    const payment = this.payments.get(key) ?? { person, receipt: `R${this.payments.size}` };
    this.payments.set(key, payment);
    return trouble === "garbled"
      ? [502, "the bank's answer cannot be read"]
      : [200, payment.receipt];
  }

  [Symbol.dispose](): void {
    this.server.close().closeAllConnections();
  }
}
