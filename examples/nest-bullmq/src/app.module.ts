/** Registers the queues. `TrubaModule` must be the first of the imports. */
import { BullModule } from "@nestjs/bullmq";
import { Module } from "@nestjs/common";
import { MailsProcessor } from "./mails.processor";
import { SignupsController } from "./signups.controller";
import { TrubaModule } from "./truba.module";

@Module({
  imports: [
    TrubaModule,
    // Nest's types require a connection. Truba ignores it.
    BullModule.forRoot({ connection: {}, defaultJobOptions: { attempts: 3, backoff: 100 } }),
    BullModule.registerQueue({ name: "mails" }),
    BullModule.registerQueueAsync({
      name: "reminders",
      useFactory: () => ({ defaultJobOptions: { delay: 86_400_000 } }),
    }),
  ],
  providers: [MailsProcessor],
  controllers: [SignupsController],
})
export class AppModule {}
