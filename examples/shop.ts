/** The services that examples/order.ts calls. Here they only print what a shop would do. */

interface Payment {
  readonly id: string;
  readonly cents: number;
}

/** A payment service ignores a second request with the same `key`. */
export async function charge(cents: number, key: string): Promise<Payment> {
  console.log(`charged ${cents} cents`);
  return { id: key, cents };
}

export async function refund({ cents }: Payment): Promise<void> {
  console.log(`refunded ${cents} cents`);
}

export async function reserve(sku: string): Promise<void> {
  console.log(`reserved a ${sku}`);
}

export async function release(sku: string): Promise<void> {
  console.log(`released a ${sku}`);
}

export async function ship(sku: string): Promise<void> {
  console.log(`shipped a ${sku}`);
}
