/** Moves `@nestjs/bullmq` to Truba. The rest of the application is written for BullMQ. */
import { BullModule, QueueEventsHost } from "@nestjs/bullmq";
import { Global, Inject, Module } from "@nestjs/common";
import { DiscoveryModule, DiscoveryService } from "@nestjs/core";
import { Queue as RedisQueue } from "bullmq";
import { open } from "truba";
import { withTruba } from "truba/bullmq";

const db = open("./data", { shared: true });
export const { Queue, Worker, QueueEvents, FlowProducer } = withTruba(db);
BullModule.queueClass = Queue;
BullModule.workerClass = Worker;
BullModule.flowProducerClass = FlowProducer;

/** Nest stops the first global module last, so the database closes after the workers. */
@Global()
@Module({ imports: [DiscoveryModule] })
export class TrubaModule {
  constructor(@Inject(DiscoveryService) private readonly discovery: DiscoveryService) {}

  /** These providers would go on using Redis, without any error. */
  onModuleInit() {
    for (const { name, instance } of this.discovery.getProviders()) {
      if (instance instanceof RedisQueue)
        throw new Error(`${name} uses Redis; import truba.module before all other modules`);
      if (instance instanceof QueueEventsHost)
        throw new Error(`${name} listens to Redis; use QueueEvents of truba.module instead`);
    }
  }

  async onApplicationShutdown() {
    await (await db).close();
  }
}
