/** The queue of mails, and its worker. */
import { Inject, Injectable, type OnModuleDestroy, type OnModuleInit } from "@nestjs/common";
import { json, queue, Truba, type Worker } from "truba";

interface Mail {
  to: string;
}

const mailQueue = queue("mails", { schema: json<Mail>(), result: json<string>() });

@Injectable()
export class MailsService implements OnModuleInit, OnModuleDestroy {
  readonly queue;
  private worker?: Worker<Mail>;

  constructor(@Inject(Truba) db: Truba) {
    this.queue = db.queue(mailQueue);
  }

  async onModuleInit() {
    await this.queue.create();
    this.worker = this.queue.work(({ value }) => `sent to ${value.to}`);
  }

  async onModuleDestroy() {
    await this.worker?.stop({ timeout: "20s" });
  }
}
