/** Moves `@nestjs/bullmq` to Truba. The rest of the application is written for BullMQ. */
import { BullModule } from "@nestjs/bullmq";
import { Global, Module, type OnApplicationShutdown } from "@nestjs/common";
import { open } from "truba";
import { withTruba } from "truba/bullmq";

const db = open("./data", { shared: true });
export const { Queue, Worker, QueueEvents, FlowProducer } = withTruba(db);
BullModule.queueClass = Queue;
BullModule.workerClass = Worker;
BullModule.flowProducerClass = FlowProducer;

/** Nest stops the first global module last, so the database closes after the workers. */
@Global()
@Module({})
export class TrubaModule implements OnApplicationShutdown {
  async onApplicationShutdown() {
    await (await db).close();
  }
}
