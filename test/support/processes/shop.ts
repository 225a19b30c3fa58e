/** A shop whose orders quote a price, mail it and charge it. It records every request. */
import { FatalError, type WorkflowContext } from "../../../src/client/public-names.ts";

interface Request {
  readonly price: number;
  readonly key: string;
}

export class Shop {
  /** The bank declines a price below 10. */
  price = 120;
  /** Whether the bank pays, but its answer is lost. */
  isAnswerLost = false;
  readonly mails: Request[] = [];
  readonly charges: Request[] = [];

  /** The bank pays once for each idempotency key. */
  get paid(): number[] {
    const prices = new Map(this.charges.map(({ key, price }) => [key, price]));
    return [...prices.values()].filter((price) => price >= 10);
  }

  /** With the input `"slow"`, the order waits for a signal before the charge, and for one after it. */
  readonly order = async (ctx: WorkflowContext, input: unknown): Promise<number> => {
    const price = await ctx.step("quote", () => this.price);
    await ctx.step("mail", ({ key }) => void this.mails.push({ price, key }));
    if (input === "slow") await ctx.waitFor("accepted");
    await ctx.step("charge", ({ key }) => this.#charge({ price, key }), { attempts: 1 });
    if (input === "slow") await ctx.waitFor("delivered");
    return price;
  };

  #charge(request: Request): void {
    this.charges.push(request);
    if (request.price < 10) throw new FatalError(`the bank declines a price of ${request.price}`);
    if (this.isAnswerLost) throw new Error("the bank did not answer");
  }
}

/** Each request's price and key, with the keys named A, B and so on: `["1 A", "120 B"]`. */
export function withKeys(requests: readonly Request[]): string[] {
  const keys = [...new Set(requests.map(({ key }) => key))];
  return requests.map(
    ({ price, key }) => `${price} ${String.fromCharCode(65 + keys.indexOf(key))}`,
  );
}
