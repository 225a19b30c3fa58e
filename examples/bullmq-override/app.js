/**
 * An application for BullMQ 5 with Bull Board. Only package.json and truba-bullmq/ know of Truba.
 * `POST /orders/ID` places an order, and the board is at /admin/queues.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { createBullBoard } from "@bull-board/api";
import { BullMQAdapter } from "@bull-board/api/bullMQAdapter";
import { ExpressAdapter } from "@bull-board/express";
import { Queue, Worker } from "bullmq";
import express from "express";

const connection = { host: "127.0.0.1", port: 6379 };
const orders = new Queue("orders", { connection });
await orders.setGlobalConcurrency(1);
await orders.add("report", {}, { repeat: { every: 86_400_000 } });

async function handleOrder(job) {
  const { order, wasMailed } = job.data;
  if (!wasMailed) {
    console.log(`mailed order ${order}`);
    await job.updateData({ order, wasMailed: true });
  }
  await sleep(Number(process.env.BOOKING_MS ?? 0));
  if (order.startsWith("unknown") && job.attemptsMade === 0) throw new Error("no such account");
  console.log(`booked order ${order}`);
}

const worker = new Worker(
  "orders",
  async (job) => (job.name === "order" ? handleOrder(job) : console.log(`sent a ${job.name}`)),
  { connection, lockDuration: 5_000 },
);

const board = new ExpressAdapter().setBasePath("/admin/queues");
createBullBoard({ queues: [new BullMQAdapter(orders)], serverAdapter: board });

const server = express()
  .use("/admin/queues", board.getRouter())
  .post("/orders/:order", async ({ params: { order } }, response) => {
    await orders.add("reminder", { order }, { delay: 86_400_000 });
    const job = await orders.add("order", { order }, { jobId: `order-${order}` });
    response.status(202).json({ id: job.id });
  })
  .listen(Number(process.env.PORT ?? 3000), "127.0.0.1");

process.once("SIGTERM", async () => {
  server.close();
  await worker.close();
  await orders.close();
});
